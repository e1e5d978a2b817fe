/**
 * Gives each service one state and a chain of causes. The state comes from the symptom alone: a service without a ready
 * instance is down, whether or not a cause is known. Every view of services derives from `serviceStates`.
 */
import type { Reason } from '../../../crdt/reason.ts';
import {
  alertsOfAll,
  leaseAlertKind,
  serviceAlertKind,
  type RaisedAlert,
} from '../alerts/alert.ts';
import { instanceRows } from '../state/host-rows.ts';
import { guardedServices, type LeaseWorld } from '../state/lease-view.ts';
import type { RowCache } from '../state/row-cache.ts';
import { isServiceHealthy } from '../../answers/health-classes.ts';
import { withLeaseWaits } from './lease-waits.ts';
import type { CauseCode, InstanceRow, ServiceRow } from '../../answers/service.ts';
import { serviceStatuses } from './service-rows.ts';
import { explained, isPausedOnPurpose, stateOf, type ServiceStatus } from './service-status.ts';

/** `instances` are those on reachable hosts. With a cache (`memory`), the reported uptimes may be stale. */
export function serviceStates(
  world: LeaseWorld,
  instances: readonly InstanceRow[] = instanceRows(world.node, { guarded: guardedServices(world) }),
  memory?: RowCache,
): readonly ServiceStatus[] {
  const statuses = withLeaseWaits(serviceStatuses(world.node, instances, memory), world, instances);
  const byName = new Map(statuses.map((one) => [one.row.name, one]));
  const alerts = alertsOfAll(world.node).map(({ alert }) => alert);
  const raised = new Map(alerts.map((one) => [one.id, one]));
  const outside = new Map(alerts.map((one) => [one.unreachable, one]));
  return statuses.map((own) => {
    const { name } = own.row;
    const status = withOutsideCheck(own, outside.get(name));
    if (isServiceHealthy(status.row)) return status;
    const alert =
      raised.get(`${serviceAlertKind}:${name}`) ??
      raised.get(`${leaseAlertKind}:${status.judged.details?.['lease']}`);
    return withCauses(status, awaitedBy(status, byName), alert);
  });
}

export function displayedServiceRows(world: LeaseWorld): readonly ServiceRow[] {
  return serviceStates(world).map(({ row }) => row);
}

/** Instances that look healthy on their hosts are not ready if requests from outside fail. */
function withOutsideCheck(status: ServiceStatus, alert: RaisedAlert | undefined): ServiceStatus {
  const { row } = status;
  if (alert === undefined || !row.enabled || row.healthy === 0) return status;
  return explained(
    { ...status, row: { ...row, healthy: 0 } },
    { state: 'down', code: 'site', cause: alert.text, todo: alert.todo, reportedBy: alert.id },
  );
}

/** Returns the service that this one waits for, the one that that waits for, and so on. */
function awaitedBy(
  status: ServiceStatus,
  byName: ReadonlyMap<string, ServiceStatus>,
): readonly ServiceStatus[] {
  const chain = new Set([status]);
  for (const { judged } of chain) {
    const next = judged.code === 'dependency' && byName.get(judged.details?.['service'] ?? '');
    if (next) chain.add(next);
  }
  return [...chain].slice(1);
}

/** A service stops counting as starting once its alert or that of its lease is raised, or a service that it waits for has failed. */
function withCauses(
  status: ServiceStatus,
  awaited: readonly ServiceStatus[],
  alert: RaisedAlert | undefined,
): ServiceStatus {
  const root = awaited.at(-1);
  const waiting = root && { waitsFor: root.row.name };
  let row: ServiceRow = { ...status.row, causes: [status, ...awaited].map(reasonOf) };
  const isBlocked = root !== undefined && root.judged.isLasting !== false;
  if (row.condition === 'starting' && (isBlocked || alert !== undefined)) {
    const condition =
      row.healthy === 0 ? 'down' : row.healthy < row.desired ? 'degraded' : 'outdated';
    const failure = root === undefined && alert?.isRetried === true ? alert : undefined;
    const cause = failure?.text ?? reasonOf(status).text;
    const todo =
      failure?.todo ?? (root ?? status).row.todo ?? nextStep({ ...status, row, ...waiting });
    row = { ...row, condition, cause, todo };
  }
  const state = isPausedOnPurpose(status) && row.healthy > 0 ? 'updating' : stateOf(row);
  return { ...status, row: { ...row, state }, ...waiting };
}

function reasonOf({ row, judged }: ServiceStatus): Reason<CauseCode> {
  if (!row.enabled) return { code: 'stop', text: `${row.name} is ${row.condition}` };
  if (row.condition === 'running') return { code: 'start', text: `${row.name} is still running` };
  const { code = 'unknown', cause, details, state, host } = judged;
  const text =
    cause ??
    (state === 'starting' && host !== null
      ? `${row.name} has not started on ${host} yet`
      : `${row.name} is not ready, and the cause is unknown`);
  return { code, text, ...(details && { details }) };
}

/** Shows an instance that its host calls starting or running with the problem of its service, if there is one. */
export function withServiceState(
  instances: readonly InstanceRow[],
  statuses: readonly ServiceStatus[],
): InstanceRow[] {
  const byName = new Map(statuses.map((one) => [one.row.name, one]));
  return instances.map((one) => {
    const status = byName.get(one.service);
    if (status === undefined || status.row.causes === undefined) return one;
    const { row, judged } = status;
    const isStuck = judged.state === 'starting' && row.condition !== 'starting';
    const cause = formatCauses(row);
    if (judged.code === 'site' && one.condition === 'running')
      return { ...one, condition: 'unhealthy', cause };
    if (one.condition === 'standby' && row.state === 'down' && row.running === 0)
      return { ...one, cause: one.cause ?? cause };
    if (one.condition !== 'starting' || !(isStuck || judged.isLasting === true)) return one;
    if (one.state !== 'running') return { ...one, condition: 'down', cause };
    return one.isDue ? { ...one, condition: 'outdated', cause } : one;
  });
}

/** Describes the first and the last link of a service's chain of causes. */
export function formatCauses({ causes = [] }: ServiceRow): string {
  return [...new Set([causes.at(0)?.text, causes.at(-1)?.text])].join(': ');
}

/** Returns where to look if a wait does not end. */
export function nextStep({ row, judged, waitsFor = row.name }: ServiceStatus): string {
  const { code, details } = row.causes?.at(-1) ?? {};
  const host = details?.['host'] ?? judged.host;
  if (code === 'stop' && row.enabled) return `run \`trellis service start ${waitsFor}\``;
  if (code === 'rollout') return `check \`trellis service rollout ${waitsFor}\``;
  if (code === 'health' || code === 'start' || code === 'exit')
    return `check \`trellis logs ${waitsFor}\``;
  const doctor = host === null ? '' : ` and \`trellis doctor --host ${host}\``;
  return `check \`trellis ps ${waitsFor} --verbose\`${doctor}`;
}
