/** Promotes changes between environments. */
import { nodeOf } from '../../daemon/operations/operation.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { laterOf } from './chain.ts';
import commands from './commands.ts';
import { blobsIn } from './model/fields.ts';
import { ledgerOf, openEditsOf } from './model/ledger.ts';
import { changeOperations } from './operations/changes.ts';
import { differences } from './operations/differences.ts';
import { promote } from './operations/promote.ts';
import { revert } from './operations/revert.ts';
import { assertExists, forbidden, mayView } from '../../daemon/operations/environments/access.ts';
import { handle } from '../../daemon/operations/handle.ts';

/** The images and files of this many of the newest changes are kept even if the last environment has them. */
const keptChanges = 10;

export default definePlugin({
  operations: (tools) => [
    handle(commands.promote, (context, given) => promote(context, tools, given)),
    handle(commands['change revert'], revert),
    ...changeOperations,
    handle(commands['env diff'], (context, { first, second }) => {
      const node = nodeOf(context);
      for (const name of [first, second]) {
        assertExists(node, name);
        if (!mayView(context, name)) throw forbidden(context, `view ${name}`);
      }
      const isViewer = [first, second].some((env) => context.at(env).isViewer === true);
      return differences([node.at(first), node.at(second)], isViewer);
    }),
  ],
  // A draft that is made with `--env` has its images on a host of another environment, so every host checks them all.
  neededBlobs: (home) =>
    home.environments().flatMap((env) => {
      const node = home.at(env);
      const { active } = ledgerOf(node.envView());
      const last = ledgerOf((laterOf(node).at(-1) ?? node).envView());
      const changes = active
        .map(({ change }) => change)
        .filter(({ id }, index) => index >= active.length - keptChanges || !last.entries.has(id));
      const edits = [...openEditsOf(node.envView()).values()].flat();
      return [...changes, ...edits].flatMap(({ fields }) => [...blobsIn(fields).keys()]);
    }),
});
