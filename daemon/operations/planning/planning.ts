/**
 * From an edit to a committed plan. Every command that changes what runs where plans and commits in the same step, so that
 * a person needs one command and not three; `noPlan` leaves that to `trellis plan`.
 */
import { newPrivileges } from '../../../crdt/privileges/objects.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { Edit, LeafPut } from '../../../crdt/document/leaves.ts';
import { listedIn, objectKinds } from '../../../crdt/kinds/kinds.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Placement, Plan, PlanInputs, PlanStep } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { ClusterError } from '../../errors.ts';
import type { CommittedPlan, DocName, NodeApi } from '../../node-api.ts';
import { systemCrypto } from '../../crypto.ts';
import type { LeaseName } from '../../lease/model.ts';
import { judgeOf } from '../../plan/fates.ts';
import type { Judge } from '../../plan/fates.ts';
import { homelessWarnings } from '../../plan/homeless.ts';
import { displaced, interruptions } from '../../plan/interruptions.ts';
import { replacedAtOnce } from '../../plan/changes.ts';
import { pinWarnings } from '../../plan/lease-warnings.ts';
import { plan as makePlan } from '../../plan/plan.ts';
import { diffPlans } from '../../plan/plan-diff.ts';
import { objectWarnings, plannedObjects } from '../../plan/planned-objects.ts';
import { plannedServices } from '../../plan/planned-services.ts';
import { summaryOf } from '../../plan/plan-words.ts';
import { sharedMemoryWarnings } from '../../plan/shared-memory.ts';
import { twoHostWarnings } from '../../plan/sole-voter.ts';
import { completeSteps } from '../../plan/step-effects.ts';
import { unfitWarnings } from '../../plan/unfit-images.ts';
import type { EditAnswer, PlanAnswer } from '../edit-answers.ts';
import { editDocument, tryDocument } from '../edit-document.ts';
import { liveInstances } from '../hosts/live-instances.ts';
import { envDoc, nodeOf, sessionOf } from '../member-access.ts';
import { waitForSpread } from '../until.ts';
import { heldSteps } from './held-steps.ts';
import { withHolds } from './held-words.ts';
import { leftUnserved } from './last-serving.ts';
import type { OperationContext } from '../operation.ts';
import { inputsAfter, viewAfter } from './plan-after.ts';
import {
  runningInstances,
  runningRevisions,
  withFirstStarts,
} from '../services/running-instances.ts';
import { stepLines } from './step-words.ts';

const planIdChars = 12;

export interface Proposal {
  readonly inputs: PlanInputs;
  readonly plan: Plan;
  readonly answer: PlanAnswer;
  /** Committing it would change something: placements, or what is known about the services placed. */
  readonly isNews: boolean;
}

interface Supposing {
  /** The document after an edit that is not made yet. */
  readonly view?: EnvView;
  /** Reason of the moves that somebody has asked for, by writing them into `inputs.previous`. */
  readonly asked?: string | undefined;
  /** A host that is supposed to be lost with all that runs there. Instances of one that is only removed may run on. */
  readonly lost?: HostId;
}

/** Moves that come with an edit, and that the planner would not make by itself. */
export interface AskedMoves {
  readonly reason: string;
  into(inputs: PlanInputs): PlanInputs;
}

/** The plan for `inputs`, by default for the cluster as it is. Nothing is committed. */
export function propose(
  node: NodeApi,
  inputs: PlanInputs = node.planInputs(),
  { view = node.envView(), asked, lost }: Supposing = {},
): Proposal {
  const { plan, judge, ...found } = outcomeOf(node, inputs, asked);
  const held = withHolds(withFirstStarts(node, found.steps), {
    inputs,
    placements: plan.placements,
    view,
    instances: () => liveInstances(node),
  });
  const { steps } = held;
  const unserved = leftUnserved(node, steps, plan);
  const before = node.committedPlan();
  const { inputHash, unplaceable } = plan;
  const former = before?.inputs ?? null;
  const warnings = [
    ...plan.warnings,
    ...pinWarnings(inputs, former),
    ...twoHostWarnings(inputs, plan.placements),
    ...homelessWarnings(inputs, former),
    ...unfitWarnings(inputs, former),
    ...sharedMemoryWarnings(inputs, former),
    ...unserved.map(({ warning }) => warning),
    ...objectWarnings(inputs, former),
  ];
  const members = new Set(inputs.hosts.map((host) => host.id));
  // An instance that does not serve keeps no service from standing still.
  const running = runningInstances(node).filter(
    ({ service, slot, host }) =>
      (members.has(host) || host === lost) &&
      !unserved.some((one) => one.service === service && one.slots.includes(slot)),
  );
  const interrupts = interruptions(judge.verdicts(running), { inputs, plan });
  const objects = plannedObjects(former, inputs);
  const summary =
    summaryOf(steps, interrupts, displaced(before?.plan ?? null, plan), objects) + held.summary;
  const id = inputHash.slice(0, planIdChars);
  const powers = newPrivileges(inputs, before?.inputs ?? {});
  const more = powers.length === 0 ? {} : { powers };
  const said = { id, inputHash, steps, warnings, unplaceable, recommendations: [], ...more };
  const isNews =
    before === null
      ? isWorthPlanning(inputs)
      : !isSameSituation(before.inputs, inputs) ||
        !isSamePlaces(before.plan.placements, plan.placements);
  const { window, isFrozen } = view;
  const own = plannedServices(steps, { before, after: { inputs, plan }, window, isFrozen });
  const lines = { ...own, services: [...own.services, ...objects] };
  const quiet = isNews && steps.length === 0 ? { isQuiet: true as const } : {};
  return { inputs, plan, answer: { ...said, ...lines, ...quiet, interrupts, summary }, isNews };
}

