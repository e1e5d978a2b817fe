/** Findings for failing services, leases without a holder, and storage whose primary data is missing. */
import type { ServiceRow } from '../../answers/service.ts';
import { leaseAlertKind, serviceAlertKind } from '../alerts/alert.ts';
import type { Situation } from '../situation.ts';
import type { Causes, UnhealthyService } from './causes.ts';
import { alertRefs, line, findingRanks, statement, type Draft } from './draft.ts';
import { objectRefs } from '../../base/problem.ts';
import { hostSpecificPaths } from '../../../crdt/compose/pinning.ts';
import { holderOf } from '../state/lease-view.ts';
import { formatReplicaAge, type LostPrimary } from '../state/storage-copies.ts';
import type { AlertRow } from '../../answers/overview.ts';
import { isAwaitingRestore } from '../../../crdt/restored-storage.ts';
import { hasWarning } from '../../answers/health-classes.ts';
import { formatCauses } from '../services/service-states.ts';

export function serviceFindings(seen: Situation, causes: Causes): Draft[] {
  const leases = new Map(causes.all('lease'));
  // Without a quorum no host can acquire a lease, and a separate finding reports that.
  const { mode, hasQuorum } = seen.quorum;
  const lost = new Set([...seen.lostOriginals.map(({ storage }) => storage), ...awaitedData(seen)]);
  for (const name of hasQuorum || mode === 'none' ? seen.unheldStorage : [])
    if (!leases.has(`storage ${name}`) && !lost.has(name)) leases.set(`storage ${name}`, []);
  return [
    ...causes.of('itself').map((service) => {
      const waiting = causes.of('service', service.name).map(({ name }) => name);
      return serviceFinding(seen, service, waiting);
    }),
    ...[...leases].map(([title, services]) => leaseFinding(seen, title, services)),
    ...seen.alerts.flatMap((alert) => blockedFinding(seen, alert, causes.of('alert', alert.id))),
  ];
}

/** Creates one finding for all services that cannot start or be updated because of the problem in an alert. */
function blockedFinding(
  seen: Situation,
  alert: AlertRow,
  services: readonly UnhealthyService[],
): Draft[] {
  if (services.length === 0) return [];
  const { id, subject, text, todo } = alert;
  const unreachable = services.find(({ judged }) => judged.code === 'site');
  const isDown = services.some(({ row }) => row.healthy === 0);
  return [
    {
      id,
      kind: 'alert',
      ...(isDown && { severity: 'alarm', rank: findingRanks.down }),
      subject: unreachable?.name ?? subject,
      objects: [
        ...(seen.alertObjects.get(id) ?? []),
        ...objectRefs('service', services),
        ...alertRefs([alert]),
      ],
      text: unreachable ? text : line(text, statement(services, 'is waiting', 'are waiting')),
      todo,
      alerts: [alert],
    },
  ];
}

/**
 * Creates findings for the service warnings that raise no alert: nothing listens on a published port, a job runs so
 * long that it misses scheduled runs, or the kernel limits a container.
 */
export function idleFindings(seen: Situation): Draft[] {
  return seen.services
    .filter(({ row }) => hasWarning(row))
    .map(({ row: { name, cause, todo }, judged }) => {
      const isLimited = judged.code === 'kernel';
      const own = seen.instances.filter((one) => one.service === name && one.state === 'running');
      return {
        id: `${isLimited ? 'kernel-limit' : isJob(seen, name) ? 'long-run' : 'idle-port'}:${name}`,
        kind: 'service',
        subject: name,
        objects: objectRefs('service', [name]),
        text: cause ?? '',
        todo: todo ?? '',
        // Use the start time of the oldest running instance as the time when the problem began.
        since: isLimited ? null : (own.flatMap(({ since }) => since ?? []).toSorted()[0] ?? null),
      };
    });
}

function isJob({ world }: Situation, name: string): boolean {
  return world.node.envView().services.get(name)?.run !== undefined;
}

/** Creates the finding for a failing service. `waiting` lists the services that depend on it. */
function serviceFinding(
  seen: Situation,
  service: UnhealthyService,
  waiting: readonly string[],
): Draft {
  const { name, row, alert } = service;
  const running = Math.min(row.running, service.lasting);
  const healthy = Math.min(row.healthy, running);
  const isDown = row.desired > 0 && healthy === 0;
  const downRank = service.exclusive === null ? findingRanks.down : findingRanks.undone;
  const rank = isDown
    ? downRank
    : healthy < row.desired
      ? findingRanks.short
      : findingRanks.warnings;
  const isTrying = service.judged.isTrying === true;
  const counts = countsOf({ running, healthy, desired: row.desired }, isTrying);
  const alerts = alert === null ? [] : [alert];
  return {
    id: `${serviceAlertKind}:${name}`,
    kind: 'service',
    severity: rank === findingRanks.warnings ? 'warn' : 'alarm',
    rank,
    subject: name,
    objects: [...objectRefs('service', [name, ...waiting]), ...alertRefs(alerts)],
    text: line(
      // A job is not meant to keep running, so instance counts say nothing about it.
      isJob(seen, name) ? null : counts,
      service.waitsFor === undefined ? row.cause : formatCauses(row),
      statement(waiting, 'is waiting for it', 'are waiting for it'),
    ),
    todo: row.todo ?? `run \`trellis service show ${name}\``,
    alerts,
  };
}

/** Formats the instance counts, or returns an empty string if all desired instances are healthy. */
function countsOf(
  { running, healthy, desired }: Pick<ServiceRow, 'running' | 'healthy' | 'desired'>,
  isTrying: boolean,
): string {
  // An instance in a crash loop runs briefly between crashes. Counting stable instances keeps the text from changing
  // each time.
  if (running !== desired) return `${running} of ${desired} ${isTrying ? 'stable' : 'running'}`;
  return healthy === running ? '' : `${healthy} of ${running} healthy`;
}

