/** Faults on purpose by command (`coterie fault`), on nodes that allow them. */
import { CoterieError } from '../core/base/errors.ts';
import type { NodeId } from '../core/base/ids.ts';
import type { AdminCommands } from '../node/runtime/capability/admin-commands.ts';
import { badArgument, mapOf } from '../wire/fields.ts';
import { PROCESS_FAULTS } from './faults.ts';
import type { Faults } from './faults.ts';
import type { Fault } from './data/records.ts';

const TYPES: readonly string[] = [
  'cut',
  'heal',
  'cut-site',
  'heal-site',
  'slow-disk',
  'skew',
  ...PROCESS_FAULTS,
];

/** `faults` undefined: the commands only say why they do nothing. */
export const faultCommands = (self: NodeId, faults: Faults | undefined): AdminCommands => {
  const allowed = (): Faults => {
    if (faults !== undefined) return faults;
    throw new CoterieError('FORBIDDEN', `${self} was not started with --allow-faults`);
  };
  return {
    'fault.show': (_, answer) => answer({ node: self, ...allowed().view() }),
    'fault.apply': (args, answer) => {
      const desk = allowed();
      const fault = mapOf(args['fault']);
      if (fault === undefined || !TYPES.includes(fault['type'] as string)) {
        throw badArgument('the argument fault', `a map with a type: ${TYPES.join(', ')}`, fault);
      }
      const tell = (refused?: string): void =>
        answer(
          refused === undefined
            ? { node: self, ...desk.view() }
            : new CoterieError('BAD_ARGUMENT', refused),
        );
      const refusal = desk.apply(fault as unknown as Fault, tell);
      if (refusal !== undefined) throw new CoterieError('BAD_ARGUMENT', refusal);
    },
  };
};
