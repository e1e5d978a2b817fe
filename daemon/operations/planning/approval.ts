/**
 * Finds the changes that await a second operator's approval, and signs requests for them. `approval-commands.ts` has
 * the commands, and every host enforces the result in `replication/plans/plan-validator.ts`.
 */
import { signOnSecretPrefix } from '../../../crdt/files/secrets.ts';
import { forbidden } from '../environments/access.ts';
import {
  approvalCountersPointer,
  approvalPointer,
  type ApprovalRequest,
} from '../../../crdt/approval.ts';
import { approvalHash } from '../../../crdt/decided.ts';
import { equalLeaves, segmentsOf, type Edit } from '../../../crdt/document/leaves.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { systemCrypto } from '../../base/crypto.ts';
import { ClusterError } from '../../base/errors.ts';
import { bypassKind } from '../../member/problems/access-problems.ts';
import {
  envDoc,
  type Approvals,
  type ChangeBy,
  type EditReceipt,
  type NodeApi,
  type PastChange,
} from '../../node-api.ts';
import type { PendingApproval } from '../../answers/edit.ts';
import { editDocument } from '../edit-document.ts';
import { isoTime } from '../../base/format-time.ts';
import { isVisibleChange, valueChange } from '../history/history-changes.ts';
import type { Field, Subjects } from '../history/subjects.ts';
import { nodeOf, sessionOf, type OperationContext } from '../operation.ts';
import { imageKey } from '../../../crdt/stored-images.ts';

/** Longer than other IDs, so that the author of a change cannot find a second change with the same ID. */
const idChars = 32;
const changesShownMax = 2_000;

export interface Pending extends Pick<Approvals, 'requests' | 'operators'> {
  readonly id: string;
  /** The request that an operator signs to ask for this plan. */
  readonly request: ApprovalRequest;
  readonly changes: readonly (ChangeBy & { readonly operator: string })[];
}

/** Returns the inputs of the active plan if it requires approval of later changes. */
export function approvedInputs(node: NodeApi): PlanInputs | undefined {
  const inputs = node.committedPlan()?.inputs;
  return inputs?.approval === undefined ? undefined : inputs;
}

export function isApprovalOn(node: NodeApi): boolean {
  return approvedInputs(node) !== undefined;
}

/** Whether a field is a lease's freeze flag, the only field of an object that is not part of plans. */
export function isFreeze({ pointer }: Field): boolean {
  return pointer === '/lease/frozen';
}

export function pendingOf(node: NodeApi, inputs: PlanInputs): Pending {
  const { round, requests, operators, edits } = node.approvals();
  const decision = approvalHash(inputs, (bytes) => systemCrypto.sha256(bytes));
  const isOn = inputs.approval !== undefined;
  return {
    id: decision.slice(0, idChars),
    request: { action: 'request', decision, round, isOn },
    requests: requests.filter((one) => one.decision === decision && one.isOn === isOn),
    operators,
    changes: changesIn(node, inputs, edits),
  };
}

/** Lists the fields of a plan that `edits` have changed, each with the author of its current value. */
function changesIn(
  node: NodeApi,
  inputs: PlanInputs,
  edits: Approvals['edits'],
): Pending['changes'] {
  const services = [...inputs.services, ...(node.committedPlan()?.inputs.services ?? [])];
  const images = new Set(
    services.flatMap(({ image, source }) => [
      image,
      imageKey({ reference: image, project: source }),
    ]),
  );
  const document = node.reader(envDoc(node));
  const isSignOnKey = ({ object, pointer }: Field): boolean => {
    const [kind, name] =
      object === 'names'
        ? segmentsOf(pointer)
        : ['/kind', '/name'].map((at) => document.leaf(object, at));
    return kind === 'secret' && String(name).startsWith(signOnSecretPrefix);
  };
  const isPlanned = (field: Field): boolean => {
    if (field.object !== 'settings') return !isFreeze(field) && !isSignOnKey(field);
    const [group, name = ''] = segmentsOf(field.pointer);
    if (group === 'images' || group === 'exposed') return images.has(name);
    return group === 'numbers' || group === 'addresses' || field.pointer === approvalPointer;
  };
  // The record of a promotion is withdrawn together with its fields.
  const isRecord = ({ pointer }: Field): boolean => pointer.startsWith('/changes/');
  const pendingIn = (all: readonly PastChange[]): readonly PastChange[] =>
    all.some(isPlanned) ? all.filter((field) => isPlanned(field) || isRecord(field)) : [];
  const deployed = new Map<string, ChangeBy['before']>();
  return edits.flatMap((edit) =>
    pendingIn(node.past.changes(edit)).flatMap(
      ({ object, pointer, value, before: was = null, now: [winner] }) => {
        const key = `${object}${pointer}`;
        if (!deployed.has(key)) deployed.set(key, was);
        const before = deployed.get(key) ?? null;
        if (winner !== edit.hash || equalLeaves(before, value)) return [];
        const { doc, session, atWallMs } = edit;
        const operator = node.past.operatorOf(edit);
        return [{ doc, object, pointer, now: value, before, session, atWallMs, operator }];
      },
    ),
  );
}

