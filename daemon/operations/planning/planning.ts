/**
 * Turns a configuration change into a committed plan. Every command that affects what runs where also computes and
 * commits the plan, so that the user needs one command instead of three. With `noPlan`, the user applies the plan later.
 */
import { newPrivileges } from '../../../crdt/privileges/objects.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { Edit, LeafPut } from '../../../crdt/document/leaves.ts';
import { listedIn, objectKinds, hasOwnEffect } from '../../../crdt/kinds/kinds.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Placement, Plan, PlanInputs, Planned, PlanStep } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { ClusterError } from '../../base/errors.ts';
import type { CommittedPlan, DocName, NodeApi } from '../../node-api.ts';
import { systemCrypto } from '../../base/crypto.ts';
import type { LeaseName } from '../../lease/model.ts';
import { createActionPredictor, type ActionPredictor } from '../../plan/explain/planned-actions.ts';
import { missingRoleWarnings } from '../../plan/explain/unplaced-services.ts';
import { displaced, interruptions } from '../../plan/explain/interruptions.ts';
import { replacedAtOnce } from '../../plan/rollout/rollout-records.ts';
import { pinWarnings } from '../../plan/explain/lease-warnings.ts';
import { plan as runPlanner } from '../../plan/plan.ts';
import { diffPlans } from '../../plan/explain/plan-diff.ts';
import { objectWarnings, plannedObjects } from '../../plan/explain/planned-objects.ts';
import { plannedServices } from '../../plan/explain/planned-services.ts';
import { summaryOf } from '../../plan/explain/plan-summary.ts';
import { twoHostWarnings } from '../../plan/leases/sole-voter.ts';
import { completeSteps } from '../../plan/explain/step-effects.ts';
import {
  incompatibleImageWarnings,
  sharedMemoryWarnings,
} from '../../plan/explain/container-warnings.ts';
import type { EditAnswer, PlanAnswer } from '../../answers/edit.ts';
import { editDocument, tryDocument } from '../edit-document.ts';
import {
  runningInstances,
  runningRevisions,
  withFirstStarts,
} from '../../health/state/live-instances.ts';
import { envDoc, nodeOf, sessionOf, type OperationContext } from '../operation.ts';
import { waitForSpread } from '../until.ts';
import { withDelays, adjustStepsForLeases, leftUnserved } from '../../health/plans/live-steps.ts';
import { inputsAfter, viewAfter } from './plan-after.ts';
import { dataChangesOf } from '../deployments/data-changes.ts';
import { stepLines } from '../../commands/views/format-steps.ts';
import { isApprovalOn, isFreeze, needsApproval, requestApproval } from './approval.ts';
import { decidedOf, isSameDecision } from '../../../crdt/decided.ts';
import {
  hasDemands,
  pathClashWarnings,
  refuseUnmetRoles,
  roleNameWarnings,
} from '../../plan/explain/role-rules.ts';

const planIdChars = 12;

export interface Proposal extends Planned {
  readonly answer: PlanAnswer;
  /** Whether committing the plan would change anything: the placements, or the specs of the placed services. */
  readonly isNews: boolean;
}

interface WhatIf {
  /** The environment's configuration after a change that has not been written yet. */
  readonly view?: EnvView;
  /**
   * The reason to show for moves that a command requested, which it does by altering the previous placements
   * (`inputs.previous`).
   */
  readonly asked?: string | undefined;
  /**
   * A host to treat as failed, along with everything that runs on it. This differs from removing a host, whose
   * instances may keep running.
   */
  readonly lost?: HostId;
}

/** Instance moves that a command requests and that the planner would not make on its own. */
export interface RequestedMoves {
  readonly reason: string;
  into(inputs: PlanInputs): PlanInputs;
}

const sha256 = (bytes: Uint8Array): Uint8Array => systemCrypto.sha256(bytes);

export function makePlan(inputs: PlanInputs): Plan {
  return runPlanner(inputs, sha256);
}

