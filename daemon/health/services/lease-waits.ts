/** Explains why an exclusive service has no host: what its lease is waiting for. */
import { withMore } from '../../../crdt/listed.ts';
import { quorumAdvice, quorumOf, votersOf } from '../state/quorum.ts';
import { exclusiveServices } from '../state/host-rows.ts';
import type { CandidateRow } from '../../answers/lease.ts';
import { candidateRows, isFrozen } from '../state/lease-rows.ts';
import { holderOf, hostName, type LeaseSubject, type LeaseWorld } from '../state/lease-view.ts';
import type { Evaluation } from './conditions.ts';
import type { InstanceRow } from '../../answers/service.ts';
import { explained, type ServiceStatus } from './service-status.ts';
import { yieldNote } from '../state/yielded-hosts.ts';

/** The conditions that follow from the absence of an instance, and not from the report of one. */
const inferredConditions: ReadonlySet<string> = new Set(['starting', 'unknown', 'down']);
/** The maximum number of hosts named in the explanation, most preferred successor first. */
const hostsNamedMax = 5;

/** `instances` are those on reachable hosts, including standbys. */
export function withLeaseWaits(
  statuses: readonly ServiceStatus[],
  world: LeaseWorld,
  instances: readonly InstanceRow[],
): readonly ServiceStatus[] {
  const { mode, hasQuorum, needed } = quorumOf(world);
  // Hosts are declared dead some seconds before the guard reports the lost quorum.
  const dead = votersOf(world).filter((id) => world.hosts.get(id)?.liveness === 'dead');
  const lacksQuorum =
    mode !== 'none' && (!hasQuorum || (mode === 'majority' && dead.length >= needed));
  const held = exclusiveServices(world.node);
  return statuses.map((status) => {
    const { name, condition } = status.row;
    const own = inferredConditions.has(condition) ? held.get(name) : undefined;
    const subject = own && world.subjects.find((one) => one.name === own.lease);
    if (own === undefined || subject === undefined) return status;
    const isUnheld = own.holder === null || holderOf(world, own.lease) === null;
    // The other hosts may be down, or may be running the service without this host.
    if (isUnheld && lacksQuorum)
      return explained(status, {
        state: 'unknown',
        code: 'quorum',
        host: null,
        cause: `cannot determine whether ${name} is running: no quorum`,
        todo: quorumAdvice(world) ?? 'bring the offline hosts back online, or check the network',
      });
    // A takeover needs a quorum too.
    const voters = lacksQuorum && status.judged.code === 'copy' ? quorumAdvice(world) : null;
    if (voters) return explained(status, { todo: voters });
    const isExplained =
      status.judged.code === 'copy' || (condition !== 'starting' && status.judged.code !== 'host');
    const wait = isExplained ? null : leaseWait(status, subject, world, instances);
    return wait === null ? status : explained(status, wait);
  });
}

function leaseWait(
  { row, judged }: ServiceStatus,
  subject: LeaseSubject,
  world: LeaseWorld,
  instances: readonly InstanceRow[],
): Partial<Evaluation> | null {
  const lease = subject.storage ?? row.name;
  const holder = holderOf(world, subject.name);
  const details = { lease: subject.title };
  if (holder?.state === 'stopping') {
    const cause = `${row.name} is moving away from ${hostName(world, holder.host)}`;
    return { code: 'lease', details, cause };
  }
  if (holder !== null) {
    const host = hostName(world, holder.host);
    const { liveness = 'left' } = world.hosts.get(holder.host) ?? {};
    if (holder.state !== 'parked' || (liveness !== 'dead' && liveness !== 'left')) return null;
    const force = `start it on another host with \`trellis lease force-active ${lease} --host HOST\``;
    return {
      state: 'down',
      code: 'host',
      details: { host },
      awaits: host,
      cause: `${row.name} is parked on ${host}, which is unreachable, so no other host takes over`,
      todo:
        liveness === 'left'
          ? force
          : `bring ${host} back online, or make sure that it is off and ${force}`,
    };
  }
  // Without the lease facts, only the node knows that a live host holds the lease.
  const known = world.node.leaseHolders().get(subject.name);
  if (world.facts.length === 0 && known !== undefined && judged.awaits === undefined) return null;
  if (isFrozen(world, subject)) {
    const cause = `${row.name} has no host, because its failover is frozen`;
    return {
      state: 'down',
      code: 'lease',
      details,
      cause,
      todo: unfreezeAdvice(world, subject),
      isLasting: true,
    };
  }
  const pull = instances.find(({ service, state }) => service === row.name && state === 'pulling');
  if (pull !== undefined) {
    const { cause, host, image } = pull;
    return { state: 'starting', code: 'image', details: { host, image }, cause };
  }
  if (judged.code === 'dependency') return null;
  const others = candidateRows(world, subject).filter(({ host }) => host !== judged.awaits);
  const why = formatRefusals(others);
  const todo = refusalAdvice(world, others);
  if (judged.awaits !== undefined)
    return why === '' ? null : { cause: `${row.cause}; ${why}`, todo: todo ?? judged.todo };
  const cause = `${row.name} is waiting for a host to start it${why === '' ? '' : ` (${why})`}`;
  return { code: 'lease', details, cause, todo };
}

export function unfreezeAdvice({ view }: LeaseWorld, { storage, services }: LeaseSubject): string {
  return view.isFrozen
    ? 'run `trellis env set frozen off`'
    : `run \`trellis lease unfreeze ${storage ?? services[0]}\``;
}

/**
 * Lists why each host cannot take over, such as 'h1: the host is frozen; h3: it is drained'. The replication lag is
 * left out, because it changes constantly and the message must stay stable.
 */
export function formatRefusals(rows: readonly CandidateRow[]): string {
  const refusals = rows.flatMap(({ host, reasons }) => {
    const texts = reasons.map(({ text, summary }) => summary ?? text);
    return texts.length === 0 ? [] : `${host}: ${texts.join(', ')}`;
  });
  return withMore(refusals, hostsNamedMax).join('; ');
}

/** Returns what lets one of these hosts take over, if an operator has held it back or it needs a repair. */
export function refusalAdvice(world: LeaseWorld, rows: readonly CandidateRow[]): string | null {
  const yielded = yieldedHosts(world);
  for (const { host, reasons } of rows) {
    if (yielded.has(host)) return `run \`trellis lease yield --undo --host ${host}\``;
    for (const { code } of reasons) {
      if (code === 'drained') return `run \`trellis host undrain ${host}\``;
      if (code === 'host-frozen') return `run \`trellis host set ${host} --frozen off\``;
    }
  }
  return rows.flatMap(({ reasons }) => reasons).find(({ remedy }) => remedy)?.remedy ?? null;
}

export function yieldedHosts({ node }: LeaseWorld): ReadonlySet<string> {
  return new Set(node.hosts().flatMap((host) => (yieldNote(node, host) === null ? [] : host.name)));
}
