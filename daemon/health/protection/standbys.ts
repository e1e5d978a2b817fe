/** The rules that read what the hosts report: whether a quorum remains, and whether a standby is ready now. */
import { instanceReason } from '../../../crdt/facts/instance-reason.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { listed } from '../../../crdt/listed.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isOnline } from '../../../crdt/model.ts';
import { instancesOf } from '../state/host-rows.ts';
import { reportsOn } from '../state/replicas.ts';
import { quorumOf } from '../state/quorum.ts';
import type { CandidateRow } from '../../answers/lease.ts';
import { candidateRows, isFrozen } from '../state/lease-rows.ts';
import { holderOf, hostName, type LeaseSubject, type LeaseWorld } from '../state/lease-view.ts';
import {
  formatRefusals,
  refusalAdvice,
  unfreezeAdvice,
  yieldedHosts,
} from '../services/lease-waits.ts';
import { noOtherHost } from './configuration.ts';
import type { Found } from './scope.ts';
import type { ReplicaHosts } from '../../../crdt/replica-hosts.ts';

/**
 * Returns the names of the hosts whose daemon is down. Their guards may still vote, but refuse any standby that became
 * a candidate after the daemon stopped.
 */
export function hostsWithoutDaemon({ node }: LeaseWorld): ReadonlySet<string> {
  return new Set(node.hosts().flatMap(({ name, liveness }) => (liveness === 'dead' ? name : [])));
}

export function quorumReason(world: LeaseWorld): Found | null {
  const { survives, voters } = quorumOf(world);
  const dead = hostsWithoutDaemon(world);
  const outdated = voters.filter((one) => one.isReachable && !one.isSilent && dead.has(one.host));
  if (survives - outdated.length >= 1) return null;
  const code = 'no-quorum';
  const text = 'cannot fail over because the loss of a voter would leave no quorum';
  const forgetful = world.facts.flatMap(({ host, fact }) => (fact.hasForgotten ? host.name : []));
  const absent = voters.flatMap(({ host, isReachable }) =>
    isReachable && !forgetful.includes(host) && !dead.has(host) ? [] : host,
  );
  if (absent.length > 0) {
    const remedy = `bring ${listed(absent)} back online; \`trellis env show\` lists the voters`;
    return { code, kind: 'known', text, remedy };
  }
  const willing = world.facts.filter(
    ({ host, fact }) =>
      host.liveness === 'alive' && host.meta['voter'] !== 'never' && fact.leasePort > 0,
  );
  // A voter that has just restarted is silent for some seconds, and a new host becomes a voter without help.
  if ((world.view.voters?.length ?? willing.length) >= 3 || voters.length >= 3)
    return { ...preparing('cannot fail over until three voters take part'), code };
  const remedy =
    world.view.voters === null
      ? 'add a third host with `trellis invite`, or one that only votes with `trellis invite --witness`'
      : 'choose three voters with `trellis env set voters`';
  return { code, text, remedy };
}

export function preparing(text: string): Found {
  const remedy = 'no action is needed';
  return { code: 'no-standby', kind: 'preparing', text, remedy };
}

/** The remedies for the conditions of a standby that have their own finding, or that an operator chose. */
const knownReasons: Readonly<Record<string, ((host: string) => string) | undefined>> = {
  dead: (host) => `bring ${host} back online`,
  'engine-down': (host) => `start the container engine on ${host}`,
  'guard-down': (host) => `run \`trellis doctor --host ${host}\``,
  'gate-fault': (host) => `run \`trellis doctor --host ${host}\``,
  drained: (host) => `run \`trellis host undrain ${host}\``,
  'host-frozen': (host) => `run \`trellis host set ${host} --frozen off\``,
  'disk-full': (host) => `free up disk space on ${host}`,
  'not-in-sync': () => '`trellis storage ls` shows the state of each replica',
};

export interface Standbys {
  readonly ready: readonly string[];
  readonly reason: Found | null;
}

/** `able` are the names of the hosts that the configuration allows to take the lease. */
export function standbysOf(
  world: LeaseWorld,
  subject: LeaseSubject,
  able: ReadonlySet<string>,
): Standbys {
  const rows = candidateRows(world, subject)
    .filter((row) => !row.isHolder && able.has(row.host))
    .map((row) => (row.mayTake ? withMissingContainers(world, subject, row) : row));
  const reason = reasonOf(world, subject, rows);
  const ready = reason === null ? rows.flatMap(({ host, mayTake }) => (mayTake ? host : [])) : [];
  return { ready, reason };
}

