/**
 * The protocol that coordinates rollouts. A running instance is replaced only after its slot (its position in the
 * service, such as `web-2`) is granted a *step*, the permission to replace it (`Turn`). All functions in this module
 * are pure.
 *
 * The rollout coordinator, which holds the planner lease, grants steps in a *term* made of the lease epoch and its
 * daemon's run number. Each host follows the highest term that it has seen and reports that term. It also reports a
 * slot as busy from before it starts the replacement until the slot is ready again.
 *
 * A rollout never makes more than `maxUnavailable` slots of a service unavailable, no matter which host coordinates or
 * when it dies. Proof: take two slots x and y that are being replaced under terms t ≤ t'. A quorum grants each epoch to
 * one host. If t = t', the coordinator counted x when it granted y. If t < t', then when y was granted, x's host either
 * did not follow t' yet, so x counted as unavailable; or followed it and reported x as busy, with the same result; or
 * followed it and had not started, and so can never start under t. Thus the coordinator that granted the last step had
 * counted all the others.
 *
 * The coordinator counts a step until it learns the outcome, even if the step is no longer wanted. To make that
 * possible, each step names its host's current *ticket*, a one-time token that is consumed by the first step that is
 * accepted or revoked. A step that arrives late, twice, or from before a daemon restart is therefore invalid.
 */
import type { GivenTurns, Term, Turn } from '../../../crdt/facts/rollout-steps-fact.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import { slotKey } from '../failover/failover-input.ts';

/** The maximum number of instance replacements that the rollout coordinator permits at a time. Further instances wait. */
export const grantedStepsMax = 1_000;
/**
 * How long an instance still counts as being replaced after the rollout's target version changes. Its replacement may
 * have just started, which becomes visible only when the instance stops.
 */
const lingerMs = 3_000;

export interface RollingSlot {
  /** Identifies the instance as '<service ID>/<slot>'. */
  readonly key: string;
  readonly host: HostId;
  /** Whether the instance's host is reachable and reports it as ready. */
  readonly isServing: boolean;
  /** Whether the instance's container already has the spec being rolled out. */
  readonly fits: boolean;
  /**
   * Whether the instance has an outdated container. An instance without a container can be created without the rollout
   * coordinator's permission.
   */
  readonly isDue: boolean;
  /** Whether the version being rolled out was tried for this instance and did not become ready. */
  readonly hasRefused: boolean;
  /**
   * Whether the rollout has stopped waiting for the instance, because its host has been dead for longer than any
   * replacement takes.
   */
  readonly isGivenUp: boolean;
}

export interface RollingService {
  readonly id: ObjectId;
  /** The revision (spec hash) that all instances of the service should run. */
  readonly revision: string;
  readonly maxUnavailable: number;
  /** Whether the new revision has been ready somewhere for long enough that other instances may be updated. */
  readonly isProven: boolean;
  /**
   * Whether the rollout is paused because an operator froze it, its maintenance window is closed, or a dependency is
   * being updated first.
   */
  readonly isHeld: boolean;
  readonly slots: readonly RollingSlot[];
}

export interface RolloutParticipant {
  readonly heeds: Term;
  readonly ticket: string;
  /** The instances that the host is replacing, with their target revisions. */
  readonly busy: ReadonlyMap<string, string>;
  /** The new versions that stayed ready on the host for their whole monitoring period; see `TurnsFact`. */
  readonly passed?: readonly string[] | undefined;
  /**
   * Whether the host is reachable, and its rollout status and container status were both published since its daemon
   * last started.
   */
  readonly isHeard: boolean;
  /** Whether the host has been dead for longer than any replacement takes. Defaults to false. */
  readonly isGone?: boolean;
}

export interface HostStep {
  readonly host: HostId;
  readonly turn: Turn;
}

interface Situation {
  readonly term: Term;
  readonly hosts: ReadonlyMap<HostId, RolloutParticipant>;
  /** The instance replacements that this coordinator has permitted and whose outcome is not known yet. */
  readonly open: ReadonlyMap<string, HostStep>;
}

/**
 * Returns the permissions to replace instances that the rollout coordinator should now publish. `given` contains those
 * that it has already granted since it became the coordinator.
 */
