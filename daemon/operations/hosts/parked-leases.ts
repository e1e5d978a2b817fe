/** How parked leases affect a host that goes away. They are not handed over, and they keep the voters from changing. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError } from '../../errors.ts';
import { lostMajority } from '../environments/quorum.ts';
import { argumentOf } from '../leases/lease-commands.ts';
import { holderOf, hostName, type LeaseSubject, type LeaseWorld } from '../leases/lease-view.ts';

/** Returns the leases that the host has reserved, and that therefore do not fail over. */
export function parkedOn(world: LeaseWorld, host: HostView): readonly LeaseSubject[] {
  return world.subjects.filter(({ name, services }) => {
    const holder = holderOf(world, name);
    return holder?.host === host.id && holder.state === 'parked' && services.length > 0;
  });
}

export function parkedWarning({ title, services }: LeaseSubject, { name }: HostView): string {
  return `no other host starts ${listed(services)}, because ${title} is parked on ${name}: run \`trellis lease force-active ${title}\``;
}

/** Throws CONFLICT if a drain of the host could never finish. */
export function assertNothingParked(world: LeaseWorld, host: HostView): void {
  const [parked] = parkedOn(world, host);
  if (parked === undefined) return;
  throw new ClusterError('CONFLICT', {
    reason: `${host.name} cannot be drained while ${parked.title} is parked on it`,
    todo: `run \`trellis lease unpark ${argumentOf(parked)}\``,
  });
}

/** Throws CONFLICT if the quorum depends on the host's vote, and another host's parked lease keeps that vote from moving. */
export function assertVoteCanMove(world: LeaseWorld, host: HostView): void {
  if (lostMajority(world, host.id) === null || lostMajority(world, null) !== null) return;
  for (const subject of world.subjects) {
    const holder = holderOf(world, subject.name);
    if (holder?.state !== 'parked' || holder.host === host.id) continue;
    const [name, lease] = [hostName(world, holder.host), argumentOf(subject)];
    throw new ClusterError('CONFLICT', {
      reason: `the quorum needs the vote of ${host.name}, and the voters cannot change while ${subject.title} is parked on ${name}`,
      todo:
        world.hosts.get(holder.host)?.liveness === 'alive'
          ? `run \`trellis lease unpark ${lease}\``
          : `bring ${name} back online, or if it is permanently down, run \`trellis lease force-active ${lease}\``,
    });
  }
}
