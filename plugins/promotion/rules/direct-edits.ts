/** Applies an environment's rules to every edit that is not a promotion, and records labels and drafts. */
import { equalLeaves, type Edit } from '../../../crdt/document/leaves.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { ClusterError, refuse, invalid } from '../../../daemon/base/errors.ts';
import { nodeOf, sessionOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import { previousName } from '../chain.ts';
import {
  difference,
  snapshotOf,
  where,
  type Fields,
  ownValues,
  type Snapshot,
} from '../model/fields.ts';
import { ledgerOf, openEditsOf } from '../model/ledger.ts';
import { isCovered, ownerOf, objectPath } from '../model/paths.ts';
import { labeledPut } from '../model/records.ts';
import { isSupported } from '../model/sites.ts';
import { refuseTakenName } from '../operations/publish.ts';
import { confirmUntested, untestedIn } from './untested.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { viewAfter } from '../../../daemon/operations/planning/plan-after.ts';
import { isAutomation } from '../../../daemon/operations/deployments/deployments.ts';

/** These commands check the rules themselves, or restore or repair the environment, which must work in an emergency. */
const exemptCalls = new Set([
  'cluster/promote',
  'change/revert',
  'service/rollback',
  'project/rollback',
  'plan/withdraw',
  'conflicts/pick',
  'operator/revert',
  'backup/restore',
]);

export function beforeEdit(context: OperationContext, edit: Edit): Edit {
  const node = nodeOf(context);
  const view = node.envView();
  const { call, change, draft } = context.editing ?? {};
  const hasRules = view.direct !== undefined || previousName(node) !== null;
  if (call === undefined || exemptCalls.has(call) || (!hasRules && (change ?? draft) === undefined))
    return edit;
  const all = difference(snapshotOf(view), snapshotOf(viewAfter(node, edit.puts)));
  const fields = where(
    all,
    (path) => !isCovered(path, ledgerOf(view).stays) && isSupported(view, path),
  );
  if (draft !== undefined) {
    if (change !== undefined) throw invalid('--change and --draft cannot be combined');
    if (fields.size === 0)
      refuse(
        'the command changes no field that can be promoted, so there is nothing to draft',
        'run it without --draft',
      );
    reportUndrafted(context, viewAfter(node, edit.puts), fields);
    return {
      message: `draft ${draft}: ${edit.message}`,
      puts: [label(context, draft, true, fields)],
    };
  }
  // Setting a value or secret, or giving a host a role, also declares it. Operators do that before they promote.
  const ruled = where(
    fields,
    (path) => !/^(config|secrets|roles)\//.test(path) || fields.get(ownerOf(path))?.[0] !== null,
  );
  if (
    ruled.size > 0 &&
    (view.direct === 'no' || (view.direct === 'admin' && context.isAdmin !== true))
  )
    throw new ClusterError('CONFLICT', {
      reason: `${node.env} accepts no direct edits${view.direct === 'admin' ? ' except from admins' : ''}, and this one changes ${firstOf([...ruled.keys()])}`,
      todo: 'promote it from the previous environment, or add --draft NAME and run `trellis promote NAME`',
      isDirectEdit: true,
    });
  const labels =
    change === undefined || fields.size === 0 ? [] : [label(context, change, false, fields)];
  if (change !== undefined && labels.length === 0)
    context.progress(
      `${warningMark}nothing is added to ${change}, because the command changes no field that can be promoted`,
    );
  // An admin has chosen automatic deployments for this environment, and they cannot answer a question.
  // An import moves this environment's own data, which no other environment can test.
  const isUnasked = isAutomation(context) || call === 'project/import-dir';
  const override = isUnasked ? '' : confirmUntested(context, untestedIn(node, ruled));
  return { ...edit, message: edit.message + override, puts: [...edit.puts, ...labels] };
}

function label(
  context: OperationContext,
  name: string,
  isDraft: boolean,
  fields: Fields,
): Edit['puts'][number] {
  const node = nodeOf(context);
  const view = node.envView();
  refuseTakenName(node, name);
  if (openEditsOf(view).get(name)?.[0]?.isDraft === !isDraft)
    refuse(
      `${name} is a ${isDraft ? 'label of applied edits' : 'draft'}`,
      `use ${isDraft ? '--change' : '--draft'} ${name}, or choose another name`,
    );
  const author = sessionOf(context, 'changing the configuration').operator;
  return labeledPut({ seq: ledgerOf(view).nextSeq, name, isDraft, author, fields });
}

/** Warns of the fields that an edit sets but a draft cannot hold. A site must not lose its access rules that way. */
function reportUndrafted(context: OperationContext, after: EnvView, drafted: Fields): void {
  const valuesOf = (view: EnvView): Snapshot =>
    new Map([
      ...snapshotOf(view),
      ...ownValues(view),
      ...[...view.secrets.values()].map(
        ({ name, version = null }) => [`${objectPath('secret', name)}/value`, version] as const,
      ),
    ]);
  const before = valuesOf(nodeOf(context).envView());
  const lost = [...valuesOf(after)].flatMap(([path, value]) => {
    const [, held = before.get(path) ?? null] = drafted.get(path) ?? [];
    return equalLeaves(held, value) || path.endsWith('/source') ? [] : path;
  });
  const ofSites = lost.filter((path) => path.startsWith('sites/'));
  if (ofSites.length > 0)
    refuse(`a draft cannot hold ${firstOf(ofSites)}`, 'run the command without --draft');
  if (lost.length > 0)
    context.progress(
      `${warningMark}a draft cannot hold ${firstOf(lost, 10)}; set this separately, or with --set when you promote it`,
    );
}
