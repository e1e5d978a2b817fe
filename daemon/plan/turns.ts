/**
 * Turns: a running instance is replaced only when its slot has one. Pure.
 *
 * The holder of the planner's lease gives turns in a *term*: the epoch of that lease, and the run of its daemon. A host obeys the highest
 * term that it has heard of, says which one, and lists a slot as busy before it begins to replace it, until the slot serves again.
 *
 * Never more than `maxUnavailable` slots of a service are missing because of a change, whoever gives the turns and whenever that host
 * dies. Take two slots x and y that are replaced now, by turns of terms t ≤ t'. A majority grants each epoch to one host. If t = t', the
 * giver had counted x when it gave y its turn. If t < t', then at that moment the host of x did not heed t' yet, so that x did not count
 * as up; or it did and listed x as busy, with the same result; or it did and had not begun, and then it can never begin under t. So
 * whoever gave the last turn had counted all the others.
 *
 * The giver counts a turn until it knows what became of it, also when nobody wants that any more. For this each turn names a *ticket* of
 * its host, which is used up with the first turn that is taken or taken back: a turn that was heard late, twice, or by an earlier run of
 * the host's daemon is void.
 */
import type { GivenTurns, Term, Turn } from '../../crdt/facts/turns-fact.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import { slotKey } from './failover-input.ts';

/** Of one holder of the planner's lease; more wait. */
export const turnsMax = 1_000;
/** Work on a slot may have begun a moment before its turn was void, and shows only when the instance ends. */
const lingerMs = 3_000;

export interface RollingSlot {
  /** See `slotKey`. */
  readonly key: string;
  readonly host: HostId;
  /** By the word of its host, which answers. */
  readonly isServing: boolean;
  /** The slot's container is as it is to be. */
  readonly fits: boolean;
  /** Something runs there that does not fit. What does not run needs no turn. */
  readonly isDue: boolean;
  /** The revision was tried here and did not serve. */
  readonly hasRefused: boolean;
  /** Nobody waits for the slot: it belongs to a host that is gone for longer than any replacement takes. */
  readonly isGivenUp: boolean;
}

export interface RollingService {
  readonly id: ObjectId;
  /** The revision that all slots are to have. */
  readonly revision: string;
  readonly maxUnavailable: number;
  /** The revision serves somewhere for long enough that others may follow. */
  readonly isProven: boolean;
  /** No slot gets a turn now: frozen, outside its window, or after another service. */
  readonly isHeld: boolean;
  readonly slots: readonly RollingSlot[];
}

export interface HeedingHost {
  readonly heeds: Term;
  readonly ticket: string;
  /** Slots that it replaces, with the revisions that they are to have. */
  readonly busy: ReadonlyMap<string, string>;
  /** See `TurnsFact`. */
  readonly passed?: readonly string[] | undefined;
  /** The host answers, and all that is known of it was said in one run of its daemon. */
  readonly isHeard: boolean;
  /** The host is dead for longer than any replacement takes. Absent: no. */
  readonly isGone?: boolean;
}

export interface HostTurn {
  readonly host: HostId;
  readonly turn: Turn;
}

interface Situation {
  readonly term: Term;
  readonly hosts: ReadonlyMap<HostId, HeedingHost>;
  /** Turns of this term of which nobody knows yet whether they were taken. */
  readonly open: ReadonlyMap<string, HostTurn>;
}

/** Turns that stand from now on. `given`: those that stood before, of the same term. */
export function nextTurns(now: {
  readonly term: Term;
  readonly services: readonly RollingService[];
  readonly hosts: ReadonlyMap<HostId, HeedingHost>;
  readonly given: readonly HostTurn[];
}): readonly HostTurn[] {
  const isOpen = ({ host, turn }: HostTurn): boolean =>
    (now.hosts.get(host)?.ticket ?? turn[2]) === turn[2];
  const open = new Map(
    now.given.filter(isOpen).map((one) => [placeOf(one.host, one.turn[0]), one]),
  );
  const next = new Map<string, HostTurn>();
  for (const service of now.services)
    for (const [{ key, host }, isFree] of turnsOf(service, { ...now, open })) {
      if (next.size >= turnsMax) break;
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

/** Slots that have a turn, each with whether it is a free one: see `Turn`. */
function turnsOf(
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
  // A host that stood in for another may be trying it in a slot that it has no more, and so may a host that is not heard of.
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
    // One that does not serve may try a new version at no cost, and needs no turn for a known one. It may serve again at any moment.
    if ((slot.isServing || isProven) && others >= maxUnavailable) continue;
    turned.set(slot, others >= maxUnavailable);
    missing.add(slot);
  }
  return turned;
}

/**
 * Slots that are being replaced though the giver's plan has them no more: a later plan may have them again, and so may one that a host
 * beyond a cut has made side by side.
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

/** Slots of this host, as its own engine has them. */
export interface OwnSlot {
  /** The revision that it is to have. */
  readonly revision: string;
  readonly isServing: boolean;
  readonly isDue: boolean;
  /** The slot has a new version, which has not served for long enough yet. */
  readonly isWatched: boolean;
}

export interface BusySlot {
  /** The revision that it is to have by its turn. */
  readonly revision: string;
  /** Since when another one is wanted; null: it is wanted still. */
  readonly isVoidSinceMs: number | null;
}

export interface Heeding {
  readonly heeds: Term;
  /** Tickets that were used up. */
  readonly tickets: number;
  readonly busy: ReadonlyMap<string, BusySlot>;
}

export const heedsNobody: Heeding = { heeds: [0, 0], tickets: 0, busy: new Map() };

/** Turns that this host takes from now on. `heard`: all that anybody gives, as far as it is known here. `ticket`: the present one. */
export function heed(
  before: Heeding,
  now: {
    readonly heard: readonly GivenTurns[];
    readonly own: ReadonlyMap<string, OwnSlot>;
    readonly ticket: string;
    readonly nowMs: number;
  },
): Heeding {
  const newest = now.heard.reduce<GivenTurns | null>(
    (best, one) => (best === null || one.term[0] > best.term[0] ? one : best),
    null,
  );
  const busy = new Map(
    [...before.busy].flatMap(([key, slot]) => {
      const left = stillBusy(slot, now.own.get(key), now.nowMs);
      return left === null ? [] : [[key, left] as const];
    }),
  );
  // Also after a start of the daemon, which has forgotten that the slot had a turn.
  for (const [key, { isWatched, revision }] of now.own)
    if (isWatched && !busy.has(key)) busy.set(key, { revision, isVoidSinceMs: null });
  // Turns of a holder that another one has followed are void.
  if (newest === null || newest.term[0] < before.heeds[0]) return { ...before, busy };
  let isUsedUp = false;
  for (const [key, revision, ticket, isFree] of newest.turns) {
    if (ticket !== now.ticket) continue;
    const slot = now.own.get(key);
    const isTaken = slot?.revision === revision && slot.isDue;
    // The giver went by an older word of this host.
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

/** When a void turn is over, unless something happens before. */
export function lingersUntilMs({ busy }: Heeding): number {
  const ends = [...busy.values()].flatMap(({ isVoidSinceMs }) =>
    isVoidSinceMs === null ? [] : isVoidSinceMs + lingerMs,
  );
  return Math.min(Number.POSITIVE_INFINITY, ...ends);
}
