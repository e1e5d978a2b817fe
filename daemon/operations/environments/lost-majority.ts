/**
 * Detects that the voters have lost their quorum, or would lose it without a given host, and builds the command that
 * replaces them. A voter that was removed from the cluster counts as lost even if it is still running, because no host
 * communicates with it.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import { majorityOf } from '../../lease/model.ts';
import { voterCount } from '../../lease/chain/voters.ts';
import type { LeaseWorld } from '../leases/lease-view.ts';
import { quorumOf, votersOf } from './quorum.ts';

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

/** Formats the `env force-voters` command to suggest to the user. */
export function forceCommand({ survivors, dead }: LostMajority): string {
  const listed = (hosts: readonly HostView[]): string => hosts.map(({ name }) => name).join(',');
  const voters = survivors.length === 0 ? 'HOST' : listed(survivors);
  const gone = dead.length === 0 ? '' : ` --dead ${listed(dead)}`;
  return `trellis env force-voters --voters ${voters}${gone}`;
}

/**
 * Formats the commands that permanently remove a dead host, replacing the voters first if the host is needed for a
 * quorum.
 */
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
  return `bring ${lost.dead.map(({ name }) => name).join(', ')} back online or, if permanently lost, run \`${forceCommand(lost)}\``;
}

/**
 * Suggests new voters when none of the old ones remain. Any online host qualifies, and this host comes first because it
 * is known to be reachable.
 */
function freshVoters({ node, hosts }: LeaseWorld, without: HostId | null): readonly HostView[] {
  const alive = [...hosts.values()].filter(
    ({ id, env, liveness }) => id !== without && env === node.env && liveness === 'alive',
  );
  const willing = alive.filter(({ meta }) => meta['voter'] !== 'never');
  const isOther = ({ id }: HostView): number => Number(id !== node.self.host);
  return (willing.length > 0 ? willing : alive)
    .toSorted((a, b) => isOther(a) - isOther(b) || compareText(a.name, b.name))
    .slice(0, voterCount(alive.length));
}
