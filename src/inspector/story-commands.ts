/** `coterie story`: what a node keeps of requests that were slow, failed or met siblings. */
import type { NodeId } from '../core/base/ids.ts';
import type { AdminCommands } from '../node/runtime/capability/admin-commands.ts';
import { badArgument } from '../wire/fields.ts';
import type { Recorder } from './recorder/recorder.ts';

/** `recorder` undefined: this node has no inspector, and keeps no stories. */
export const storyCommands = (self: NodeId, recorder: Recorder | undefined): AdminCommands => ({
  'story.list': (_, answer) =>
    answer({ node: self, kept: recorder !== undefined, stories: recorder?.stories() ?? [] }),
  /** `records` absent: the story is not kept here, or no longer. */
  'story.show': ({ story }, answer) => {
    if (typeof story !== 'string') throw badArgument('the argument story', 'its name', story);
    const records = recorder?.replay(story);
    answer({ node: self, ...(records === undefined ? {} : { records }) });
  },
});
