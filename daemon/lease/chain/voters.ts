/**
 * Selects which hosts of an environment should vote. The selection is a pure function: hosts with the same input get
 * the same result regardless of list order, and repeating it changes nothing.
 *
 * Existing voters are kept, because every change temporarily lowers fault tolerance. A voter is replaced only if it has
 * left or has been dead for ten minutes, or if that ends the majority of one site. The number of voters is odd, because four
 * tolerate no more failures than three. A two-host environment keeps its single voter until an operator decides
 * otherwise, because both options have drawbacks (`daemon/docs/internals/leases.md`).
 */
import { compareText } from '../../../crdt/codec.ts';
import { hash32 } from '../../../crdt/hash32.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { majorityOf } from '../model.ts';

/** A voter that has been dead for this long is replaced by another host. */
export const voterReplaceMs = 10 * 60_000;

export interface VoterHost {
  readonly host: HostId;
  /** How long the host has been dead, in milliseconds, or null if it is alive. */
  readonly deadForMs: number | null;
  /** The host's site; see `crdt/failure-domains.ts`. Hosts without one count as one more site. */
  readonly location: string;
  readonly isWitness: boolean;
  /** The number of service and storage leases that the host holds. */
  readonly heldCount: number;
  /** Whether the host is set to `voter: never`. It then votes only if an operator selects it explicitly. */
  readonly isNever: boolean;
  /** True if the host is not a voter and cannot become one, because no guard process is known to run on it. */
  readonly isMute: boolean;
  /**
   * True if the voter has lost its on-disk state. It does not vote until it has been removed from the voters and added
   * again. See `voter-memory.ts`.
   */
  readonly hasForgotten: boolean;
  /** Whether the host is leaving the cluster or is permanently drained. */
  readonly isLeaving: boolean;
}

export function voterCount(hosts: number): 1 | 3 | 5 | 7 {
  if (hosts <= 2) return 1;
  if (hosts <= 4) return 3;
  return hosts < 100 ? 5 : 7;
}

export interface VoterInput {
  readonly hosts: readonly VoterHost[];
  readonly current: readonly HostId[];
  /** The voters that an operator selected, or null for automatic selection. Hosts that have left are ignored. */
  readonly operatorChoice: readonly HostId[] | null;
  /** Set to let a site keep its majority. */
  readonly keepsMajority?: boolean;
}

/**
 * Returns the voter set to request next on the way to the result of `chooseVoters`. If there are too many voters, dead
 * ones are removed first, and then those that are leaving the cluster. This order avoids ending up with one live and
 * one dead voter, since two voters can neither grant leases nor be changed unless both are online.
 */
export function nextWanted(input: VoterInput): readonly HostId[] {
  const wanted = chooseVoters(input);
  const hosts = new Map(input.hosts.map((host) => [host.host, host]));
  const current = [...input.current].toSorted(compareText);
  const others = current.filter((host) => !wanted.includes(host));
  const gone = others.filter((host) => !isAlive(hosts.get(host)));
  const leaving = others.filter((host) => isAlive(hosts.get(host)) && hosts.get(host)?.isLeaving);
  const tooMany = Math.max(0, current.length - wanted.length);
  const first = (gone.length > 0 ? gone : leaving).slice(0, tooMany);
  return first.length === 0 ? wanted : current.filter((host) => !first.includes(host));
}

function isAlive(host: VoterHost | undefined): boolean {
  return host !== undefined && host.deadForMs === null;
}

/** Returns the desired voters, sorted. The result is never empty unless `current` is. */
export function chooseVoters(input: VoterInput): readonly HostId[] {
  const members = input.hosts
    .filter(({ isLeaving }) => !isLeaving)
    .toSorted((a, b) => compareText(a.host, b.host));
  const current = [...input.current].toSorted(compareText);
  const restored = withoutStateLossVoter(members, current);
  if (restored !== null) return restored;
  const { operatorChoice } = input;
  const chosen =
    operatorChoice === null
      ? selectAutomatically(members, current, input.keepsMajority === true)
      : applyOperatorChoice(members, current, operatorChoice);
  return chosen.length === 0 ? current : chosen.toSorted(compareText);
}

/**
 * Returns the voters that an operator selected, but only once all new voters, and a majority of the selection, are
 * online. Adding an unreachable host could block the cluster: with two voters, both are needed to grant a lease or to
 * undo the change.
 */