/** Computes the plan for `inputs`, which default to the cluster's current state. Nothing is committed. */
export function propose(
  node: NodeApi,
  inputs: PlanInputs = node.planInputs(),
  { view = node.envView(), asked, lost }: WhatIf = {},
): Proposal {
  const { plan, judge, ...found } = outcomeOf(node, inputs, asked);
  const around = { node, inputs, placements: plan.placements, view };
  const held = withDelays(withFirstStarts(node, found.steps), around);
  const { steps } = held;
  const unserved = leftUnserved(node, steps, plan);
  const before = node.committedPlan();
  const { inputHash, unplaceable } = plan;
  const previous = before?.inputs ?? null;
  const warnings = [
    ...plan.warnings,
    ...pinWarnings(inputs, previous),
    ...twoHostWarnings(inputs, plan.placements),
    ...roleNameWarnings(inputs, previous, node.environments()),
    ...pathClashWarnings(inputs, previous),
    ...missingRoleWarnings(inputs, previous),
    ...incompatibleImageWarnings(inputs, previous),
    ...sharedMemoryWarnings(inputs, previous),
    ...unserved.map(({ warning }) => warning),
    ...objectWarnings(inputs, previous),
  ];
  const members = new Set(inputs.hosts.map((host) => host.id));
  // When predicting downtime, ignore instances that are running but not ready, because they cannot serve traffic.
  const running = runningInstances(node).filter(
    ({ service, slot, host }) =>
      (members.has(host) || host === lost) &&
      !unserved.some((one) => one.service === service && one.slots.includes(slot)),
  );
  const interrupts = interruptions(judge.verdicts(running), { inputs, plan });
  const objects = plannedObjects(previous, inputs);
  const summary =
    summaryOf(steps, interrupts, displaced(before?.plan ?? null, plan), objects) + held.summary;
  const id = inputHash.slice(0, planIdChars);
  const powers = newPrivileges(inputs, [before?.inputs ?? {}]);
  const more = powers.length === 0 ? {} : { powers };
  const base = { id, inputHash, steps, warnings, unplaceable, recommendations: [], ...more };
  const isNews =
    before === null
      ? isWorthPlanning(inputs)
      : !isSameSituation(before.inputs, inputs) ||
        !isSamePlaces(before.plan.placements, plan.placements);
  const { window, isFrozen } = view;
  const own = plannedServices(steps, { before, after: { inputs, plan }, window, isFrozen });
  const lines = { ...own, services: [...own.services, ...objects] };
  const quiet = isNews && steps.length === 0 ? { isQuiet: true as const } : {};
  return { inputs, plan, answer: { ...base, ...lines, ...quiet, interrupts, summary }, isNews };
}

/**
 * Returns the plan with all root-level host access that this change grants to containers, even if a concurrent apply
 * has already committed the change. Entries for the services in `names` are listed first.
 */
export function withPrivileges(
  { answer }: Proposal,
  before: Proposal,
  names: readonly string[],
): PlanAnswer {
  const powers = [...new Set([...(before.answer.powers ?? []), ...(answer.powers ?? [])])];
  if (powers.length === 0) return answer;
  const isOwn = (power: string): boolean => names.includes(power.split(' ')[0] ?? '');
  return { ...answer, powers: powers.toSorted((a, b) => Number(isOwn(b)) - Number(isOwn(a))) };
}

function outcomeOf(
  node: NodeApi,
  inputs: PlanInputs,
  asked?: string,
): { readonly plan: Plan; readonly steps: readonly PlanStep[]; readonly judge: ActionPredictor } {
  const plan = makePlan(inputs);
  const before = node.committedPlan();
  const after = { inputs, plan };
  const holders = node.leaseHolders();
  const holderOf = (lease: LeaseName): HostId | null => holders.get(lease)?.host ?? null;
  const steps = diffPlans(before, after, asked);
  const differences = adjustStepsForLeases(steps, before?.inputs ?? null, inputs, holderOf);
  const running = { clusterId: node.clusterId, revisionOf: runningRevisions(node) };
  const judge = createActionPredictor({ before, after, steps: differences, sha256, ...running });
  return { plan, steps: completeSteps(differences, { before, after, judge, holderOf }), judge };
}

function isWorthPlanning(inputs: PlanInputs): boolean {
  if (inputs.approval !== undefined) return true;
  if (inputs.roles.some((role) => hasOwnEffect('role', role))) return true;
  return objectKinds.some((kind) => kind !== 'role' && listedIn(inputs, kind).length > 0);
}

/**
 * Whether two sets of planner inputs are equivalent. The comparison ignores the results of the previous plan, and
 * whether hosts are alive, because failover needs no new plan.
 */
function isSameSituation(a: PlanInputs, b: PlanInputs): boolean {
  return isSameValue(situationOf(a), situationOf(b));
}

function situationOf(inputs: PlanInputs): readonly unknown[] {
  const { hosts, numbers, images = [], approval = null } = inputs;
  const lasting = hosts.map((host) => ({
    ...host,
    isAlive: undefined,
    withheld: undefined,
    busyPorts: undefined,
  }));
  return [...objectKinds.map((kind) => listedIn(inputs, kind)), lasting, numbers, images, approval];
}