export function nextSteps(now: {
  readonly term: Term;
  readonly services: readonly RollingService[];
  readonly hosts: ReadonlyMap<HostId, RolloutParticipant>;
  readonly given: readonly HostStep[];
}): readonly HostStep[] {
  const isOpen = ({ host, turn }: HostStep): boolean =>
    (now.hosts.get(host)?.ticket ?? turn[2]) === turn[2];
  const open = new Map(
    now.given.filter(isOpen).map((one) => [placeOf(one.host, one.turn[0]), one]),
  );
  const next = new Map<string, HostStep>();
  for (const service of now.services)
    for (const [{ key, host }, isFree] of stepsOf(service, { ...now, open })) {
      if (next.size >= grantedStepsMax) break;
      const turn = [key, service.revision, now.hosts.get(host)?.ticket ?? ''] as const;
      next.set(placeOf(host, key), { host, turn: isFree ? [...turn, true] : turn });
    }
  for (const [place, { host, turn }] of open)
    if (!next.has(place)) next.set(place, { host, turn: [turn[0], '', turn[2]] });
  return [...next.values()];
}

function placeOf(host: HostId, slot: string): string {
  return `${slot}@${host}`;
}

/**
 * Chooses the instances of a service that may be replaced now. Each maps to true if it is exempt from `maxUnavailable`
 * because it is not ready anyway; see `Turn`.
 */
function stepsOf(
  service: RollingService,
  { term, hosts, open }: Situation,
): ReadonlyMap<RollingSlot, boolean> {
  const { revision, maxUnavailable, isProven, isHeld, slots } = service;
  const heeds = ({ host }: RollingSlot): boolean => {
    const known = hosts.get(host);
    return known?.isHeard === true && isSameTerm(known.heeds, term);
  };
  const busyWith = ({ key, host }: RollingSlot): string | undefined =>
    hosts.get(host)?.busy.get(key);
  const turnOf = ({ key, host }: RollingSlot): string | undefined =>
    open.get(placeOf(host, key))?.turn[1];
  const hasFailed = slots.some((slot) => slot.hasRefused);
  const isOver = isHeld || hasFailed;
  const turned = new Map(
    slots
      .filter((slot) => turnOf(slot) === revision && slot.isDue && !isOver)
      .map((slot) => [slot, open.get(placeOf(slot.host, slot.key))?.turn[3] === true]),
  );
  const isMissing = (slot: RollingSlot): boolean =>
    turnOf(slot) !== undefined || busyWith(slot) !== undefined || !heeds(slot) || !slot.isServing;
  const missing = new Set(slots.filter((slot) => !slot.isGivenUp && isMissing(slot)));
  const isTaken = (slot: RollingSlot): boolean => turned.has(slot) || busyWith(slot) === revision;
  // Only one instance may try a new revision until it has proved to work. It may already be running on a host that took
  // the instance over temporarily, or on an unreachable host.
  const isTriedByStandIn = (): boolean =>
    [...hosts.values()].some(
      ({ busy, isHeard }) =>
        isHeard && busy.size > 0 && slots.some(({ key }) => busy.get(key) === revision),
    ) ||
    [...open.values()].some(
      ({ turn }) => turn[1] === revision && slots.some(({ key }) => key === turn[0]),
    );
  const isTried = (): boolean =>
    isTriedByStandIn() ||
    slots.some((slot) => isTaken(slot) || slot.fits || (!heeds(slot) && !slot.isGivenUp));
  const due = slots
    .filter((slot) => slot.isDue && heeds(slot) && !isTaken(slot))
    .toSorted((a, b) => Number(missing.has(b)) - Number(missing.has(a)));
  const unplanned = isOver || due.length === 0 ? 0 : unplannedOf(service, { hosts, open });
  for (const slot of isOver ? [] : due) {
    if (!isProven && isTried()) break;
    if (slots.some((other) => other !== slot && other.host === slot.host && isTaken(other)))
      continue;
    const others = unplanned + missing.size - Number(missing.has(slot));
    // Enforce `maxUnavailable`, except that an instance that is not ready may be the first to try a new version, since
    // no availability is lost. Once the version is known to work, such an instance gets no exemption: it is updated
    // without permission if it is broken, and could otherwise become ready again at any time.
    if ((slot.isServing || isProven) && others >= maxUnavailable) continue;
    turned.set(slot, others >= maxUnavailable);
    missing.add(slot);
  }
  return turned;
}

/**
 * Counts a service's instances that are being replaced but are not in the rollout coordinator's plan. They may reappear
 * in a later plan, or in a concurrent plan from the other side of a network partition.
 */
