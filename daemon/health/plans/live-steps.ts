/**
 * Adjusts a plan's steps to the live cluster: which host holds each lease, which moves must wait for a frozen lease, a
 * maintenance window or capacity, and which instances are ready.
 */
import { listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Placement, PlanInputs, PlanStep, Plan } from '../../../crdt/plan.ts';
import { pinOf } from '../../plan/explain/lease-warnings.ts';
import { isImmediateDrain } from '../../plan/moves/deferred-moves.ts';
import {
  servicesNeedingWindow,
  freezeOf,
  subjectOf,
  type Move,
} from '../../plan/moves/move-blockers.ts';
import { reservedBy, usableMemory } from '../../plan/placement/capacity.ts';
import { isInstanceReady, liveInstances, type LiveInstance } from '../state/live-instances.ts';
import type { LeaseName } from '../../lease/model.ts';
import { emptyDynamics, leaseSubjects, type LeaseSubject } from '../../plan/leases/leases.ts';
import { candidatesFor } from '../../plan/leases/candidates.ts';
import type { NodeApi } from '../../node-api.ts';
import { formatYield } from '../state/yielded-hosts.ts';
import type { HostId } from '../../../crdt/ids.ts';

interface DelayContext {
  readonly inputs: PlanInputs;
  readonly placements: readonly Placement[];
  readonly view: EnvView;
  readonly node: NodeApi;
}

interface Held {
  readonly steps: readonly PlanStep[];
  /** A suffix for the plan's summary, such as '; db-0 moves only after the freeze'. Empty if nothing is delayed. */
  readonly summary: string;
}

/**
 * Adds to a plan's steps the reasons why they will be delayed. A maintenance window is described by its schedule and
 * not by the time until it opens, so that the text does not depend on when the plan was computed.
 */
export function withDelays(steps: readonly PlanStep[], around: DelayContext): Held {
  const moves = steps.filter(({ effect, object }) => effect === 'move' && object === undefined);
  if (moves.length === 0) return { steps, summary: '' };
  const { inputs, view } = around;
  const services = new Map(inputs.services.map((service) => [service.name, service]));
  const hosts = new Map(inputs.hosts.map((host) => [host.name, host]));
  const words = new Map<PlanStep, string>();
  const [frozen, careful, yielded]: [PlanStep[], PlanStep[], PlanStep[]] = [[], [], []];
  let seen: ReadonlyMap<string, readonly LiveInstance[]> | null = null;
  // An instance does not wait for a maintenance window if it is down or has already started on its new host.
  const isKept = (step: PlanStep): boolean => {
    seen ??= Map.groupBy(liveInstances(around.node), ({ fact }) => fact.instance);
    const own = seen.get(nameOf(step)) ?? [];
    return (
      own.some(({ fact }) => isInstanceReady(fact)) &&
      own.every(({ host }) => host.name !== step.host)
    );
  };
  for (const step of moves) {
    const [service, from] = [services.get(step.service), hosts.get(step.from ?? '')];
    if (service?.isEnabled !== true || from?.isAlive !== true) continue;
    const move = { service, from, inputs, view };
    const freeze = freezeOf(move);
    const window = formatWindowNote(move, from.isDrained);
    const blocker = blockingYield(move, around);
    if (freeze !== null) {
      words.set(step, `blocked while ${freeze.why} (\`${freeze.command}\`)`);
      frozen.push(step);
    } else if (blocker !== null) {
      words.set(step, `blocked because ${blocker}`);
      yielded.push(step);
    } else if (window !== null && isKept(step)) {
      words.set(step, window);
      careful.push(step);
    } else if (service.run !== undefined && from.isDrained) {
      words.set(step, formatRunNote(isImmediateDrain(view, from.id)));
    }
  }
  for (const [step, text] of awaitingCapacity(steps, careful, around))
    if (!words.has(step)) words.set(step, text);
  return {
    steps: steps.map((step) =>
      words.has(step) ? { ...step, reason: `${step.reason}; ${words.get(step)}` } : step,
    ),
    summary:
      formatDelayed(frozen, 'only after the freeze is lifted') +
      formatDelayed(yielded, "only after another host's yield has ended") +
      formatDelayed(careful, 'only in a maintenance window'),
  };
}

/** Describes the yield of the best target if all hosts to which an exclusive service could move have yielded. */
function blockingYield(move: Move, { inputs, node }: DelayContext): string | null {
  const subject = subjectOf(move);
  if (subject === null) return null;
  const yields = candidatesFor(subject, inputs, emptyDynamics)
    .hosts.filter((host) => host !== move.from.id)
    .map((id) => node.hosts().find((host) => host.id === id))
    .map((host) => formatYield(node, host));
  return yields.includes(null) ? null : (yields[0] ?? null);
}

function formatRunNote(isNow: boolean): string {
  return `a run in progress is ${isNow ? 'stopped' : 'allowed to finish'}, and the logs of past runs stay on the old host`;
}

function formatWindowNote(move: Move, isDrained: boolean): string | null {
  const windows = new Set(
    servicesNeedingWindow(move).flatMap(({ window }) => window ?? move.view.window ?? []),
  );
  if (windows.size === 0) return null;
  const hurry = isDrained ? ', unless the host is drained with --now' : '';
  return `waits for its maintenance window (${[...windows].join(' and ')})${hurry}`;
}

