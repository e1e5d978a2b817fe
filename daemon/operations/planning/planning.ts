/**
 * Turns a configuration change into a committed plan. Every command that affects what runs where also computes and
 * commits the plan, so that the user needs one command instead of three. With `noPlan`, the user applies the plan later.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { Edit, LeafPut } from '../../../crdt/document/leaves.ts';
import type { PlanInputs, Planned } from '../../../crdt/plan.ts';
import { ClusterError } from '../../base/errors.ts';
import { envDoc, type DocName, type NodeApi } from '../../node-api.ts';
import { replacedAtOnce } from '../../plan/rollout/rollout-records.ts';
import type { EditAnswer, PlanAnswer } from '../../answers/edit.ts';
import { editDocument, tryDocument } from '../edit-document.ts';
import { nodeOf, sessionOf, type OperationContext } from '../operation.ts';
import { waitForSpread } from '../until.ts';
import { inputsAfter, viewAfter } from './plan-after.ts';
import { projectScope } from './project-scope.ts';
import { dataChangesOf } from '../deployments/data-changes.ts';
import { stepLines } from '../../commands/views/format-steps.ts';
import { isApprovalOn, isFreeze, requestApproval } from './approval.ts';
import { decidedOf, isSameDecision } from '../../../crdt/decided.ts';
import { hasDemands, refuseUnmetRoles } from '../../plan/explain/role-rules.ts';
import { propose, type PlanScope, type Proposal } from '../../health/plans/proposal.ts';
import { needsApproval } from '../../health/plans/waiting-steps.ts';

/** Instance moves that a command requests and that the planner would not make on its own. */
export interface RequestedMoves {
  readonly reason: string;
  into(inputs: PlanInputs): PlanInputs;
}

/**
 * Makes a computed plan the active one. Fails with the same errors as `NodeApi.commitPlan`, or with APPROVAL_NEEDED, so
 * that no command waits for a plan that hosts would not follow.
 */
export async function commit(context: OperationContext, proposal: Proposal): Promise<string> {
  refuseUnmetRoles(proposal.inputs, nodeOf(context).committedPlan()?.inputs);
  if (needsApproval(nodeOf(context), proposal.inputs))
    throw await requestApproval(context, proposal.inputs);
  return await commitApproved(context, proposal);
}

/** Commits a plan that has been approved or needs no approval. */
export function commitApproved(context: OperationContext, proposal: Planned): Promise<string> {
  const node = nodeOf(context);
  const session = sessionOf(context, 'committing a plan');
  const { inputs, plan } = proposal;
  return new Promise((resolve, reject) => {
    node.commitPlan(session, { inputs, plan }, (result) => {
      if (result instanceof ClusterError) reject(result);
      else resolve(result.pointerHash);
    });
  });
}

/**
 * Computes the plan for the current state. The services in `atOnce` are replaced on all hosts at once instead of in a
 * rolling update.
 */
export function proposePresent(
  node: NodeApi,
  atOnce: readonly string[] = [],
  { moves, keepsConfiguration, scope }: ProposalOptions = {},
): Proposal {
  const present = keepsConfiguration ? inputsAfter(node, [], null, true) : node.planInputs();
  const inputs = moves?.into(present) ?? present;
  const hurried = replacedAtOnce(inputs, atOnce);
  const proposal = propose(node, hurried, { asked: moves?.reason, scope });
  return hurried === inputs ? proposal : { ...proposal, isNews: true };
}

/** Computes the plan that would follow these writes, optionally without a host that is removed along with them. */
export function proposeAfter(
  node: NodeApi,
  puts: readonly LeafPut[],
  { without, drain, atOnce = [], moves, keepsConfiguration, scope }: ProposalOptions = {},
): Proposal {
  const inputs = inputsAfter(node, puts, without, keepsConfiguration);
  refuseUnmetRoles(inputs, node.committedPlan()?.inputs);
  const whatIf = {
    view: viewAfter(node, puts),
    asked: moves?.reason,
    scope,
    ...(drain === true && without && { lost: without }),
  };
  return propose(node, replacedAtOnce(moves?.into(inputs) ?? inputs, atOnce), whatIf);
}

/** Returns the warnings of the active plan, which `trellis plan` shows at any time. */
export function warningsNow(node: NodeApi): readonly string[] {
  return node.committedPlan()?.plan.warnings ?? [];
}

/** Keeps the warnings that a change introduces, plus existing ones about the objects that it changes. */
export function freshWarnings(
  warnings: readonly string[],
  before: readonly string[],
  names: readonly string[],
): readonly string[] {
  const about = new Set(names);
  const isAbout = (warning: string): boolean =>
    warning.split(/[\s,:()]+/).some((word) => about.has(word));
  return warnings.filter((warning) => !before.includes(warning) || isAbout(warning));
}

