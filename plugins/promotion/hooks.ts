/** Applies the rules of promotion to other commands, and reports hotfixes that the previous environment lacks. */
import { firstOf } from '../../crdt/listed.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { previousOf } from './chain.ts';
import { ledgerOf } from './model/ledger.ts';
import { hotfixesOf } from './operations/differences.ts';
import { beforeEdit } from './rules/direct-edits.ts';
import { settings } from './rules/settings.ts';
import { seedEnvironment } from './operations/seed.ts';
import { nodeOf } from '../../daemon/operations/member-access.ts';
import { variablesPointer } from '../../crdt/file/project-origin.ts';
import { equalLeaves } from '../../crdt/document/pointer.ts';
import { renamed, snapshotOf } from './model/fields.ts';

export default defineHooks({
  settings,
  beforeEdit,
  seedEnvironment,
  prepareApply: (context, _file, { localVariables = {} }) => {
    const { promotion } = nodeOf(context).envView();
    const puts = Object.entries(localVariables)
      .map(
        ([service, value]) =>
          ({ object: 'settings', pointer: variablesPointer(service), value }) as const,
      )
      .filter(({ pointer, value }) => !equalLeaves(promotion?.get(pointer) ?? null, value));
    return Promise.resolve({ puts, write: () => Promise.resolve() });
  },
  checks: [
    {
      code: 'promotion-disputed',
      severity: 'warn',
      isAdvisory: true,
      skipsDoctor: true,
      find: (node) => {
        const view = node.envView();
        const { disputed, sites } = ledgerOf(view);
        return disputed
          .filter(({ change, path }) =>
            equalLeaves(
              snapshotOf(view).get(path) ?? null,
              renamed(change.fields, sites).get(path)?.[1] ?? null,
            ),
          )
          .map(({ change, path }) => ({
            subject: path,
            text: `${change.name} was promoted twice during a partition, and overwrote ${path} although one operator chose to keep it`,
            todo: 'set the field again if it should be kept; `trellis history --values` shows its previous value',
          }));
      },
    },
    {
      code: 'hotfix-unpromoted',
      severity: 'notice',
      isAdvisory: true,
      skipsDoctor: true,
      find: (node) => {
        const previous = ledgerOf(node.envView()).active.length === 0 ? null : previousOf(node);
        const paths = previous === null ? [] : hotfixesOf(node.envView())(previous.envView());
        if (previous === null || paths.length === 0) return [];
        const text = `${previous.env} lacks changes that were made in ${node.env}: ${firstOf(paths)}`;
        return [
          {
            subject: previous.env,
            text,
            todo: `run \`trellis promote --from ${node.env} --env ${previous.env}\``,
          },
        ];
      },
    },
  ],
});