function unplannedOf(
  { id, slots }: RollingService,
  { hosts, open }: Omit<Situation, 'term'>,
): number {
  const planned = new Set(slots.map(({ key }) => key));
  const replaced = [
    ...[...hosts.values()].flatMap(({ busy, isGone }) => (isGone === true ? [] : [...busy.keys()])),
    ...[...open.values()].flatMap(({ host, turn }) =>
      hosts.get(host)?.isGone === true ? [] : turn[0],
    ),
  ];
  const prefix = slotKey(id, '');
  return new Set(replaced.filter((key) => key.startsWith(prefix) && !planned.has(key))).size;
}

function isSameTerm(a: Term, b: Term): boolean {
  return a[0] === b[0] && a[1] === b[1];
}

/** The rollout state of an instance on this host, as reported by the container engine. */
export interface OwnSlot {
  /** The revision (spec hash) that the instance should run. */
  readonly revision: string;
  readonly isServing: boolean;
  readonly isDue: boolean;
  /** Whether the instance runs a new version that is still in its monitoring period. */
  readonly isWatched: boolean;
}

export interface BusySlot {
  /** The revision that this host was permitted to update the instance to. */
  readonly revision: string;
  /** When the rollout's target changed to a different revision, or null if this revision is still the target. */
  readonly isVoidSinceMs: number | null;
}

export interface ParticipantState {
  readonly heeds: Term;
  /**
   * How many one-time tokens this host has used up by accepting permissions to replace instances, or by having them
   * revoked. The current token is derived from this count.
   */
  readonly tickets: number;
  readonly busy: ReadonlyMap<string, BusySlot>;
}

export const initialParticipantState: ParticipantState = {
  heeds: [0, 0],
  tickets: 0,
  busy: new Map(),
};

/**
 * Updates which instances this host is replacing, from the permissions that rollout coordinators have published
 * (`heard`). Only permissions that carry the host's current one-time token (`ticket`) are accepted.
 */
export function acceptSteps(
  before: ParticipantState,
  now: {
    readonly heard: readonly GivenTurns[];
    readonly own: ReadonlyMap<string, OwnSlot>;
    readonly ticket: string;
    readonly nowMs: number;
  },
): ParticipantState {
  const [newest] = now.heard.toSorted((a, b) => b.term[0] - a.term[0]);
  const busy = new Map<string, BusySlot>();
  for (const [key, slot] of before.busy) {
    const left = stillBusy(slot, now.own.get(key), now.nowMs);
    if (left !== null) busy.set(key, left);
  }
  // An instance whose new version is still being monitored counts as being replaced, even if a daemon restart has lost
  // the record of the permission to replace it.
  for (const [key, { isWatched, revision }] of now.own)
    if (isWatched && !busy.has(key)) busy.set(key, { revision, isVoidSinceMs: null });
  // Ignore permissions from a rollout coordinator that a newer one has replaced.
  if (newest === undefined || newest.term[0] < before.heeds[0]) return { ...before, busy };
  let isUsedUp = false;
  for (const [key, revision, ticket, isFree] of newest.turns) {
    if (ticket !== now.ticket) continue;
    const slot = now.own.get(key);
    const isTaken = slot?.revision === revision && slot.isDue;
    // Decline a permission that was granted only because the instance was not ready, if it is ready now. The
    // coordinator acted on an outdated report.
    const isDeclined = isFree === true && slot?.isServing === true;
    if (isTaken && !isDeclined) busy.set(key, { revision, isVoidSinceMs: null });
    isUsedUp ||= isTaken || revision === '';
  }
  return { heeds: newest.term, tickets: before.tickets + Number(isUsedUp), busy };
}

function stillBusy(
  { revision, isVoidSinceMs }: BusySlot,
  own: OwnSlot | undefined,
  nowMs: number,
): BusySlot | null {
  if (own === undefined) return null;
  if (own.revision === revision)
    return own.isDue || !own.isServing || own.isWatched ? { revision, isVoidSinceMs: null } : null;
  const sinceMs = isVoidSinceMs ?? nowMs;
  return own.isServing && nowMs - sinceMs >= lingerMs ? null : { revision, isVoidSinceMs: sinceMs };
}

/** Returns the next time at which an instance whose rollout target has changed can stop counting as being replaced. */
export function lingersUntilMs({ busy }: ParticipantState): number {
  return Math.min(...busy.values().map((slot) => slot.isVoidSinceMs ?? Infinity)) + lingerMs;
}