/**
 * Another apply at the same moment may have committed this change too: the power that it gives is told all the same, and before that
 * of others. `names`: services of this change.
 */
export function withPowers(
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
): { readonly plan: Plan; readonly steps: readonly PlanStep[]; readonly judge: Judge } {
  const sha256 = (bytes: Uint8Array): Uint8Array => systemCrypto.sha256(bytes);
  const plan = makePlan(inputs, sha256);
  const before = node.committedPlan();
  const after = { inputs, plan };
  const names = new Map(
    [...(before?.inputs.hosts ?? []), ...inputs.hosts].map(({ id, name }) => [id, name]),
  );
  const holders = node.leaseHolders();
  const holderOf = (lease: LeaseName): HostId | null => holders.get(lease)?.host ?? null;
  const differences = heldSteps(diffPlans(before, after, asked), {
    before: before?.inputs ?? null,
    after: inputs,
    holderOf: (lease) => names.get(holderOf(lease) ?? ('' as HostId)) ?? null,
  });
  const { clusterId } = node;
  const revisionOf = runningRevisions(node);
  const judge = judgeOf({ before, after, steps: differences, clusterId, sha256, revisionOf });
  return { plan, steps: completeSteps(differences, { before, after, judge, holderOf }), judge };
}

function isWorthPlanning(inputs: PlanInputs): boolean {
  return objectKinds.some((kind) => kind !== 'role' && listedIn(inputs, kind).length > 0);
}

/** Liveness is left out, as failover follows it without a plan; so is what the last plan itself contributed. */
function isSameSituation(a: PlanInputs, b: PlanInputs): boolean {
  return isSameValue(situationOf(a), situationOf(b));
}

function situationOf(inputs: PlanInputs): readonly unknown[] {
  const { hosts, numbers, images = [] } = inputs;
  const lasting = hosts.map((host) => ({ ...host, isAlive: undefined }));
  return [...objectKinds.map((kind) => listedIn(inputs, kind)), lasting, numbers, images];
}

function isSamePlaces(a: readonly Placement[], b: readonly Placement[]): boolean {
  const isSame = (one: Placement, other: Placement | undefined): boolean =>
    one.service === other?.service && one.slot === other.slot && one.host === other.host;
  return a.length === b.length && a.every((one, index) => isSame(one, b[index]));
}

/** The committed plan lags behind the desired state or the hosts. */
export function isPlanStale(node: NodeApi): boolean {
  return node.committedPlan() === null
    ? isWorthPlanning(node.planInputs())
    : stepsWaiting(node) > 0;
}

interface Waiting {
  /** The answer was made from these, as the node gave them: views of a real node stay the same objects until they change. */
  readonly view: EnvView;
  readonly committed: CommittedPlan | null;
  readonly hosts: string;
  readonly inputs: PlanInputs;
  readonly steps: number;
}

const waiting = new WeakMap<NodeApi, Waiting>();

/** Steps of the plan that nobody has applied. Asked at every change of anything: it plans only when what a plan is made from has changed. */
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
  waiting.set(node, { view, committed, hosts, inputs, steps });
  return steps;
}

function stepCount(node: NodeApi, inputs: PlanInputs): number {
  const objects = plannedObjects(node.committedPlan()?.inputs ?? null, inputs);
  return outcomeOf(node, inputs).steps.length + objects.length;
}