function isSamePlaces(a: readonly Placement[], b: readonly Placement[]): boolean {
  const isSame = (one: Placement, other: Placement | undefined): boolean =>
    one.service === other?.service && one.slot === other.slot && one.host === other.host;
  return a.length === b.length && a.every((one, index) => isSame(one, b[index]));
}

export function isPlanStale(node: NodeApi): boolean {
  return node.committedPlan() === null
    ? isWorthPlanning(node.planInputs())
    : stepsWaiting(node) > 0;
}

interface Waiting {
  /**
   * The state that the cached step count was computed from. It can be compared by identity, because the node returns
   * the same objects until they change.
   */
  readonly view: EnvView;
  readonly committed: CommittedPlan | null;
  readonly hosts: string;
  readonly inputs: PlanInputs;
  readonly steps: number;
  readonly awaitsApproval: boolean;
}

const waiting = new WeakMap<NodeApi, Waiting>();

/**
 * Counts the plan steps that have not been applied yet. This is called on every state change, so it replans only when
 * the plan's inputs have changed.
 */
export function stepsWaiting(node: NodeApi): number {
  const known = waiting.get(node);
  const view = node.envView();
  const committed = node.committedPlan();
  const hosts = JSON.stringify(
    node.hosts().map((host) => {
      const { node: _, address: __, liveness, ...rest } = host;
      return { ...rest, hasLeft: liveness === 'left' };
    }),
  );
  if (known?.view === view && known.committed === committed && known.hosts === hosts)
    return known.steps;
  const inputs = node.planInputs();
  const isKnown =
    known !== undefined &&
    known.committed?.pointerHash === committed?.pointerHash &&
    isSameSituation(known.inputs, inputs);
  const isCommitted = committed !== null && isSameSituation(committed.inputs, inputs);
  const steps = isKnown ? known.steps : isCommitted ? 0 : stepCount(node, inputs);
  const isUnapproved = steps > 0 && needsApproval(node, inputs);
  waiting.set(node, { view, committed, hosts, inputs, steps, awaitsApproval: isUnapproved });
  return steps;
}

/** Whether saved changes await a second operator's approval. Cached like `stepsWaiting`. */
export function awaitsApproval(node: NodeApi): boolean {
  return stepsWaiting(node) > 0 && waiting.get(node)?.awaitsApproval === true;
}

function stepCount(node: NodeApi, inputs: PlanInputs): number {
  const objects = plannedObjects(node.committedPlan()?.inputs ?? null, inputs);
  const steps = outcomeOf(node, inputs).steps.length + objects.length;
  // A change needs approval even if it affects no instance.
  return steps === 0 && needsApproval(node, inputs) ? 1 : steps;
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
  moves?: RequestedMoves,
  keepsConfiguration = false,
): Proposal {
  const present = keepsConfiguration ? inputsAfter(node, [], null, true) : node.planInputs();
  const inputs = moves?.into(present) ?? present;
  const hurried = replacedAtOnce(inputs, atOnce);
  const proposal = propose(node, hurried, { asked: moves?.reason });
  return hurried === inputs ? proposal : { ...proposal, isNews: true };
}

/** Computes the plan that would follow these writes, optionally without a host that is removed along with them. */
export function proposeAfter(
  node: NodeApi,
  puts: readonly LeafPut[],
  { without, atOnce = [], moves, keepsConfiguration }: ProposalOptions = {},
): Proposal {
  const inputs = inputsAfter(node, puts, without, keepsConfiguration);
  refuseUnmetRoles(inputs, node.committedPlan()?.inputs);
  const whatIf = { view: viewAfter(node, puts), asked: moves?.reason };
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
  /** Services whose instances are replaced on all hosts at once instead of in a rolling update. */
  readonly atOnce?: readonly string[] | undefined;
  readonly moves?: RequestedMoves | undefined;
  /** Set if the command is done only once its fields are in the active plan, even if they were saved earlier. */
  readonly changesPlan?: boolean;
}

interface ProposalOptions extends Pick<EditOptions, 'without' | 'atOnce' | 'moves'> {
  readonly keepsConfiguration?: boolean;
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
  const how = { ...options, keepsConfiguration: leavesPendingOut(node, options, edit.puts) };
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
      : proposePresent(node, how.atOnce, how.moves, how.keepsConfiguration);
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