export interface EditOptions {
  readonly env?: string | undefined;
  readonly wait: boolean;
  readonly timeoutMs: number;
  readonly noPlan?: boolean;
  /** Write nothing and only report what would happen. */
  readonly dryRun?: boolean;
  /** The ID of the plan that the user saw earlier. */
  readonly seenPlan?: string | undefined;
  /** The actions to show, one per line, if the edit's message does not describe them. */
  readonly actions?: readonly string[];
  /**
   * A host that the command removes from the cluster before writing the change. A dry run plans as if it were already
   * gone.
   */
  readonly without?: HostId | undefined;
  /** Set if that host is drained first, which stops its instances. */
  readonly drain?: boolean;
  /** Services whose instances are replaced on all hosts at once instead of in a rolling update. */
  readonly atOnce?: readonly string[] | undefined;
  readonly moves?: RequestedMoves | undefined;
  /** Set if the command is done only once its fields are in the active plan, even if they were saved earlier. */
  readonly changesPlan?: boolean;
  /** The projects that the command is about, even if it has nothing to write. */
  readonly about?: readonly string[];
}

interface ProposalOptions extends Pick<EditOptions, 'without' | 'drain' | 'atOnce' | 'moves'> {
  readonly keepsConfiguration?: boolean;
  readonly scope?: PlanScope | undefined;
}

/**
 * Whether an edit that needs no approval, such as a drain, must be planned without the changes that await approval. Call
 * it before writing the edit.
 */
function leavesPendingOut(
  node: NodeApi,
  { changesPlan }: Pick<EditOptions, 'changesPlan'>,
  puts: readonly LeafPut[],
): boolean {
  if (changesPlan === true || !(isApprovalOn(node) || node.envView().approval)) return false;
  return (
    puts.every((put) => put.object === 'settings' || isFreeze(put)) &&
    isSameDecision(decidedOf(node.planInputs()), decidedOf(inputsAfter(node, puts)))
  );
}

/**
 * Throws STALE if these writes would produce a different plan than the one the user saw. Call it before writing
 * anything.
 */
export function refuseUnseen(
  node: NodeApi,
  options: Pick<EditOptions, 'seenPlan' | 'dryRun' | 'without' | 'moves' | 'changesPlan'>,
  puts: readonly LeafPut[],
): void {
  const { seenPlan, dryRun, without, moves } = options;
  if (seenPlan === undefined || dryRun === true) return;
  const keepsConfiguration = leavesPendingOut(node, options, puts);
  refuseOtherPlan(seenPlan, proposeAfter(node, puts, { without, moves, keepsConfiguration }));
}

/** Throws STALE if the newly computed plan is not the one that the user saw. */
export function refuseOtherPlan(seenPlan: string | undefined, { answer }: Proposal): void {
  if (seenPlan === undefined || answer.inputHash.startsWith(seenPlan)) return;
  throw new ClusterError('STALE', {
    what: "the plan's inputs",
    since: `plan ${seenPlan} was shown`,
    seenPlan,
    look: '--dry-run',
    override: 'the command without a plan ID',
  });
}

/** Writes an edit, then plans and commits. With `wait`, it returns once all online members have received the edit. */
export async function editAndPlan(
  context: OperationContext,
  options: Omit<EditOptions, 'timeoutMs'> & { readonly timeoutMs: number | undefined },
  edit: Edit,
  doc?: DocName,
): Promise<EditAnswer & { planned: PlanAnswer | null }> {
  const node = nodeOf(context, options);
  const { dryRun = false, actions } = options;
  const before = node.committedPlan()?.plan ?? null;
  const isPlanned = options.noPlan !== true && (doc === undefined || doc === envDoc(node));
  if (isPlanned) refuseUnseen(node, options, edit.puts);
  const isOfHosts = (options.without ?? options.moves) !== undefined;
  const scope = isPlanned && !isOfHosts ? projectScope(node, edit.puts, options.about) : undefined;
  const how = { ...options, scope, keepsConfiguration: leavesPendingOut(node, options, edit.puts) };
  // Planning first lets a role refuse the change before it is written.
  if (isPlanned && [...node.envView().roles.values()].some(hasDemands))
    proposeAfter(node, edit.puts, how);
  const unused = isPlanned ? (await dataChangesOf(context, edit.puts)).map(({ text }) => text) : [];
  const { hash, changed } = dryRun
    ? tryDocument(context, edit, doc)
    : await editDocument(context, edit, doc);
  let planned: PlanAnswer | null = null;
  if (isPlanned) {
    const proposal = dryRun
      ? proposeAfter(node, edit.puts, how)
      : proposePresent(node, how.atOnce, how);
    const warnings = freshWarnings(proposal.answer.warnings, warningsNow(node), []);
    planned = { ...proposal.answer, warnings: [...unused, ...warnings] };
    if (!dryRun && proposal.isNews) await commit(context, proposal);
  }
  const words = planned === null ? [] : stepLines(planned, before);
  const answer = {
    hash,
    changed,
    planned,
    warnings: planned?.warnings ?? [],
    ...(dryRun || actions !== undefined
      ? { plan: [...(actions ?? [edit.message]), ...words] }
      : {}),
    ...(dryRun ? { dryRun } : {}),
  };
  if (!options.wait || hash === null) return answer;
  return { ...answer, seenBy: await waitForSpread(context, hash, options.timeoutMs) };
}
