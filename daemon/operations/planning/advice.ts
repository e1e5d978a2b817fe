/** What-if planning: computes how the plan would change with different hosts or with instances moved elsewhere. */
import type { NodeApi } from '../../node-api.ts';
import {
  adviceForSpare,
  adviceToGrow,
  adviceToMove,
  adviceToRelieve,
  adviceToRemoveHost,
  emptiestHosts,
  movedForCapacity,
  spareHosts,
  type Planned,
  type Recommendation,
} from '../../plan/explain/advice.ts';
import { overcommittedHosts } from '../../plan/explain/overcommitted.ts';
import { nodeOf, sessionOf, type Operation, type OperationContext } from '../operation.ts';
import { yieldToEventLoop } from '../yielding.ts';
import { commit, refuseOtherPlan } from './planning.ts';
import { handle } from '../handle.ts';
import { adviceCommands } from '../../commands/core/advice.ts';
import type { AdviceAnswer, PlanAnswer } from '../../answers/edit.ts';
import type { Plan, PlanHost } from '../../../crdt/plan.ts';
import { listed, firstOf } from '../../../crdt/listed.ts';
import { leaseSubjects } from '../../plan/leases/leases.ts';
import { formatMoves, spreadOut } from '../../plan/placement/rebalancing.ts';
import { desiredCommands } from '../../commands/core/desired.ts';
import { summaryOf } from '../../plan/explain/plan-summary.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { reportStep } from '../progress.ts';
import { shellQuote } from '../../../crdt/text.ts';
import { propose, makePlan, type Proposal } from '../../health/plans/proposal.ts';
import { adviceToLimitCopies } from '../../plan/replicas/advice.ts';

/** The maximum number of hosts or constraints to evaluate for one kind of recommendation. */
const triedMax = 4;

const movesNamedMax = 5;

const adviceToMoveProject: Recommendation = {
  text: 'move exclusive services and projects with storage yourself, because they are not rebalanced',
  command: 'trellis project move PROJECT HOST',
};

export const adviceOperations: readonly Operation[] = [
  handle(adviceCommands['plan advise'], (context, given) =>
    advise(context, nodeOf(context, given)),
  ),
  handle(adviceCommands['plan make-room'], async (context, given) => {
    const node = nodeOf(context, given);
    const now = plannedNow(node);
    const moved = movedForCapacity(now, makePlan);
    const proposal = propose(node, moved ?? now.inputs);
    return moved === null ? withoutMoves(proposal) : await commitSeen(context, proposal, given);
  }),
  // Moves instances back to hosts that were offline, including instances that are never moved automatically.
  handle(desiredCommands['plan spread'], async (context, given) => {
    const node = nodeOf(context, given);
    sessionOf(context, 'plan spread');
    const inputs = node.planInputs();
    const found = spreadOut(inputs, makePlan);
    if (found === null) {
      const recommendations = leaseSubjects(inputs).size === 0 ? [] : [adviceToMoveProject];
      return { ...withoutMoves(propose(node, inputs)), recommendations };
    }
    const asked = 'its new host has fewer instances of the service';
    return await commitSeen(context, propose(node, found.inputs, { asked }), given);
  }),
];

function plannedNow(node: NodeApi): Planned {
  const inputs = node.planInputs();
  return { inputs, plan: makePlan(inputs) };
}

/**
 * Computes the recommendations. This evaluates up to about 50 alternative plans, and yields to the event loop between
 * them.
 */
async function advise(context: OperationContext, node: NodeApi): Promise<AdviceAnswer> {
  const now = plannedNow(node);
  const recommendations = operationHooks.flatMap((hooks) => hooks.advice?.(node) ?? []);
  const add = async (found: Recommendation | null): Promise<void> => {
    if (found !== null) recommendations.push(found);
    await yieldToEventLoop();
  };
  await add(adviceToSpread(node));
  await add(adviceToLimitCopies(now.inputs, node.envView().needs));
  if (now.plan.unplaceable.length === 0 && overcommittedHosts(now).length === 0) {
    const hosts = emptiestHosts(now);
    for (const [index, host] of hosts.entries()) {
      if (index > 0) reportStep(context, `checking host ${index + 1} of ${hosts.length}`);
      const advice = adviceToRemoveHost(now, host, makePlan);
      await add(advice);
      // Stop at the first host that could be removed. Each check assumes that all other hosts remain, so it might not
      // be safe to remove two such hosts.
      if (advice !== null) break;
    }
    return { recommendations };
  }
  const drained = now.inputs.hosts.filter(({ isAlive, isDrained }) => isAlive && isDrained);
  for (const host of drained.slice(0, triedMax)) await add(adviceToUndrain(now, host));
  for (const constraint of unmetConstraints(now)) await add(await adviceToSetMeta(now, constraint));
  await add(adviceToMove(now, makePlan));
  for (const host of spareHosts(now.inputs)) await add(adviceForSpare(now, host, makePlan));
  recommendations.push(...adviceToGrow(now, makePlan), ...adviceToRelieve(now, makePlan));
  const unplaceable = unplacedIn(now.plan);
  return { recommendations, ...(unplaceable.length > 0 && { unplaceable }) };
}