/** Fails as NodeApi.commitPlan does. */
export function commit(context: OperationContext, proposal: Proposal): Promise<string> {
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

/** The plan for what is there now. `atOnce`: see `EditOptions`. */
export function proposePresent(
  node: NodeApi,
  atOnce: readonly string[] = [],
  moves?: AskedMoves,
): Proposal {
  const present = node.planInputs();
  const inputs = moves?.into(present) ?? present;
  const hurried = replacedAtOnce(inputs, atOnce);
  const proposal = propose(node, hurried, { asked: moves?.reason });
  return hurried === inputs ? proposal : { ...proposal, isNews: true };
}

/** Plans what is there now and commits it if that changes anything. */
async function planAndCommit(
  context: OperationContext,
  { atOnce, moves }: Pick<EditOptions, 'atOnce' | 'moves'>,
): Promise<PlanAnswer> {
  const node = nodeOf(context);
  const proposal = proposePresent(node, atOnce, moves);
  const answer = withNews(node, proposal);
  if (proposal.isNews) await commit(context, proposal);
  return answer;
}

/** The plan as it would be after these writes, and without a host that is removed with them. */
export function proposeAfter(
  node: NodeApi,
  puts: readonly LeafPut[],
  { without, atOnce = [], moves }: Pick<EditOptions, 'without' | 'atOnce' | 'moves'> = {},
): Proposal {
  const inputs = inputsAfter(node, puts, without);
  const supposing = { view: viewAfter(node, puts), asked: moves?.reason };
  return propose(node, replacedAtOnce(moves?.into(inputs) ?? inputs, atOnce), supposing);
}

/** Of its warnings only those that the plan in force has not. */
function withNews(node: NodeApi, { answer }: Proposal): PlanAnswer {
  return { ...answer, warnings: freshWarnings(answer.warnings, warningsNow(node), []) };
}

/** Of the plan in force; `trellis plan` shows them at any time. */
export function warningsNow(node: NodeApi): readonly string[] {
  return node.committedPlan()?.plan.warnings ?? [];
}

/** Warnings that a change brings about, and older ones about the objects that it changes. */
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
  /** Writes nothing, and answers what would come of it. */
  readonly dryRun?: boolean;
  /** Id of the plan that was shown before. */
  readonly seenPlan?: string | undefined;
  /** Deeds, one line each, where the message of the edit does not say it. */
  readonly deeds?: readonly string[];
  /** Host that is removed before the edit is made; a dry run plans without it. */
  readonly without?: HostId | undefined;
  /** Services whose instances every host replaces by itself, and not one after the other. */
  readonly atOnce?: readonly string[] | undefined;
  readonly moves?: AskedMoves | undefined;
}

/** Fails with STALE when the plan after these writes is not the one that was shown. Before anything is written. */
export function refuseUnseen(
  node: NodeApi,
  {
    seenPlan,
    dryRun,
    without,
    moves,
  }: Pick<EditOptions, 'seenPlan' | 'dryRun' | 'without' | 'moves'>,
  puts: readonly LeafPut[],
): void {
  if (seenPlan === undefined || dryRun === true) return;
  refuseOtherPlan(seenPlan, proposeAfter(node, puts, { without, moves }));
}

/** Fails with STALE. */
export function refuseOtherPlan(seenPlan: string | undefined, { answer }: Proposal): void {
  if (seenPlan === undefined || answer.inputHash.startsWith(seenPlan)) return;
  throw new ClusterError('STALE', {
    what: 'what the plan was made from',
    since: `plan ${seenPlan} was shown`,
    look: '--dry-run',
    override: 'the command without the plan',
  });
}

/** Edits, plans and commits; with `wait` returns when all live members have the edit. */
export async function editAndPlan(
  context: OperationContext,
  options: EditOptions,
  edit: Edit,
  doc?: DocName,
): Promise<EditAnswer & { planned: PlanAnswer | null }> {
  const node = nodeOf(context, options);
  const { dryRun = false, deeds } = options;
  const before = node.committedPlan()?.plan ?? null;
  const isPlanned = options.noPlan !== true && (doc === undefined || doc === envDoc(node));
  if (isPlanned) refuseUnseen(node, options, edit.puts);
  const { hash, changed } = dryRun
    ? tryDocument(context, edit, doc)
    : await editDocument(context, edit, doc);
  const plan = (): PlanAnswer | Promise<PlanAnswer> =>
    dryRun
      ? withNews(node, proposeAfter(node, edit.puts, options))
      : planAndCommit(context, options);
  const planned = isPlanned ? await plan() : null;
  const words = planned === null ? [] : stepLines(planned, before);
  const answer = {
    hash,
    changed,
    planned,
    warnings: planned?.warnings ?? [],
    ...(dryRun || deeds !== undefined ? { plan: [...(deeds ?? [edit.message]), ...words] } : {}),
    ...(dryRun ? { dryRun } : {}),
  };
  if (!options.wait || hash === null) return answer;
  return { ...answer, seenBy: await waitForSpread(context, hash, options.timeoutMs) };
}
