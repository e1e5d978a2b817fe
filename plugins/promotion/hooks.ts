/** Applies the rules of promotion to other commands, and reports hotfixes that the previous environment lacks. */
import { firstOf } from '../../crdt/listed.ts';
import {
  defineHooks,
  type ApplyValues,
  type EnvSetting,
} from '../../daemon/operations/operation-hooks.ts';
import { previousOf } from './chain.ts';
import { ledgerOf } from './model/ledger.ts';
import { hotfixesOf } from './operations/differences.ts';
import { beforeEdit } from './rules/direct-edits.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { variablesPointer, localVariables } from '../../crdt/file/project-origin.ts';
import { ownerOf } from '../../crdt/projects/project.ts';
import { equalLeaves, type LeafPut, type LeafValue } from '../../crdt/document/leaves.ts';
import { renamed, snapshotOf } from './model/fields.ts';
import type { DesiredFile } from '../../crdt/file/desired-file.ts';
import type { EnvView } from '../../crdt/model.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { approvesChangesPointer, directPointer } from './schema.ts';
import { approvalSetting } from '../../daemon/operations/planning/approval-setting.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';

function rule(
  key: string,
  pointer: string,
  leaves: Readonly<Record<string, LeafValue>>,
): EnvSetting['set'] {
  return (context, options, words) => {
    const word = words.join(' ');
    if (!Object.hasOwn(leaves, word))
      throw new ClusterError('INVALID', {
        reason: `${key} must be ${Object.keys(leaves).join(' or ')}, not ${JSON.stringify(word)}`,
      });
    const message = `environment ${nodeOf(context).env}: ${key} ${word}`;
    const puts: LeafPut[] = [{ object: 'settings', pointer, value: leaves[word]! }];
    return editAndPlan(context, { ...options, noPlan: true }, { message, puts });
  };
}

const setApproval = rule('approval', approvesChangesPointer, { changes: true, off: null });

/** The keys of `trellis env set` for direct edits and for approval of changes. */
const settings: Readonly<Record<string, EnvSetting>> = {
  direct: {
    set: rule('direct', directPointer, { yes: null, admin: 'admin', no: 'no' }),
    show: ({ direct }) => direct,
  },
  // Extends the core's setting of the same name, which handles `plans`.
  approval: {
    set: async (context, options, words) => {
      const { approvesChanges, approval } = nodeOf(context).envView();
      if (words[0] === 'changes' || (words[0] === 'off' && approvesChanges === true)) {
        const answer = await setApproval(context, options, words);
        if (words[0] === 'changes' || approval === undefined) return answer;
      }
      return await approvalSetting.set(context, options, words);
    },
    show: ({ approval, approvesChanges }) =>
      [approval ?? [], approvesChanges ? 'changes' : []].flat().join(', ') || undefined,
  },
};

/** Records which variables of a Compose project came from outside its file. */
function localVariablePuts(
  view: EnvView,
  file: DesiredFile,
  given: ApplyValues,
): readonly LeafPut[] {
  const found = given.localVariables;
  if (found === undefined) return [];
  return file.services.flatMap(({ name, env }) => {
    // An edited export has only literal values, and does not show where those of an existing service came from.
    if ((env === undefined || given.was !== undefined) && view.services.has(name)) return [];
    // A removed variable stays listed, because a rollback can bring it back.
    // One that is stored for the service keeps the origin that it was given.
    const service = view.services.get(name);
    const stored = service && ownerOf(view, service).settings.overrides.get(name);
    const removed = localVariables(view, name).filter(
      (one) => !Object.hasOwn(env ?? {}, one) || stored?.has(one),
    );
    const own = (Object.hasOwn(found, name) ? found[name]! : []).filter((one) => !stored?.has(one));
    const [pointer, value] = [variablesPointer(name), [...own, ...removed].toSorted()];
    const isSame = equalLeaves(view.promotion?.get(pointer) ?? null, value);
    return isSame ? [] : { object: 'settings', pointer, value };
  });
}

export default defineHooks({
  settings,
  beforeEdit,
  prepareApply: (context, file, given) => {
    const puts = localVariablePuts(nodeOf(context).envView(), file, given);
    return Promise.resolve({ puts, write: () => Promise.resolve() });
  },
  checks: [
    {
      code: 'promotion-disputed',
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
      find: (node) => {
        const previous = ledgerOf(node.envView()).active.length === 0 ? null : previousOf(node);
        const paths = previous === null ? [] : hotfixesOf(node.envView())(previous.envView());
        if (previous === null || paths.length === 0) return [];
        const text = `${previous.env} lacks edits that were made in ${node.env}: ${firstOf(paths)}`;
        const todo = `run \`trellis promote --from ${node.env} --env ${previous.env}\``;
        return [{ subject: previous.env, text, todo }];
      },
    },
  ],
});
