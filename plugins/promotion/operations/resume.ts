/** Handles a `promote` that has no fields left to write, and finishes an earlier one that was interrupted. */
import { nodeOf } from '../../../daemon/operations/member-access.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { commit, proposePresent } from '../../../daemon/operations/planning/planning.ts';
import { waitForServices, watchMsDefault } from '../../../daemon/operations/services/waiting.ts';
import type { PromoteAnswer } from '../answers.ts';
import { digestOf } from '../model/change.ts';
import { ledgerOf } from '../model/ledger.ts';
import type { MergeParams } from './deploy.ts';
import { servicesOf, statesIn } from './states.ts';

const ignoredSet =
  '--set has no effect without a change; use `trellis config set`, `trellis secret put` or `trellis service update`';

export async function resume(
  context: OperationContext,
  given: MergeParams,
  from: string,
  warnings: readonly string[],
): Promise<PromoteAnswer> {
  const node = nodeOf(context);
  const view = node.envView();
  const states = statesIn(node);
  const open = ledgerOf(view).active.filter(
    ({ action, change }) => action === 'promoted' && states.get(change.id) !== 'deployed',
  );
  const isUnplanned = open.some(({ change }) => states.get(change.id) === 'saved');
  const proposal = isUnplanned && context.may('operator', node.env) ? proposePresent(node) : null;
  const { dryRun, timeoutMs, watchMs } = given;
  if (proposal?.isNews === true && !dryRun) await commit(context, proposal);
  const services = open.flatMap(({ change }) => servicesOf(view, change.fields));
  if (!dryRun && services.length > 0 && (given.wait || watchMs !== undefined))
    await waitForServices(context, { services, timeoutMs, watchMs: watchMs ?? watchMsDefault });
  const nothing = {
    changes: [],
    authors: [],
    fields: [],
    fieldCount: 0,
    stays: [],
    values: [],
    questions: [],
  };
  const plan = proposal?.isNews === true ? proposal.answer : null;
  return {
    from,
    to: node.env,
    ...nothing,
    warnings: Object.keys(given.set).length === 0 ? warnings : [...warnings, ignoredSet],
    digest: digestOf([]),
    plan,
    hash: null,
    dryRun,
  };
}
