/** Checks values against a Standard Schema (standardschema.dev), such as zod's. */
import { CoterieError } from '../../core/base/errors.ts';
import { isThenable } from '../../core/base/realms.ts';

type Verdict = { readonly issues?: readonly unknown[] | undefined };

/** As much of the standard as `json` uses. */
export type StandardSchema<Input = unknown> = {
  readonly '~standard': {
    readonly validate: (value: unknown) => Verdict | Promise<Verdict>;
    readonly types?: { readonly input: Input } | undefined;
  };
};

/**
 * Throws CoterieError BAD_ARGUMENT unless the JSON `text` matches. Anything but a schema checks
 * nothing. The schema gets a copy of its own, since it may change what it checks.
 */
export const checkSchema = (
  schema: StandardSchema | undefined,
  text: string,
  what: string,
): void => {
  const standard = schema?.['~standard'];
  if (typeof standard?.validate !== 'function') return;
  const verdict = standard.validate(JSON.parse(text));
  if (isThenable(verdict)) {
    verdict.then(undefined, () => undefined);
    // zod also returns a promise if a check throws.
    throw new CoterieError(
      'BAD_ARGUMENT',
      'json() needs a synchronous schema whose checks do not throw',
    );
  }
  // Issues may quote the value, so they stay out of the message.
  if (verdict.issues)
    throw new CoterieError('BAD_ARGUMENT', `${what} does not match the schema`, {}, verdict.issues);
};