function applyOperatorChoice(
  members: readonly VoterHost[],
  current: readonly HostId[],
  choice: readonly HostId[],
): readonly HostId[] {
  const chosen = members.filter(({ host }) => choice.includes(host));
  const there = chosen.filter(({ deadForMs, isMute }) => deadForMs === null && !isMute);
  const isThere = chosen.every((one) => there.includes(one) || current.includes(one.host));
  if (!isThere || there.length < majorityOf(chosen.length)) return current;
  return chosen.map(({ host }) => host);
}

/**
 * Returns the voter set without the first voter that has lost its state. Such a voter can vote again only after being
 * removed and added back, so this takes priority over other changes. Returns null if there is no such voter, or if the
 * other voters are not a majority and so cannot remove it.
 */
function withoutStateLossVoter(
  members: readonly VoterHost[],
  current: readonly HostId[],
): readonly HostId[] | null {
  const silent = members.filter(
    ({ host, hasForgotten, deadForMs }) =>
      hasForgotten && deadForMs === null && current.includes(host),
  );
  const [first] = silent;
  const isEnough = current.length - silent.length >= majorityOf(current.length);
  return first === undefined || !isEnough ? null : current.filter((host) => host !== first.host);
}

function selectAutomatically(
  members: readonly VoterHost[],
  current: readonly HostId[],
  keepsMajority: boolean,
): HostId[] {
  const able = members.filter(({ isNever, isMute }) => !isNever && !isMute);
  const isVoter = ({ host }: VoterHost) => current.includes(host);
  const kept = able.filter((host) => isVoter(host) && !isLost(host));
  const fresh = able.filter((host) => !isVoter(host) && host.deadForMs === null);
  const size = sizeOf(keepsMajority ? [] : [...kept, ...fresh], voterCount(able.length));
  const picked = pick([], size.count === 1 ? busiest(kept) : kept, size);
  const withFresh = pick(picked, fresh, size);
  // Keep dead voters if no host can replace them, because they may come back and vote again.
  const gone = able.filter((host) => isVoter(host) && isLost(host));
  const all = pick(withFresh, gone, size).map(({ host }) => host);
  return all.length % 2 === 1 ? all : all.slice(0, -1);
}

interface Size {
  readonly count: number;
  readonly perSiteMax: number;
}

/** Returns the most voters, up to `usual`, of which no site needs a majority. With fewer than three sites, one must have it. */
function sizeOf(hosts: readonly VoterHost[], usual: number): Size {
  const sites = [...Map.groupBy(hosts, ({ location }) => location).values()];
  for (let count = usual; count >= 3; count -= 2) {
    const perSiteMax = count - majorityOf(count);
    const seats = sites.reduce((sum, { length }) => sum + Math.min(length, perSiteMax), 0);
    if (seats >= count) return { count, perSiteMax };
  }
  return { count: usual, perSiteMax: usual };
}

/** A sole voter should be the host that runs the services, or a failure of either host would stop them. */
function busiest(hosts: readonly VoterHost[]): readonly VoterHost[] {
  const heldBy = (host: VoterHost): number => (isAlive(host) ? host.heldCount : 0);
  const most = Math.max(...hosts.map(heldBy));
  return hosts.filter((host) => heldBy(host) === most);
}

function isLost(host: VoterHost): boolean {
  return host.deadForMs !== null && host.deadForMs >= voterReplaceMs;
}

/** Adds the best hosts from `from` one at a time until `count` hosts are selected. */
function pick(
  picked: readonly VoterHost[],
  from: readonly VoterHost[],
  { count, perSiteMax }: Size,
): readonly VoterHost[] {
  const all = [...picked];
  const left = [...from];
  while (all.length < count && left.length > 0) {
    const places = new Set(all.map(({ location }) => location));
    left.sort((a, b) => compareHosts(a, b, places, count));
    const best = left.shift()!;
    if (all.filter(({ location }) => location === best.location).length < perSiteMax)
      all.push(best);
  }
  return all;
}

/** Prefers live hosts, then witnesses (except as the sole voter), then locations without a voter. */
function compareHosts(
  a: VoterHost,
  b: VoterHost,
  places: ReadonlySet<string>,
  count: number,
): number {
  const isFar = ({ location }: VoterHost) => location !== '' && !places.has(location);
  return (
    Number(a.deadForMs !== null) - Number(b.deadForMs !== null) ||
    (Number(a.isWitness) - Number(b.isWitness)) * (count === 1 ? 1 : -1) ||
    Number(isFar(b)) - Number(isFar(a)) ||
    hash32(a.host) - hash32(b.host) ||
    compareText(a.host, b.host)
  );
}
