/**
 * Reports the environment's voters as seen from this host, the effect of further host failures, and how to restore a
 * lost quorum. A voter that was removed from the cluster counts as lost even if it is still running, because no host
 * communicates with it.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { majorityOf, type VoterConfig } from '../../lease/model.ts';
import type { QuorumAnswer, VoterRow } from '../../answers/lease.ts';
import { hostName, type LeaseWorld } from './lease-view.ts';
import { count } from '../../../crdt/listed.ts';
import { compareText } from '../../../crdt/codec.ts';
import { isOnline, type HostView } from '../../../crdt/model.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';
import { voterCount } from '../../lease/chain/voters.ts';
import { isHome } from '../../member/self.ts';

export function quorumOf(world: LeaseWorld): QuorumAnswer {
  const config = newestConfig(world);
  const voters = config?.voters.map((host) => voterRow(world, host)) ?? [];
  const size = voters.length;
  const answering = voters.filter((voter) => voter.isReachable && !voter.isSilent);
  const needed = size === 0 ? 0 : majorityOf(size);
  // A voter can be reachable and still not be voting, so count only those that are both.
  const isEnough = size > 0 && answering.length >= needed;
  // Also honor the local guard process if it reports no quorum, unless it has just started and does not know the voters
  // yet.
  const isDoubted =
    world.status !== null && world.status.chosen !== null && !world.status.hasQuorum;
  const hasQuorum = isEnough && !isDoubted;
  const survives = hasQuorum && size > 0 ? Math.max(-1, answering.length - needed) : -1;
  const mode = size === 0 ? 'none' : size === 1 ? 'single' : size === 2 ? 'pair' : 'majority';
  const names = answering.map(({ host }) => host);
  return {
    n: config?.n ?? null,
    generation: config?.generation ?? null,
    mode,
    voters,
    hasQuorum,
    needed,
    survives,
    ifOneMoreGoes: describeFaultTolerance(mode, survives, names, size),
    note:
      world.status === null && isHome(world.node)
        ? "this host's guard is not responding: the information comes from other hosts"
        : '',
  };
}

/** Returns the voters' IDs in the same order as `QuorumAnswer.voters`. */
export function votersOf(world: LeaseWorld): readonly HostId[] {
  return newestConfig(world)?.voters ?? [];
}

function voterRow(world: LeaseWorld, host: HostId): VoterRow {
  const fact = world.facts.find((one) => one.host.id === host);
  const hasForgotten = fact?.fact.hasForgotten === true;
  const seen = world.status?.voters.find((voter) => voter.host === host);
  if (seen !== undefined) {
    const { lastHeardMs } = seen;
    // The guard notices only after a timeout that a former member no longer responds.
    const isReachable = seen.isReachable && world.node.formerHosts().every(({ id }) => id !== host);
    const isSilent = seen.isSilent || hasForgotten;
    const heardMs = lastHeardMs === null ? null : Math.round(lastHeardMs);
    return { host: hostName(world, host), isReachable, isSilent, lastHeardMs: heardMs };
  }
  const liveness = world.hosts.get(host)?.liveness;
  return {
    host: hostName(world, host),
    isReachable: liveness === 'alive' && (fact?.fact.leasePort ?? 0) > 0,
    isSilent: hasForgotten,
    lastHeardMs: fact === undefined ? null : Math.round(fact.ageMs),
  };
}

/**
 * Returns the newest known set of voters. Sets are compared first by generation, which only a forced recovery raises,
 * and then by sequence number.
 */
function newestConfig(world: LeaseWorld): VoterConfig | null {
  const known = [world.status?.chosen, ...world.facts.map(({ fact }) => fact.chosen)];
  const configs = known.flatMap((chosen) => chosen?.config ?? []);
  return configs.toSorted((a, b) => b.generation - a.generation || b.n - a.n)[0] ?? null;
}

const noQuorumEffect = 'exclusive services cannot fail over, and they stop';

