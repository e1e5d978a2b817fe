/** Findings for unreachable hosts and container engines. Each finding lists everything that the outage affects. */
import type { RoleRow } from '../../answers/host.ts';
import type { AlertRow } from '../../answers/overview.ts';
import { daemonDownAlertKind } from '../state/unreachable-since.ts';
import type { Situation } from '../situation.ts';
import type { Causes, UnhealthyService } from './causes.ts';
import { hostRemovalAdvice } from '../state/quorum.ts';
import {
  alertRefs,
  line,
  findingRanks,
  unknownStatusText,
  sinceOf,
  statement,
  type Draft,
} from './draft.ts';
import { leaseAlertKind } from '../alerts/alert.ts';
import { objectRefs, problemId } from '../../base/problem.ts';
import { withMore } from '../../../crdt/listed.ts';

/** Each project on an unreachable host can need a step of its own. */
const stepsMax = 3;

export function hostFindings(seen: Situation, causes: Causes): Draft[] {
  const alerts = new Map(seen.alerts.map((row) => [row.id, row]));
  const dead = seen.hosts.flatMap(({ name, state }) => (state === 'dead' ? [name] : []));
  // The daemon-down alert can be raised before the host is declared dead. Either one creates the finding, with the same
  // ID.
  const silent = seen.hosts.filter(
    ({ name, state }) => state === 'dead' || alerts.has(`${daemonDownAlertKind}:${name}`),
  );
  return [
    ...silent.map(({ name }) =>
      unreachableHostFinding(seen, { name, dead, alerts, services: causes.of('host', name) }),
    ),
    ...[...causes.all('engine')].map(([name, services]) => engineFinding(seen, name, services)),
  ];
}

interface UnreachableHost {
  readonly name: string;
  /** The names of all dead hosts, which may include this one. */
  readonly dead: readonly string[];
  readonly alerts: ReadonlyMap<string, AlertRow>;
  /** Services that are unhealthy only because this host is unreachable. */
  readonly services: readonly UnhealthyService[];
}

function unreachableHostFinding(seen: Situation, host: UnreachableHost): Draft {
  const { name, services } = host;
  const id = `${daemonDownAlertKind}:${name}`;
  const own = host.alerts.get(id);
  // A service has no alert if another host takes it over before the alert's delay has passed.
  const isReported = ({ alert, exclusive, name: service }: UnhealthyService): boolean =>
    alert !== null ||
    seen.bound.has(service) ||
    host.alerts.has(`${leaseAlertKind}:${exclusive?.lease ?? ''}`);
  const still = services.filter((one) => isReported(one) && one.row.state === 'down');
  const caused = seen.checked.filter(({ cause }) => cause?.kind === 'host' && cause.name === name);
  // Several services can share a lease.
  const leases = new Set(services.flatMap(({ exclusive }) => exclusive?.lease ?? []));
  const alerts = [
    ...(own === undefined ? [] : [own]),
    ...caused.flatMap((one) => host.alerts.get(problemId(one)) ?? []),
    ...services.flatMap(({ alert }) => alert ?? []),
    ...[...leases].flatMap((title) => host.alerts.get(`${leaseAlertKind}:${title}`) ?? []),
  ];
  const steps = stepsFor(name, still);
  const isManual = seen.world.view.failover === 'manual' && services.length > 0;
  const todo = isManual
    ? `failover is manual: bring the host back, or move its services with \`trellis host drain ${name}\``
    : (steps ??
      own?.todo ??
      `check its power and network${still.length > 0 ? '; its services recover when it is back' : ''}. If it is permanently lost: ${hostRemovalAdvice(seen.world, name)}`);
  const roles = seen.roles.filter(
    (role) => role.hosts.includes(name) && isShortByDeath(role, host.dead),
  );
  const isExclusive = still.some(({ exclusive }) => exclusive !== null);
  return {
    id,
    kind: 'host',
    severity: still.length > 0 ? 'alarm' : 'warn',
    rank: isExclusive
      ? findingRanks.undone
      : still.length > 0
        ? findingRanks.down
        : findingRanks.hosts,
    subject: name,
    objects: [
      ...objectRefs('host', [name]),
      ...objectRefs('service', services),
      ...objectRefs('role', roles),
      ...caused.flatMap(({ objects }) => objects),
      ...alertRefs(alerts),
    ],
    text: line(own?.text ?? 'is unreachable', ...describeImpact(seen, host, still, isReported)),
    todo: own === undefined ? withLikelyCause(seen, name, todo) : todo,
    since: seen.silentSince.get(name) ?? null,
    alerts: still.flatMap(({ alert }) => alert ?? []),
    isMore: true,
  };
}

