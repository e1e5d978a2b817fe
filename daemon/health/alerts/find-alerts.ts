/**
 * Finds the current alert conditions in a snapshot of the cluster: problems with leases, voters, services, storage and
 * hosts.
 *
 * Each host evaluates its own view. Alerts never move or stop anything. For example, if a daemon is down while its
 * guard process still holds a lease, the workload keeps running and only an alert is raised.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import { objectRefs, problemOf, type Symptom, type Problem } from '../../base/problem.ts';
import { startGuardAdvice } from '../../member/problems/log-location.ts';
import { movesPerHourMax, movesWithinHour } from '../../exclusive/moves.ts';
import type { LeaseStatus } from '../../lease/guard-api.ts';
import { majorityOf } from '../../lease/model.ts';
import { runsWithoutLease, holdersOf, isHeld, isHolderCurrent } from '../../plan/leases/holders.ts';
import type { Holder } from '../../plan/leases/leases.ts';
import { alertOf, type Alert } from './alert.ts';
import type { AlertHost, AlertSnapshot, AlertWork } from './snapshot.ts';
import { olderUnfitCode } from '../../../crdt/older-reasons.ts';
import { kindOfProblem } from '../../base/problem-codes/table.ts';

/** A daemon counts as down when no message has arrived from it for this long. */
const daemonDownMs = 5_000;
/** Returns the alert conditions in the snapshot, sorted by ID. */
export function findAlerts(seen: AlertSnapshot): readonly Alert[] {
  const holders = holdersOf(seen.hosts.map((host) => ({ host: host.host, fact: host })));
  const ofLeases = (seen.status?.leases ?? []).flatMap((lease) => [...leaseAlerts(seen, lease)]);
  return [
    ...quorumAlerts(seen),
    ...voterAlerts(seen),
    ...ofLeases,
    ...slowRollouts(seen),
    ...seen.hosts.flatMap((host) => [...hostAlerts(seen, host)]),
    ...faultAlerts(seen),
    ...seen.work.flatMap((work) => zombieAlerts(seen, work, holders)),
    ...seen.checked.map((one) => (kindOfProblem(one.code).isLocal ? onThisHost(seen, one) : one)),
    ...versionAlerts(seen),
    ...releaseAlerts(seen),
    ...returnAlerts(seen),
    ...seen.access,
  ]
    .map(alertOf)
    .toSorted((a, b) => (a.id < b.id ? -1 : 1));
}

/** Adds this host's name to one of its problems, so that it differs from the same problem on another host. */
function onThisHost(seen: AlertSnapshot, problem: Problem): Problem {
  return onHost(nameOf(seen, seen.self), problem);
}

export function onHost(name: string, { subject, text, ...more }: Problem): Problem {
  const isNamed = more.objects[0]?.kind === 'site' || text.startsWith(`${name} `);
  const named = isNamed ? text : `${name}: ${text}`;
  return { ...more, subject: `${subject} on ${name}`, text: named };
}

function quorumAlerts({ status, env }: AlertSnapshot): Problem[] {
  if (status === null || status.chosen === null || status.hasQuorum) return [];
  const silent = status.voters.filter((voter) => !voter.isReachable || voter.isSilent).length;
  return [
    problemOf('no-quorum', {
      subject: env,
      text: `no quorum in ${env}: ${silent} of ${status.voters.length} voting hosts are unreachable, so services cannot fail over`,
      todo: 'bring the hosts back online; if they are permanently lost, see `trellis help env force-voters`',
    }),
  ];
}

/**
 * Raises an alert if this host is a lease voter and has lost the stored record of its votes. If the other voters still
 * form a majority, they repair this automatically.
 */
function voterAlerts(seen: AlertSnapshot): Problem[] {
  const { status, self } = seen;
  const voters = status?.chosen?.config.voters ?? [];
  if (status?.hasForgotten !== true || !voters.includes(self)) return [];
  const name = nameOf(seen, self);
  const isSeenTo = voters.length - 1 >= majorityOf(voters.length);
  return [
    problemOf('voter-forgot', {
      subject: name,
      text: `${name} has stopped voting because its lease log lost data`,
      todo: isSeenTo
        ? `check the disk of ${name}; the other voters should remove ${name} as a voter and add it again automatically; if they do not, run \`trellis env set voters\` without ${name}, then again with it`
        : 'check its disk, then reset the voters to those that are available; see `trellis help env force-voters`',
    }),
  ];
}