/** Describes the pending changes for review. Unlike the history, it shows every value in full, except to viewers. */
export function describePending(
  { isViewer }: OperationContext,
  subjects: Subjects,
  pending: Pending,
): PendingApproval {
  const changes = pending.changes.filter((change) =>
    isVisibleChange({ ...change, value: change.now }),
  );
  return {
    id: pending.id,
    signedBy: [...new Set(pending.requests.map(({ operator }) => operator))],
    approvers: approversOf(pending),
    changes: changes.slice(0, changesShownMax).map((change) => {
      const values = { from: change.before, to: change.now };
      const masked = valueChange(subjects, change, values);
      const { object, field } = masked;
      const shown = isViewer === true ? masked : { object, field, ...values };
      return { ...shown, operator: change.operator, at: isoTime(change.atWallMs) };
    }),
    more: Math.max(0, changes.length - changesShownMax),
  };
}

/** Returns the operators whose signature would bring the plan closer to being deployed. */
function approversOf({ operators, requests }: Pending): readonly string[] {
  if (requests.length === 0) return operators;
  return operators.filter((name) => requests.some(({ operator }) => operator !== name));
}

/** Writes an edit that carries a request, an approval or a withdrawal. */
export function writeMark(context: OperationContext, edit: Edit): Promise<EditReceipt> {
  const node = nodeOf(context);
  const pointer = `${approvalCountersPointer}/${sessionOf(context, 'signing a plan').id}`;
  const value = Number(node.reader(envDoc(node)).leaf('settings', pointer)) + 1;
  const puts = [...edit.puts, { object: 'settings', pointer, value } as const];
  return editDocument(context, { ...edit, puts });
}

/**
 * Returns the error that ends a command whose plan needs approval, after signing the request for the caller. Without
 * `isReviewed`, it signs only for a caller who wrote all of the changes, so that an operator never vouches for another's
 * change by accident.
 */
export async function requestApproval(
  context: OperationContext,
  inputs: PlanInputs,
  { isReviewed = false } = {},
): Promise<ClusterError> {
  const node = nodeOf(context);
  const { operator, account } = sessionOf(context, 'requesting approval');
  let pending = pendingOf(node, inputs);
  const { id, changes, request } = pending;
  if (context.scope !== undefined || account !== undefined) {
    const who = `two operators who ${account === undefined ? 'are not limited to projects' : 'log in with a passphrase'} must each`;
    return new ClusterError('APPROVAL_NEEDED', { id, who, approvers: approversOf(pending) });
  }
  const isOwn = changes.length > 0 && changes.every((change) => change.operator === operator);
  if (pending.requests.length === 0 && (isOwn || isReviewed)) {
    const message = `request approval of plan ${id}`;
    await writeMark(context, { message, puts: [], approval: request });
    pending = pendingOf(node, inputs);
  }
  const approvers = approversOf(pending);
  const who =
    pending.requests.length === 0
      ? "the plan also has other operators' changes, so two operators must each"
      : `${approvers.join(' or ') || 'a second operator'} must`;
  return new ClusterError('APPROVAL_NEEDED', { id, who, approvers });
}

export function approverWarnings(node: NodeApi, removed: string): readonly string[] {
  if (!isApprovalOn(node)) return [];
  const { operators } = node.approvals();
  if (!operators.includes(removed) || operators.length > 2) return [];
  return ['no plan can be approved until you add another operator with `trellis operator add`'];
}

/** Returns the name of a caller who may sign an approval. */
export function approverOf(context: OperationContext, action: string): string {
  const { operator, account } = sessionOf(context, action);
  if (account !== undefined)
    throw forbidden(context, 'approve without a login by passphrase', 'log in with a passphrase');
  return operator;
}

/** Raises an alarm about an action that gets around approval, if the environment requires approval. */
export function reportBypass(context: OperationContext, action: string): void {
  const node = nodeOf(context);
  if (!isApprovalOn(node)) return;
  const operator = context.caller.session?.operator ?? 'root';
  const at = isoTime(context.clock.wallMs());
  node.emit({
    kind: bypassKind,
    severity: 'warn',
    text: `${operator} ${action} without a second operator's approval`,
    details: { subject: `${operator}@${at}` },
  });
}
