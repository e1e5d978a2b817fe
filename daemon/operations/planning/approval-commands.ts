/** `trellis plan approve` and `trellis plan withdraw`. */
import type { PlanInputs } from '../../../crdt/plan.ts';
import { approvalCommands as commands } from '../../commands/core/approval.ts';
import { ClusterError, refuse } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { waitForPlan } from '../desired/apply.ts';
import type { EditAnswer, PlanAnswer } from '../../answers/edit.ts';
import { tryDocument } from '../edit-document.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { formatUndoChange } from '../../commands/views/format-change.ts';
import { isInternal, valueChange } from '../history/history-changes.ts';
import { revertible } from '../history/revertible.ts';
import { subjectsOf } from '../history/subjects.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { approverOf, pendingOf, requestApproval, writeMark, type Pending } from './approval.ts';
import { commitApproved } from './planning.ts';
import { propose } from '../../health/plans/proposal.ts';
import { needsApproval } from '../../health/plans/waiting-steps.ts';

export const approvalOperations: readonly Operation[] = [
  handle(commands['plan approve'], approve),
  handle(commands['plan withdraw'], withdraw),
];

/** Returns the pending changes. Throws unless they are exactly those that `id` stands for. */
function pendingWithId(node: NodeApi, inputs: PlanInputs, id: string): Pending {
  if (!needsApproval(node, inputs))
    refuse(
      'no plan awaits approval on this host',
      'run `trellis history` to see whether it was already approved or withdrawn',
    );
  const pending = pendingOf(node, inputs);
  if (pending.id === id) return pending;
  throw new ClusterError('STALE', {
    what: 'the pending plan',
    since: `plan ${id} was shown`,
    seenPlan: id,
    look: 'trellis plan',
    override: 'the ID that it prints',
  });
}

async function approve(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['plan approve']>,
): Promise<PlanAnswer> {
  const node = nodeOf(context, given);
  const operator = approverOf(context, 'plan approve');
  const { inputs, plan, answer } = propose(node);
  const { id, requests } = pendingWithId(node, inputs, given.id);
  // Hosts compare keys. Names are compared here, because an operator who replaces their key is still the same person.
  const first = requests.find((one) => one.operator !== operator);
  if (first === undefined) throw await requestApproval(context, inputs, { isReviewed: true });
  const message = `approve plan ${id}, requested by ${first.operator}`;
  const approval = { action: 'approve', request: first.edit } as const;
  await writeMark(context, { message, puts: [], approval });
  const approved = first.isOn ? { ...inputs, approval: first.round } : inputs;
  await commitApproved(context, { inputs: approved, plan });
  await waitForPlan(context, given);
  return answer;
}

/** Restores the saved configuration to that of the active plan, and voids the open requests. */
async function withdraw(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['plan withdraw']>,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const subjects = await subjectsOf(node);
  const { id, changes } = pendingWithId(node, node.planInputs(), given.id);
  const reverted = revertible(changes, node.reader(envDoc(node)), node.envView());
  const puts = reverted.map(({ object, pointer, before }) => ({ object, pointer, value: before }));
  const edit = { message: `withdraw plan ${id}`, puts, approval: { action: 'withdraw' } } as const;
  if (given.dryRun) {
    const plan = reverted
      .filter((change) => !isInternal(change))
      .map((one) =>
        formatUndoChange(valueChange(subjects, one, { from: one.now, to: one.before })),
      );
    return { ...tryDocument(context, edit), plan, dryRun: true };
  }
  const { hash } = await writeMark(context, edit);
  const warnings = needsApproval(node, node.planInputs())
    ? ['some changes could not be reverted and still await approval; see `trellis plan`']
    : [];
  return { hash, changed: puts.length, warnings };
}