function* leaseAlerts(seen: AlertSnapshot, lease: LeaseStatus): Generator<Problem> {
  if (runsWithoutLease(lease)) {
    const name = nameOf(seen, seen.self);
    yield problemOf('unsafe-keep', {
      subject: `${lease.title} on ${name}`,
      text: `${lease.title} is still running on ${name} without its lease because onLoss is keep; it may be running on two hosts`,
      todo: 'bring the voters back online, or stop the service manually',
    });
  }
  const moves = movesWithinHour(lease.history, seen.wallMs);
  // Do not warn about frequent moves of the lease that selects the planning host: it moves at every daemon restart
  // during an upgrade, and no service depends on it.
  if (moves > movesPerHourMax && !lease.name.startsWith('planner/'))
    yield problemOf('flapping', {
      subject: lease.title,
      text: `${lease.title} moved between hosts ${moves} times in the last hour`,
      todo: 'run `trellis lease show` to find the cause, and `trellis lease freeze` to stop the moves',
      observers: lease.candidates,
    });
  if (!isHeld(lease) && lease.name.includes('/') && lease.gate !== 'none')
    yield* failedAlerts(seen, lease);
}

/**
 * Raises an alert when no host holds a lease and every live host that is eligible for it reports that it cannot acquire
 * it.
 */
function failedAlerts(seen: AlertSnapshot, lease: LeaseStatus): Problem[] {
  if (hasHolder(seen, lease) || isStopped(seen, lease)) return [];
  // Without a quorum no host can acquire the lease, and the no-quorum alert already covers that.
  if (seen.status?.hasQuorum === false) return [];
  if (seen.hosts.some((host) => isAlive(host) && host.held.some(({ name }) => name === lease.name)))
    return [];
  // If no host is eligible for the lease, for example because no replica is in sync, each host raises the alert with
  // its own reason.
  const able = lease.candidates.length === 0 ? [seen.self] : lease.candidates;
  const live = seen.hosts.filter((host) => isAlive(host) && able.includes(host.host));
  const whys = live.flatMap((host) => {
    const own =
      host.isSelf && !lease.mayAcquire ? { why: lease.why, code: lease.whyCode } : undefined;
    const unfit = host.unfit.find(({ name }) => name === lease.name) ?? own;
    // A host that is creating containers or pulling images has not failed. The services have their own deadline.
    if (unfit === undefined || (unfit.code ?? olderUnfitCode(unfit.why)) === 'preparing') return [];
    return `${host.name}: ${unfit.why}`;
  });
  if (live.length === 0 || whys.length < live.length) return [];
  // The alerts about secrets name the cause and the next step.
  const waiting = seen.work.flatMap((one) =>
    one.lease === lease.name ? (one.waitsForSecretsOn ?? []) : [],
  );
  if (live.every(({ host }) => waiting.includes(host))) return [];
  return [
    problemOf('all-failed', {
      subject: lease.title,
      text: `no host can acquire ${lease.title} (${whys.join('; ')})`,
      todo: `check \`trellis lease show ${lease.title}\``,
      observers: able,
    }),
  ];
}

/**
 * Whether an operator has stopped every service under the lease, so that it needs no holder. Storage leases always need
 * one.
 */
function isStopped({ work }: AlertSnapshot, { name }: LeaseStatus): boolean {
  const own = work.filter(({ lease }) => lease === name);
  const isOfService = name.startsWith('service/') && own.length > 0;
  return isOfService && own.every(({ isEnabled }) => isEnabled === false);
}

/** Whether the lease has a holder, according to this host's guard process. */
function hasHolder({ status, self, hosts }: AlertSnapshot, { holder }: LeaseStatus): boolean {
  const isDead = (id: HostId): boolean =>
    hosts.find(({ host }) => host === id)?.liveness === 'dead';
  return holder !== null && isHolderCurrent(holder, { status, self, isDead });
}

function* hostAlerts(seen: AlertSnapshot, host: AlertHost): Generator<Problem> {
  // Only the affected host raises this alert.
  if (host.gateFault !== null && host.isSelf)
    yield problemOf('gate-fault', {
      subject: host.name,
      text: `exclusive services cannot be fenced on ${host.name}: ${host.gateFault}`,
      todo: `run \`trellis doctor --host ${host.name}\``,
    });
  // A daemon that has just started may not have connected to the other hosts yet.
  const isQuiet = !isResponding({ ...host, lastSeenMs: host.lastSeenMs ?? seen.upMs });
  const held = host.isSelf || host.liveness === 'left' || !isQuiet ? [] : heldBy(seen, host.host);
  if (held.length === 0) return;
  const moving = held.filter(({ name }) => movesWithoutDaemon(seen, name));
  const outlook =
    moving.length === 0 ? 'no service will move' : `${titlesOf(moving)} will move soon`;
  yield problemOf('daemon-down', {
    subject: host.name,
    text: `the daemon on ${host.name} is not responding, but the host still holds ${titlesOf(held)}; ${outlook}`,
    todo: `start the daemon on ${host.name} (with systemd: \`systemctl start trellis\`)`,
    observers: [
      ...(seen.status?.chosen?.config.voters ?? []),
      ...held.flatMap(({ candidates }) => candidates),
    ],
  });
}

type Reached = Pick<AlertHost, 'name' | 'isSelf' | 'isConnected' | 'lastSeenMs'>;