function describeFaultTolerance(
  mode: QuorumAnswer['mode'],
  survives: number,
  names: readonly string[],
  size: number,
): string {
  switch (mode) {
    case 'none':
      return 'no voters are known yet: exclusive services cannot start';
    case 'single':
      return survives < 0
        ? `the only voter is not responding: ${noQuorumEffect}`
        : `${names[0]} is the only voter: if it fails, ${noQuorumEffect}`;
    case 'pair':
      return survives < 0
        ? 'at least one of the two voters is unreachable: a voter keeps the leases that it holds, but there is no failover until both are online or an operator forces it'
        : 'if one of the two voters fails, the other keeps its leases, but there is no failover until both are online or an operator forces it';
    case 'majority':
      if (survives < 0) return `no quorum among the ${size} voters: ${noQuorumEffect}`;
      if (survives === 0)
        return `if any of ${names.join(', ')} fails, quorum is lost: ${noQuorumEffect}`;
      return `quorum OK: tolerates ${count(survives, 'more voter failure')}`;
  }
}

export interface LostMajority {
  /** Reachable hosts that can become the new voters. Empty if there are none. */
  readonly survivors: readonly HostView[];
  /** Voters that are cluster members but unreachable. Removed hosts are not included. */
  readonly dead: readonly HostView[];
}

/**
 * Returns details of a lost quorum, or null if enough voters remain or none are known. `without` optionally names a
 * host to treat as lost.
 */
export function lostMajority(world: LeaseWorld, without: HostId | null): LostMajority | null {
  const voters = votersOf(world);
  const rows = quorumOf(world).voters;
  const there = voters.filter(
    (id, i) => id !== without && world.hosts.has(id) && rows[i]?.isReachable === true,
  );
  const isEnough = there.length >= majorityOf(voters.length);
  if (voters.length === 0 || isEnough) return null;
  if (without !== null && !voters.includes(without)) return null;
  const members = (ids: readonly HostId[]): HostView[] =>
    ids.flatMap((id) => world.hosts.get(id) ?? []);
  return {
    survivors: there.length > 0 ? members(there) : freshVoters(world, without),
    dead: members(voters.filter((id) => !there.includes(id))),
  };
}

export function forceCommand({ survivors, dead }: LostMajority): string {
  const listed = (hosts: readonly HostView[]): string => hosts.map(({ name }) => name).join(',');
  const voters = survivors.length === 0 ? 'HOST' : listed(survivors);
  const gone = dead.length === 0 ? '' : ` --dead ${listed(dead)}`;
  return `trellis env force-voters --voters ${voters}${gone}`;
}

export function hostRemovalAdvice(world: LeaseWorld, name: string): string {
  const remove = `\`trellis host remove ${name}\``;
  const host = [...world.hosts.values()].find((one) => one.name === name);
  const lost = host === undefined ? null : lostMajority(world, host.id);
  return lost === null ? remove : `first \`${forceCommand(lost)}\`, then ${remove}`;
}

/** Returns advice for restoring a lost quorum, or null if there is a quorum. */
export function quorumAdvice(world: LeaseWorld): string | null {
  const lost = lostMajority(world, null);
  if (lost === null) return null;
  const voters = votersOf(world);
  const members = voters.filter((id) => world.hosts.has(id)).length;
  // Removed hosts cannot come back, so replacing the voters is the only option.
  if (members < majorityOf(voters.length))
    return `replace the voters with \`${forceCommand(lost)}\``;
  const instead = [...world.hosts.values()].filter(isOnline).every(isWitness)
    ? 'create a new cluster from a backup, because a witness has no data or secrets (see "Recover from a disaster" in the manual); without a backup, run'
    : 'run';
  return `bring ${lost.dead.map(({ name }) => name).join(', ')} back online or, if permanently lost, ${instead} \`${forceCommand(lost)}\``;
}

/**
 * Suggests new voters when none of the old ones remain. Any online host qualifies, and this host comes first because it
 * is known to be reachable.
 */
function freshVoters({ node, hosts }: LeaseWorld, without: HostId | null): readonly HostView[] {
  const alive = [...hosts.values()].filter(
    ({ id, liveness }) => id !== without && liveness === 'alive',
  );
  const willing = alive.filter(({ meta }) => meta['voter'] !== 'never');
  const isOther = ({ id }: HostView): number => Number(id !== node.self.host);
  return (willing.length > 0 ? willing : alive)
    .toSorted((a, b) => isOther(a) - isOther(b) || compareText(a.name, b.name))
    .slice(0, voterCount(alive.length));
}