/** Lists the instances that changing one host would let Trellis place. Empty if others would lose their place. */
function placedWith(now: Planned, host: PlanHost, change: Partial<PlanHost>): readonly string[] {
  const hosts = now.inputs.hosts.map((one) => (one === host ? { ...one, ...change } : one));
  const before = new Set(unplacedIn(now.plan));
  const after = new Set(unplacedIn(makePlan({ ...now.inputs, hosts })));
  const isWorse = [...after].some((name) => !before.has(name));
  return isWorse ? [] : [...before].filter((name) => !after.has(name));
}

function unplacedIn({ unplaceable }: Plan): readonly string[] {
  return unplaceable.map(({ service, slot }) => `${service}-${slot}`);
}

function adviceToUndrain(now: Planned, host: PlanHost): Recommendation | null {
  const placed = placedWith(now, host, { isDrained: false });
  if (placed.length === 0) return null;
  const text = `undrain ${host.name}: it could run ${listed(placed)}`;
  return { text, command: `trellis host undrain ${host.name}` };
}

interface Constraint {
  readonly role: string;
  readonly where: PlanHost['meta'];
  readonly services: readonly string[];
}

/** Returns the host metadata that unplaceable services require and that no host with their role has. */
function unmetConstraints({ inputs, plan }: Planned): readonly Constraint[] {
  const unplaced = new Set(plan.unplaceable.map(({ service }) => service));
  const subjects = [...leaseSubjects(inputs).values()];
  const unmet = inputs.services.flatMap(({ name, role, placement }) => {
    if (!unplaced.has(name)) return [];
    // Services that share a lease run on one host, which must satisfy the constraints of all of them.
    const subject = subjects.find(({ services }) => services.some((one) => one.name === name));
    const all = subject?.where ?? [placement.where];
    const pairs = all.flatMap((one) => Object.entries(one));
    const isMet = ({ roles, meta }: PlanHost): boolean =>
      roles.includes(role) && pairs.every(([key, value]) => meta[key] === value);
    if (pairs.length === 0 || inputs.hosts.some(isMet)) return [];
    return { name, role, where: Object.fromEntries(pairs) };
  });
  const groups = Map.groupBy(unmet, ({ role, where }) => JSON.stringify([role, where]));
  return [...groups.values()]
    .slice(0, triedMax)
    .map((group) => ({ ...group[0]!, services: group.map(({ name }) => name) }));
}

/** Recommends setting the metadata on a host where that would help, or else leaves the choice of host to the user. */
async function adviceToSetMeta(
  now: Planned,
  { role, where, services }: Constraint,
): Promise<Recommendation> {
  const pairs = Object.entries(where).map(([key, value]) => `${key}=${value}`);
  const text = `no host with the role ${role} has ${pairs.join(' and ')}, as required by ${listed(services)}`;
  const commandFor = (host: string): string =>
    `trellis host set ${host} ${pairs.map(shellQuote).join(' ')}`;
  // Do not suggest overwriting a host's existing metadata, which is presumably true.
  const hosts = now.inputs.hosts.filter(
    ({ roles, meta, isAlive, isDrained }) =>
      isAlive &&
      !isDrained &&
      roles.includes(role) &&
      Object.entries(where).every(([key, value]) => (meta[key] ?? value) === value),
  );
  for (const host of hosts.slice(0, triedMax)) {
    if (placedWith(now, host, { meta: { ...host.meta, ...where } }).length > 0)
      return { text: `${text}: set it on ${host.name}`, command: commandFor(host.name) };
    await yieldToEventLoop();
  }
  return { text: `${text}: set it on a suitable host`, command: commandFor('HOST') };
}

/** Recommends rebalancing, with the command that does it. Returns null if the instances are already balanced. */
export function adviceToSpread(node: NodeApi): Recommendation | null {
  const inputs = node.planInputs();
  const found = spreadOut(inputs, makePlan);
  if (found === null) return null;
  const moves = firstOf(formatMoves(found.moves, inputs), movesNamedMax);
  return { text: `rebalance instances: ${moves}`, command: 'trellis plan spread' };
}

/** Commits a computed plan unless this is a dry run. Fails with STALE if it differs from the plan that the user saw. */
async function commitSeen(
  context: OperationContext,
  proposal: Proposal,
  { dryRun, seenPlan }: { readonly dryRun: boolean; readonly seenPlan?: string | undefined },
): Promise<PlanAnswer> {
  if (dryRun) return proposal.answer;
  refuseOtherPlan(seenPlan, proposal);
  if (proposal.isNews) await commit(context, proposal);
  return proposal.answer;
}

/**
 * Returns the response of a command that found nothing to move. Steps that are pending from other changes are left out,
 * because this command does not apply them.
 */
function withoutMoves({ answer }: Proposal): PlanAnswer {
  const { isQuiet: _, ...rest } = answer;
  const unchanged = (answer.unchanged ?? 0) + (answer.services?.length ?? 0);
  return {
    ...rest,
    steps: [],
    services: [],
    unchanged,
    interrupts: [],
    summary: summaryOf([], []),
  };
}
