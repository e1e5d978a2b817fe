/** How parked leases affect a host that goes away. They are not handed over, and they keep the voters from changing. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError, refuse } from '../../base/errors.ts';
import { lostMajority, votersOf } from '../../health/state/quorum.ts';
import { argumentOf } from '../leases/lease-commands.ts';
import {
  holderOf,
  hostName,
  type LeaseSubject,
  type LeaseWorld,
} from '../../health/state/lease-view.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';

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

/** Describes the effect of forcing the voters on a survivor's parked leases, which the new voters do not know. */
export function unparkWarnings(world: LeaseWorld, host: HostView): readonly string[] {
  return parkedOn(world, host).map(
    ({ title, services }) =>
      `end the parking of ${title} on ${host.name}, which may restart ${listed(services)}`,
  );
}

/** Throws CONFLICT if a drain of the host could never finish. */
export function assertNothingParked(world: LeaseWorld, host: HostView): void {
  const [parked] = parkedOn(world, host);
  if (parked === undefined) return;
  refuse(
    `${host.name} cannot be drained while ${parked.title} is parked on it`,
    `run \`trellis lease unpark ${argumentOf(parked)}\``,
  );
}

/** Throws CONFLICT if the quorum depends on the host's vote, and that vote cannot be handed over. */
export function assertVoteCanMove(world: LeaseWorld, host: HostView): void {
  const blocked = blockedVote(world, host);
  if (blocked?.losesQuorum !== true) return;
  const reason = `the quorum needs the vote of ${host.name}, and ${blocked.reason}`;
  throw new ClusterError('CONFLICT', { reason, todo: blocked.todo });
}

/** Returns a warning for the preview if the host would leave without handing over its vote. */
export function blockedVoteWarnings(world: LeaseWorld, host: HostView): readonly string[] {
  const blocked = blockedVote(world, host);
  if (blocked === null) return [];
  const effect = blocked.losesQuorum
    ? 'quorum will be lost'
    : `${host.name} will count as a failed voter`;
  return [`${effect}, because ${blocked.reason}: ${blocked.todo}`];
}

interface BlockedVote {
  readonly reason: string;
  readonly todo: string;
  readonly losesQuorum: boolean;
}

/** Finds a lease that another host has parked, if this host is one of the voters of a working quorum. */
function blockedVote(world: LeaseWorld, host: HostView): BlockedVote | null {
  if (!votersOf(world).includes(host.id) || lostMajority(world, null) !== null) return null;
  for (const subject of world.subjects) {
    const holder = holderOf(world, subject.name);
    if (holder?.state !== 'parked' || holder.host === host.id) continue;
    const [name, lease] = [hostName(world, holder.host), argumentOf(subject)];
    return {
      reason: `the voters cannot change while ${subject.title} is parked on ${name}`,
      todo:
        world.hosts.get(holder.host)?.liveness === 'alive'
          ? `run \`trellis lease unpark ${lease}\``
          : `bring ${name} back online, or if it is permanently down, run \`trellis lease force-active ${lease}\``,
      losesQuorum: lostMajority(withoutLeavingHosts(world), host.id) !== null,
    };
  }
  return null;
}

/** The hosts that are already leaving cannot hand over their votes either. */
function withoutLeavingHosts(world: LeaseWorld): LeaseWorld {
  const staying = [...world.hosts].filter(
    ([, { node }]) => world.node.fact(hostTopic, node)?.value.isLeaving !== true,
  );
  return { ...world, hosts: new Map(staying) };
}