/** If no host can create one of the containers, a standby takes the lease without it, which protects only the others. */
function withMissingContainers(
  { node }: LeaseWorld,
  { services }: LeaseSubject,
  row: CandidateRow,
): CandidateRow {
  const host = node.hosts().find((one) => one.name === row.host && isOnline(one));
  const missing = host && uncreated(instancesOf(node, host).instances);
  const fact = missing?.find(({ service }) => services.includes(service));
  if (fact === undefined) return row;
  const text = `${fact.service} cannot start: ${instanceReason(fact)?.text ?? 'no reason is known'}`;
  return { ...row, mayTake: false, reasons: [{ code: 'unfit', text }] };
}

const uncreated = memoized((instances: readonly InstanceFact[]) =>
  instances.filter(({ state, containerId }) => state === 'failed' && containerId === ''),
);

function reasonOf(
  world: LeaseWorld,
  subject: LeaseSubject,
  all: readonly CandidateRow[],
): Found | null {
  const holder = holderOf(world, subject.name);
  const host = holder === null ? undefined : hostName(world, holder.host);
  if (holder?.state === 'parked')
    return {
      code: 'parked',
      kind: 'suspended',
      text: `cannot fail over from ${host} (it is parked there until you unpark it)`,
      remedy: `run \`trellis lease unpark --host ${host}\``,
    };
  if (isFrozen(world, subject)) {
    const text = 'cannot fail over because its failover is frozen';
    return { code: 'frozen', kind: 'known', text, remedy: unfreezeAdvice(world, subject) };
  }
  if (holder?.state === 'stopping') return preparing(`is moving away from ${host}`);
  if (host === undefined)
    return all.some((row) => row.mayTake || isPreparing(row))
      ? preparing('is waiting for a host to start it')
      : {
          code: 'no-standby',
          kind: 'known',
          text: 'cannot start on any host',
          remedy: 'see `trellis findings`',
        };
  if (all.some(({ mayTake }) => mayTake)) return null;
  // The other rows are of hosts that lack data which is not replicated, such as that of an image's volume.
  const rows = all.filter(
    ({ place, reasons }) => place !== null || reasons.some(({ code }) => code !== 'unfit'),
  );
  if (rows.length > 0) return refusal(world, subject, rows, host);
  const { lacks } = replicaHostsOf(world, subject.storage) ?? {};
  if (lacks === 'room') return noRoom('has no standby');
  return lacks === 'turn' || all.some((row) => lacksReplica(world, subject, row.host))
    ? preparing('is waiting for its first copy')
    : noOtherHost(host, formatRefusals(all));
}

export function replicaHostsOf(
  { node, view }: LeaseWorld,
  storage: string | null,
): ReplicaHosts | undefined {
  return node.committedPlan()?.inputs.replicaHosts?.[view.storage.get(storage ?? '')?.id ?? ''];
}

export function noRoom(effect: string): Found {
  return {
    code: 'no-room',
    kind: 'lost',
    text: `${effect} because no other host has the disk space for a copy`,
    remedy: 'free up disk space, or add a host with `trellis invite`',
  };
}

/** Until a standby has heard of the primary's first version, it does not report that its replica is missing. */
function lacksReplica({ node, view }: LeaseWorld, subject: LeaseSubject, name: string): boolean {
  const storage = view.storage.get(subject.storage ?? '');
  if (storage?.driver !== 'sync') return false;
  const { row } = reportsOn(node, storage).find(({ host }) => host.name === name) ?? {};
  return row === undefined || row.state === 'absent' || row.epoch === 0;
}

function isPreparing({ reasons }: CandidateRow): boolean {
  return reasons.every((reason) => reason.isPreparing === true);
}

function refusal(
  world: LeaseWorld,
  subject: LeaseSubject,
  rows: readonly CandidateRow[],
  holder: string,
): Found {
  const coming = rows.filter(isPreparing);
  if (coming.length > 0) return preparing(`is preparing its standby (${formatRefusals(coming)})`);
  const remedies = rows.map(({ host, reasons }) =>
    reasons.map(({ code }) => knownReasons[code]?.(host)),
  );
  const isKnown = remedies.flat().every((remedy) => remedy !== undefined);
  const yielded = yieldedHosts(world);
  const inspect = `check \`trellis ps ${subject.services[0] ?? subject.storage} --verbose\``;
  return {
    code: 'no-standby',
    kind: rows.some(({ host }) => yielded.has(host)) ? 'suspended' : isKnown ? 'known' : 'lost',
    text: `cannot fail over from ${holder} (${formatRefusals(rows)})`,
    remedy: refusalAdvice(world, rows) ?? (isKnown ? remedies[0]![0]! : inspect),
  };
}