/**
 * Finds instances that cannot start yet because the memory that they need on their new host is still used by instances
 * whose move off that host is delayed.
 */
function awaitingCapacity(
  steps: readonly PlanStep[],
  held: readonly PlanStep[],
  { inputs, placements }: DelayContext,
): readonly (readonly [PlanStep, string])[] {
  if (held.length === 0) return [];
  const services = new Map(inputs.services.map((service) => [service.name, service]));
  const memoryOf = (names: readonly string[]): number =>
    reservedBy(names.flatMap((name) => services.get(name) ?? [])).memoryBytes;
  return inputs.hosts.flatMap((host) => {
    const staying = held.filter(({ from, lease }) => from === host.name && lease === undefined);
    if (staying.length === 0) return [];
    const placed = placements.flatMap((one) => (one.host === host.id ? one.serviceName : []));
    if (memoryOf([...placed, ...staying.map(({ service }) => service)]) <= usableMemory(host))
      return [];
    const text = `waits for the memory used by ${listed(staying.map(nameOf))} to be freed`;
    return steps
      .filter(({ kind, lease }) => (kind === 'start' || kind === 'move') && lease === undefined)
      .filter((step) => step.host === host.name && memoryOf([step.service]) > 0)
      .map((step) => [step, text] as const);
  });
}

function formatDelayed(steps: readonly PlanStep[], when: string): string {
  if (steps.length === 0) return '';
  return `; ${listed(steps.map(nameOf))} ${steps.length === 1 ? 'moves' : 'move'} ${when}`;
}

function nameOf({ service, slot }: PlanStep): string {
  return `${service}-${slot}`;
}

/**
 * Adjusts a plan's steps for services and storage that run under a lease. They run on whichever host holds the lease,
 * and the host in the plan is only a preference, so the steps are changed to name the actual holder.
 */
export function adjustStepsForLeases(
  steps: readonly PlanStep[],
  before: PlanInputs | null,
  after: PlanInputs,
  holderOf: (lease: LeaseName) => HostId | null,
): readonly PlanStep[] {
  const hosts = [...(before?.hosts ?? []), ...after.hosts];
  const names = new Map<HostId | null, string>(hosts.map(({ id, name }) => [id, name]));
  const now = subjectsOf(after);
  const previous = before === null ? now : subjectsOf(before);
  return steps.flatMap((step) => {
    const { object, service } = step;
    const subjects = step.kind === 'stop' ? previous : now;
    const subject = subjects.get(object === 'storage' ? `storage ${service}` : service);
    if (subject === undefined) return [step];
    const holder = names.get(holderOf(subject.lease)) ?? null;
    const { title: lease } = subject;
    if (step.kind !== 'move')
      return [
        { ...step, host: holder ?? (step.kind === 'start' ? pinOf(subject) : null) ?? '', lease },
      ];
    // Show a move only if the service currently runs on the host that it is being moved from. Otherwise it stays on the
    // host that holds its lease.
    return holder !== null && holder === step.from ? [{ ...step, host: '', lease }] : [];
  });
}

/** Indexes leases by service name, and by 'storage NAME' for storage. */
function subjectsOf(inputs: PlanInputs): ReadonlyMap<string, LeaseSubject> {
  const found = new Map<string, LeaseSubject>();
  for (const subject of leaseSubjects(inputs).values()) {
    for (const { name } of subject.services) found.set(name, subject);
    if (subject.storage !== null) found.set(`storage ${subject.storage.name}`, subject);
  }
  return found;
}

interface Unserved {
  readonly service: string;
  /** The slots (instance positions) that the service keeps. None of them has a ready instance. */
  readonly slots: readonly string[];
  readonly warning: string;
}

/** Finds services for which a plan removes every ready instance and keeps only instances that are not ready. */
export function leftUnserved(
  node: NodeApi,
  steps: readonly PlanStep[],
  { placements }: Plan,
): readonly Unserved[] {
  const removed = steps.filter(({ effect, object }) => effect === 'remove' && object === undefined);
  if (removed.length === 0) return [];
  const names = new Set(removed.map(({ service }) => service));
  const kept = Map.groupBy(
    placements.filter(({ serviceName }) => names.has(serviceName)),
    ({ serviceName }) => serviceName,
  );
  const serving = Map.groupBy(
    liveInstances(node).flatMap(({ fact }) =>
      kept.has(fact.service) && isInstanceReady(fact) ? fact : [],
    ),
    ({ service }) => service,
  );
  return [...serving].flatMap(([service, facts]) => {
    const slots = (kept.get(service) ?? []).map(({ slot }) => slot);
    if (facts.some(({ slot }) => slots.includes(slot))) return [];
    const left = listed(slots.map((slot) => `${service}-${slot}`));
    const gone = listed(facts.map(({ instance }) => instance));
    const warning = `all ready instances of ${service} are removed (${gone}), and the remaining ones are not ready (${left}): run \`trellis ps ${service}\` for details`;
    return { service, slots, warning };
  });
}