/** Whether the host's daemon is connected or has responded recently. */
function isResponding({ isSelf, isConnected, lastSeenMs }: Omit<Reached, 'name'>): boolean {
  return isSelf || isConnected || (lastSeenMs !== null && lastSeenMs < daemonDownMs);
}

/** Returns the IDs of daemon-down alerts that can be cleared immediately, because the daemon is responding again. */
export function resolvedAlertIds({
  hosts,
}: {
  readonly hosts: readonly Reached[];
}): ReadonlySet<string> {
  return new Set(hosts.filter(isResponding).map(({ name }) => `daemon-down:${name}`));
}

/**
 * Whether the lease moves to another host when the daemon on its current host is down. The lease that selects the
 * planning host always moves, because planning runs in the daemon.
 */
function movesWithoutDaemon({ work }: AlertSnapshot, name: string): boolean {
  if (name.startsWith('planner/')) return true;
  return work.some(({ lease, movesWithoutDaemon: moves }) => lease === name && moves);
}

/**
 * Returns the active leases of a host, as reported by the guard process. Parked leases (held without renewal across a
 * restart) are left out, because the host's daemon was stopped on purpose.
 */
function heldBy({ status }: AlertSnapshot, host: HostId): LeaseStatus[] {
  return (status?.leases ?? []).filter(
    ({ holder }) =>
      holder !== null &&
      holder.owner.host === host &&
      holder.state === 'active' &&
      holder.remainMs > 0,
  );
}

function titlesOf(leases: readonly LeaseStatus[]): string {
  return leases.map(({ title }) => title).join(', ');
}

/** Raises an alert for each host that runs an exclusive service while another host holds its lease. */
function zombieAlerts(
  seen: AlertSnapshot,
  work: AlertWork,
  holders: ReadonlyMap<string, Holder>,
): Problem[] {
  const holder = holders.get(work.lease);
  if (holder === undefined) return [];
  return work.runsOn
    .filter((host) => host !== holder.host)
    .map((host) => nameOf(seen, host))
    .map((name) =>
      problemOf('zombie', {
        subject: `${work.service} on ${name}`,
        text: `${work.service} is running on ${name}, but ${nameOf(seen, holder.host)} holds its lease`,
        todo: `stop it on ${name}, then run \`trellis doctor --host ${name}\``,
      }),
    );
}

function slowRollouts({ problems = [] }: AlertSnapshot): Problem[] {
  return problems.flatMap(({ service, awaits, text }) =>
    awaits === undefined
      ? []
      : problemOf('slow-change', {
          subject: awaits,
          objects: objectRefs('service', [service]),
          text,
          todo: `check \`trellis service rollout\`, or roll back with \`trellis service rollback ${service}\``,
        }),
  );
}

function versionAlerts({ status, version, hosts }: AlertSnapshot): Problem[] {
  if (status === null || status.version === version) return [];
  const name = hosts.find(({ isSelf }) => isSelf)?.name ?? 'this host';
  return [
    problemOf('stale-guard-version', {
      subject: name,
      text: `the guard process on ${name} is version ${status.version}, but the daemon is version ${version}`,
      todo: 'the guard is upgraded the next time it restarts',
    }),
  ];
}

function releaseAlerts({ env, needs, isBehind, hosts }: AlertSnapshot): Problem[] {
  return hosts
    .filter(
      (host) => (isAlive(host) && (host.level ?? firstLevel) < needs) || (host.isSelf && isBehind),
    )
    .map(({ name }) =>
      problemOf('old-release', {
        subject: name,
        text: `${name} runs an older release than environment ${env} requires: it cannot change the configuration or run services that use newer features`,
        todo: `upgrade Trellis on ${name}`,
      }),
    );
}

const noGuard: Symptom = {
  subject: 'guard',
  text: 'the guard process is not responding, so exclusive services cannot run on this host',
  todo: startGuardAdvice,
};

function faultAlerts(seen: AlertSnapshot): Problem[] {
  const isGuardMissed = seen.status === null && seen.work.length > 0;
  return [...(seen.faults ?? []), ...(isGuardMissed ? [noGuard] : [])].map((fault) =>
    onThisHost(seen, problemOf('host-fault', fault)),
  );
}

function returnAlerts({ returned }: AlertSnapshot): Problem[] {
  return returned.map((name) =>
    problemOf('removed-host', {
      subject: name,
      text: `${name} was removed from the cluster but is still online; it is being told to stop its services`,
      todo: `shut down ${name}, or run \`trellis leave\` on it and invite it again`,
    }),
  );
}

function isAlive({ liveness, isSelf }: AlertHost): boolean {
  return isSelf || liveness === 'alive' || liveness === 'suspect';
}

function nameOf({ hosts }: AlertSnapshot, host: HostId): string {
  return hosts.find((one) => one.host === host)?.name ?? host.slice(0, 12);
}