/** If the guard of an unreachable host still responds, the host is on and has kept its address. */
function withLikelyCause({ world }: Situation, name: string, todo: string): string {
  const isOn = world.status?.voters.some(
    ({ host, isReachable }) => isReachable && world.names.get(host) === name,
  );
  return isOn === true
    ? `${name} is on, so start its daemon (with systemd: \`systemctl start trellis\`). Otherwise, ${todo}`
    : `${todo}. If ${name} has a new address: \`trellis host reconnect ${name} ADDRESS\``;
}

/** Returns the advice of the services that are down, which asks only once to bring the host back. */
function stepsFor(host: string, down: readonly UnhealthyService[]): string | null {
  const judged = down.flatMap(({ judged: one, exclusive }) =>
    (one.awaits === host || (one.code === 'copy' && one.awaits === undefined)) &&
    (down.length === 1 || exclusive !== null)
      ? one
      : [],
  );
  const [first = null, second] = new Set(judged.flatMap(({ todo }) => todo ?? []));
  if (second === undefined) return first;
  const steps = judged.flatMap(
    ({ awaits, ifLost, todo }) => (awaits === undefined ? todo : ifLost) ?? [],
  );
  const listed = withMore([...new Set(steps)], stepsMax).join('; ');
  return `bring ${host} back online; if that host is lost, ${listed}`;
}

function describeImpact(
  seen: Situation,
  { name, services, alerts }: UnreachableHost,
  still: readonly UnhealthyService[],
  isReported: (service: UnhealthyService) => boolean,
): readonly (string | null)[] {
  const moving = services.filter((one) => !isReported(one));
  const short = services.filter((one) => isReported(one) && !still.includes(one));
  const isUnknown = ({ row }: UnhealthyService): boolean => row.condition === 'unknown';
  const idle = still.filter((one) => !isUnknown(one));
  const unknown = still.filter(isUnknown).map((one) => one.name);
  // This alert means that only the daemon is down: the guard process still holds its leases, and the services keep
  // running.
  const isKept = alerts.has(`${daemonDownAlertKind}:${name}`);
  if (services.length === 0)
    return !isKept && isReplaced(seen, name) ? ['its services are running on other hosts'] : [];
  return [
    statement(idle, 'is down', 'are down'),
    unknown.length === 0 ? null : unknownStatusText(unknown),
    statement(moving, 'is failing over', 'are failing over'),
    statement(short, 'has unreachable instances', 'have unreachable instances'),
  ];
}

/** Whether the plan has instances on the host, and all of them have been replaced on other hosts. */
function isReplaced({ services, world }: Situation, host: string): boolean {
  const placements = world.node.committedPlan()?.plan.placements ?? [];
  if (placements.every((one) => world.names.get(one.host) !== host)) return false;
  return services.every(({ row, slots }) =>
    slots.every(
      (slot) => slot.host?.name !== host || (slot.instances.length > 0 && row.state !== 'down'),
    ),
  );
}

/** Whether the role has fewer live hosts than its minimum, but would have enough if the dead hosts came back. */
export function isShortByDeath(
  { live, minHosts, hosts }: RoleRow,
  dead: readonly string[],
): boolean {
  return live < minHosts && live + hosts.filter((one) => dead.includes(one)).length >= minHosts;
}

function engineFinding(
  seen: Situation,
  name: string,
  services: readonly UnhealthyService[],
): Draft {
  const id = `host-fault:engine on ${name}`;
  const alert = seen.alerts.find((row) => row.id === id);
  const own = alert === undefined ? [] : [alert];
  const alerts = [...own, ...services.flatMap((one) => one.alert ?? [])];
  const names = services.map((service) => service.name);
  return {
    id,
    kind: 'host',
    severity: 'alarm',
    rank: findingRanks.hosts,
    subject: name,
    objects: [...objectRefs('host', [name]), ...objectRefs('service', names), ...alertRefs(alerts)],
    text: line(
      'its container engine is not responding',
      `${unknownStatusText(names)} on that host`,
    ),
    todo: alert?.todo ?? `run \`trellis doctor --host ${name}\``,
    since: sinceOf(seen, alerts),
    alerts: own,
  };
}