/**
 * Creates a single finding for all services that share a lease, since they start together. The finding is named after
 * the service that is failing.
 */
function leaseFinding(
  seen: Situation,
  title: string,
  services: readonly UnhealthyService[],
): Draft {
  const alert = seen.alerts.find(({ id }) => id === `${leaseAlertKind}:${title}`) ?? null;
  const [kind = '', name = title] = title.split(' ');
  const lead =
    services.find(({ judged }) => judged.state === 'failing') ??
    services.find(({ row, waitsFor }) => row.cause !== null && waitsFor === undefined);
  const alerts = [alert, ...services.map((one) => one.alert)].filter((one) => one !== null);
  return {
    id: kind === 'service' ? `${serviceAlertKind}:${name}` : `${leaseAlertKind}:${title}`,
    kind: 'lease',
    severity: alerts.length > 0 ? 'alarm' : 'warn',
    rank: findingRanks.undone,
    subject: lead?.name ?? name,
    objects: [
      ...objectRefs('service', services),
      ...(kind === 'storage' ? objectRefs('storage', [name]) : []),
      ...alertRefs(alerts),
    ],
    text: line('is down', lead?.row.cause ?? alert?.text ?? null),
    todo: lead?.row.todo ?? alert?.todo ?? `check \`trellis lease show ${name}\``,
    alerts,
  };
}

/** Findings for running services that are pinned to their host because they use its directories or devices. */
export function boundFindings({ protection, world }: Situation): Draft[] {
  const pinned = protection.flatMap(({ reasons }) =>
    reasons.filter(({ code }) => code === 'pinned'),
  );
  return [...Map.groupBy(pinned, ({ subject }) => subject)].flatMap(([subject, [reason]]) => {
    const lease = world.subjects.find(
      ({ storage, services }) => (storage ?? services[0]) === subject,
    );
    const services = (lease?.services ?? []).flatMap((name) => world.view.services.get(name) ?? []);
    if (lease === undefined || holderOf(world, lease.name) === null) return [];
    if (services.flatMap(hostSpecificPaths).length === 0) return [];
    const id = `bound:${lease.title}`;
    return {
      id,
      kind: 'service',
      subject,
      objects: objectRefs('service', lease.services),
      text: reason!.text,
      todo: `${reason!.remedy}; or accept the risk with \`trellis alert ack '${id}'\``,
    };
  });
}

/** Findings for replicated storage whose primary data is missing. Each finding lists the affected services. */
export function lostFindings(seen: Situation, causes: Causes): Draft[] {
  return seen.lostOriginals.map((lost) => {
    const { storage, path, host, copies } = lost;
    const services = causes.of('storage', storage);
    const about = [`no-copy:${storage}`, `host-fault:storage ${storage} on ${host.name}`];
    return {
      ...withoutData(seen, storage, services, about),
      id: `storage-lost:${storage}`,
      text: line(`its directory ${path} on ${host.name} is missing`, describeReplicas(lost)),
      todo: `${copies.length === 0 ? '' : `continue from the most recent replica: \`trellis lease switch ${storage}\`; or `}restore the directory; or start with empty storage: \`mkdir ${path}\` on ${host.name}`,
    };
  });
}

function awaitedData({ world }: Situation): readonly string[] {
  return [...world.view.storage.values()].filter(isAwaitingRestore).map(({ name }) => name);
}

/** Findings for the storage of a restored cluster that has not received its data yet. */
export function awaitedDataFindings(seen: Situation, causes: Causes): Draft[] {
  return awaitedData(seen).map((storage) => {
    const services = causes.of('storage', storage);
    const about = services.map(({ name }) => `${leaseAlertKind}:service ${name}`);
    // Storage that no service uses may be the unfinished copy of another one, and then has no backup of its own.
    const isUsed = [...seen.world.view.services.values()].some(
      ({ follows }) => follows === storage,
    );
    const restore = isUsed
      ? `\`trellis backup restore ${storage}\``
      : `\`trellis backup restore NAME --as ${storage}\` with a name from \`trellis backup ls\``;
    return {
      ...withoutData(seen, storage, services, about),
      id: `storage-awaited:${storage}`,
      text: line(
        'has no data yet, because its backup has not been restored',
        statement(services, 'is waiting', 'are waiting'),
      ),
      todo: `run ${restore}; or start with the files on a host, or with none: \`trellis storage init ${storage} --on HOST\``,
    };
  });
}

function describeReplicas({ copies }: LostPrimary): string {
  if (copies.length === 0) return 'no reachable host has a replica';
  return copies.map((copy) => `the replica on ${copy.name} ${formatReplicaAge(copy)}`).join(', ');
}

/** The common part of the findings for storage without data. `about` lists the IDs of further alerts that it explains. */
function withoutData(
  seen: Situation,
  storage: string,
  services: readonly UnhealthyService[],
  about: readonly string[],
): Omit<Draft, 'id' | 'text' | 'todo'> {
  const own = [`${leaseAlertKind}:storage ${storage}`, ...services.map(({ alert }) => alert?.id)];
  const alerts = seen.alerts.filter(({ id }) => own.includes(id) || about.includes(id));
  return {
    kind: 'storage',
    severity: 'alarm',
    rank: findingRanks.lost,
    subject: storage,
    objects: [
      ...objectRefs('storage', [storage]),
      ...objectRefs('service', services),
      ...alertRefs(alerts),
    ],
    alerts,
    isMore: true,
  };
}
