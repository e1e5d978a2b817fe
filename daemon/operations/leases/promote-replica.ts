/**
 * Implements `lease switch` for storage whose primary data is lost while no replica is in sync. A graceful handover is
 * impossible and waiting cannot help, so the operator is told the age of the newest replica and the storage continues
 * from it.
 */
import { ClusterError, refuse } from '../../base/errors.ts';
import { findHost, runOn } from '../find-host.ts';
import type { CandidateRow, MoveAnswer } from '../../answers/lease.ts';
import { command, leaseWorld, withSteps } from './lease-commands.ts';
import { candidateRows, moveAnswer } from '../../health/state/lease-rows.ts';
import {
  holderOf,
  hostName,
  type LeaseSubject,
  type LeaseWorld,
} from '../../health/state/lease-view.ts';
import type { OperationContext } from '../operation.ts';
import {
  formatReplicaAge,
  lostPrimary,
  type HostReplica,
  type LostPrimary,
} from '../../health/state/storage-copies.ts';
import { callOf } from '../../commands/call.ts';
import { selfHost } from '../../member/self.ts';

export interface Rescue {
  readonly lost: LostPrimary;
  /** The replica that becomes the new primary. */
  readonly copy: HostReplica;
  /** Whether the host that lost the data still holds the lease, so that the workload must be stopped there first. */
  readonly isHeld: boolean;
}

/**
 * Returns details of the missing primary data of the lease's storage. Null if the data is intact or another host now
 * holds the lease.
 */
export function lostPrimaryOfLease(world: LeaseWorld, subject: LeaseSubject): LostPrimary | null {
  const storage = world.view.storage.get(subject.storage ?? '');
  const lost = storage === undefined ? null : lostPrimary(world.node, storage);
  const holder = holderOf(world, subject.name);
  return lost === null || (holder !== null && holder.host !== lost.host.id) ? null : lost;
}

/**
 * Chooses the replica to recover from. Returns null if nothing is lost or a graceful handover is possible. Throws
 * NO_CANDIDATE or LEASE_DENIED.
 */
export function rescueOf(
  world: LeaseWorld,
  subject: LeaseSubject,
  to: string | undefined,
): Rescue | null {
  const lost = lostPrimaryOfLease(world, subject);
  if (lost === null) return null;
  const isHeld = holderOf(world, subject.name) !== null;
  const rows = candidateRows(world, subject);
  if (isHeld && rows.some(({ mayTake }) => mayTake)) return null;
  const isAble = ({ name }: HostReplica): boolean =>
    rows.some((row) => row.host === name && row.reasons.every(isOverridable));
  const able = lost.copies.filter(isAble);
  const target = to === undefined ? null : findHost(world.node, to);
  const copy = target === null ? able[0] : able.find(({ host }) => host === target.id);
  if (copy !== undefined) return { lost, copy, isHeld };
  const { path, host } = lost;
  const back = `restore ${path} on ${host.name}, or run \`mkdir ${path}\` there to start with empty storage`;
  if (target !== null) {
    const why =
      target.id === host.id ? `${path} is missing on that host` : whyNot(rows, target.name);
    const other = able[0] === undefined ? back : `${able[0].name} has a replica`;
    const reason = `${why}; ${other}`;
    throw new ClusterError('LEASE_DENIED', { name: subject.title, host: target.name, reason });
  }
  const others = rows.filter(({ isHolder }) => !isHolder).map((row) => row.host);
  const why = others.map((name) => `${name}: ${whyNot(rows, name)}`).join('; ');
  const reason = `the primary data on ${host.name} is missing, and no other host can continue from a replica (${why}); ${back}`;
  throw new ClusterError('NO_CANDIDATE', { name: subject.title, reason });
}

/**
 * Whether an operator can recover storage on a host despite this reason against it. A stale replica, or a host where
 * the service failed to start, may be better than nothing.
 */
function isOverridable({ code }: CandidateRow['reasons'][number]): boolean {
  return code === 'not-in-sync' || code === 'disk-full' || code === 'start-failed';
}

function whyNot(rows: readonly CandidateRow[], name: string): string {
  const reasons = rows.find(({ host }) => host === name)?.reasons ?? [];
  return reasons.map(({ text }) => text).join(', ') || 'it is not a candidate for the lease';
}

/**
 * Describes the steps of recovering storage from a replica, one line each. The first line says how old the replica is,
 * and so which writes are lost.
 */
export function rescuePlan({ lost, copy, isHeld }: Rescue, work: string): readonly string[] {
  const [newest = copy] = lost.copies;
  const which = newest === copy ? 'the newest replica' : 'the replica';
  const newer = newest === copy ? '' : ` (the one on ${newest.name} is newer)`;
  const from = lost.host.name;
  return [
    `the primary data on ${from} is missing; ${which}, on ${copy.name}, ${formatReplicaAge(copy)}${newer} and becomes the primary`,
    isHeld
      ? `stop ${work} on ${from} and start it on ${copy.name}`
      : `start ${work} on ${copy.name}`,
  ];
}

/** Recovers the storage from a replica. `release` releases the lease on its current holder and returns the new holder. */
export async function rescue(
  context: OperationContext,
  subject: LeaseSubject,
  { lost, copy, isHeld }: Rescue,
  release: () => Promise<MoveAnswer>,
): Promise<MoveAnswer> {
  const startedMs = context.clock.monotonicMs();
  context.progress(
    `the primary data on ${lost.host.name} is gone: continuing from the replica on ${copy.name}, which ${formatReplicaAge(copy)}`,
  );
  const take = async (dryRun: boolean): Promise<MoveAnswer> => {
    const given = { name: subject.name, lost: lost.host.id, dryRun };
    if (copy.host === selfHost(leaseWorld(context, {}).node).id)
      return await promoteLocalReplica(context, subject, given);
    const call = callOf('lease/switch', { ...given, here: true });
    return await runOn(context, { id: copy.host, name: copy.name }, call);
  };
  // Do a dry run first, so that nothing is stopped if the target host would refuse.
  await take(true);
  const left = isHeld ? await release() : null;
  const done = left === null || left.to === null ? await take(false) : left;
  const tookMs = Math.round(context.clock.monotonicMs() - startedMs);
  return { ...done, from: isHeld ? lost.host.name : null, tookMs };
}

/**
 * Makes this host's replica the primary. The lease is taken only from the host named in `lost`, and only if that host
 * itself reports its primary data as missing.
 */
export async function promoteLocalReplica(
  context: OperationContext,
  subject: LeaseSubject,
  given: { readonly lost: string; readonly dryRun: boolean },
): Promise<MoveAnswer> {
  const world = leaseWorld(context, {});
  const self = selfHost(world.node);
  const { name, title } = subject;
  const lost = lostPrimaryOfLease(world, subject);
  const of = findHost(world.node, given.lost);
  if (lost?.host.id !== of.id || !lost.copies.some(({ host }) => host === self.id)) {
    const reason = `${self.name} has no replica, or has not learned that the primary data on ${of.name} is missing`;
    refuse(reason, 'run `trellis storage ls` to check');
  }
  const move = { from: of.name, to: self.name, epoch: 0, tookMs: 0 };
  if (given.dryRun) return moveAnswer(world, subject, { ...move, plan: [] });
  const reply = await withSteps(context, subject, () =>
    command(context, { kind: 'force-active', name, of: of.id }, { name: title }),
  );
  const after = leaseWorld(context, {});
  const holder = holderOf(after, name);
  const to = holder === null ? self.name : hostName(after, holder.host);
  return moveAnswer(after, subject, { ...move, to, epoch: reply.epoch ?? holder?.epoch ?? 0 });
}
