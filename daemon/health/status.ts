/** `trellis status`: compares the cluster with its desired state. It uses only local data, so it responds quickly. */
import type { LeaseApi } from '../exclusive/api.ts';
import type { NodeApi } from '../node-api.ts';
import type { StatusAnswer } from '../answers/overview.ts';
import type { HostRow } from '../answers/host.ts';
import type { ServiceRow } from '../answers/service.ts';
import { serviceAlertKind } from './alerts/alert.ts';
import { situationOf, type Situation } from './situation.ts';
import { runText, isServiceHealthy } from '../answers/health-classes.ts';
import { objectKey, type Problem } from '../base/problem.ts';
import { firstLevel, networkLevel } from '../../crdt/levels.ts';
import { sendsThroughTunnel } from '../../crdt/facts/tunnel-fact.ts';
import { formatReason } from '../answers/protection.ts';
import { suspendedFailovers } from './findings/environment.ts';
import { findingsIn } from './findings/findings.ts';
import { formatYield } from './state/yielded-hosts.ts';
import { awaitsApproval } from './plans/waiting-steps.ts';
import { kindOfProblem } from '../base/problem-codes/table.ts';

export function statusOf(
  node: NodeApi,
  nowWallMs: number,
  leases: LeaseApi | null = null,
): StatusAnswer {
  const status = statusIn(situationOf(node, nowWallMs, leases));
  const { needs = firstLevel, encryption } = node.envView();
  const isPlain =
    needs >= networkLevel && status.hosts.length > 1 && !sendsThroughTunnel(encryption);
  return { ...status, ...(isPlain && { encryption: 'off' }) };
}

export function statusIn(seen: Situation): StatusAnswer {
  const differences = differencesIn(seen);
  const placing = placingRemarks(seen);
  const setAside = noticesIn(seen, 'setAside');
  const deployments = noticesIn(seen, 'deployments');
  const replication = [
    ...noticesIn(seen, 'replication'),
    ...seen.background.map(({ summary, details }) => `${summary} (${details})`),
  ];
  const failover = failoverNotes(seen);
  const differing = new Set(differences.flatMap(({ objects }) => objects.map(objectKey)));
  const findings = (differing.size === 0 || seen.removed !== null ? [] : findingsIn(seen)).filter(
    ({ objects }) => objects.some((one) => differing.has(objectKey(one))),
  );
  return {
    ok: differences.length === 0,
    cluster: seen.cluster,
    env: seen.env,
    services: seen.services.map(({ row }) => row),
    hosts: seen.hosts.map(({ name, state, spare }) => ({ name, state, spare })),
    conflicts: seen.conflicts.length,
    problems: seen.problems,
    alarms: seen.alarms,
    alerts: seen.alerts,
    exclusive: seen.exclusive,
    quorum: seen.quorum,
    protection: seen.protection,
    unplaceable: seen.unplaceable.map(({ service, slot }) => `${service}-${slot}`),
    planIsStale: seen.planIsStale,
    differences: differences.map(({ text }) => text),
    ...(findings.length > 0 && { findings }),
    ...(failover.length > 0 && { failover }),
    ...(setAside.length > 0 && { setAside, quarantined: subjectsIn(seen, 'setAside') }),
    ...(replication.length > 0 && { replication }),
    ...(seen.drains.length > 0 && { drains: seen.drains }),
    ...(placing.length > 0 && { placing }),
    ...(deployments.length > 0 && { deployments }),
  };
}

function failoverNotes({ protection, world }: Situation): NonNullable<StatusAnswer['failover']> {
  const notes = protection.flatMap(({ reasons }) => {
    const reason = reasons.find(({ kind }) => kind !== 'configured');
    if (reason === undefined) return [];
    const { subject, code, kind } = reason;
    const state =
      code === 'parked' ? 'is parked' : kind === 'preparing' ? 'is preparing' : 'cannot fail over';
    return { summary: `${subject} ${state}`, text: formatReason(reason), subject };
  });
  const yields = [...world.hosts.values()].flatMap((host) => {
    const text = formatYield(world.node, host);
    return text === null ? [] : { subject: host.name, summary: `${host.name} has yielded`, text };
  });
  return [...notes, ...yields];
}

function subjectsIn({ checked }: Situation, field: Problem['statusField']): readonly string[] {
  return [...new Set(checked.flatMap((one) => (one.statusField === field ? one.subject : [])))];
}

function noticesIn({ checked }: Situation, field: Problem['statusField']): readonly string[] {
  return checked
    .filter(({ statusField }) => statusField === field)
    .map(
      ({ objects, subject, text, todo }) =>
        `${objects.map(objectKey).join(', ') || subject}: ${text}; ${todo}`,
    );
}

/**
 * Returns status lines for instances that wait for a maintenance window to move, and for overcommitted hosts. Moves off
 * a drained host are reported with the drain instead.
 */
function placingRemarks({ moves, drained, overbooked }: Situation): readonly string[] {
  const hosts = new Set(drained.map(({ host }) => host.name));
  return [
    ...moves.flatMap(({ host, waitsFor, text }) =>
      waitsFor === 'window' && !hosts.has(host) ? text : [],
    ),
    ...overbooked.map(({ text }) => `host ${text}; see \`trellis plan advise\``),
  ];
}

/**
 * Reports instances that run on the wrong host. For an instance that is being moved, explains what the move is waiting
 * for.
 */
function instanceDifferences({ extra, moves }: Situation): readonly Difference[] {
  const texts = new Map(
    extra.map(({ instance, host }) => {
      const place = `${instance} on ${host}`;
      return [place, `${place} is running but is not part of the plan`];
    }),
  );
  for (const { instance, host, text, todo } of moves) {
    const place = `${instance} on ${host}`;
    if (todo !== null) texts.set(place, `${text}: ${todo}`);
    else if (texts.has(place)) texts.set(place, text);
  }
  return [...texts].map(([place, text]) => about('instance', place, text));
}

type Difference = Pick<Problem, 'text' | 'objects'>;

/**
 * Lists every difference between the desired and the actual state. Each one must also be covered by a finding (see
 * `daemon/health/findings/findings.ts`).
 */
export function differencesIn(seen: Situation): readonly Difference[] {
  const { removed, env, quorum } = seen;
  if (removed !== null) return [about('host', seen.self, removed.message)];
  const services = seen.services.map(({ row }) => row);
  // A lost quorum matters only if there are exclusive services that need it.
  const lacksQuorum = seen.exclusive.length > 0 && quorum.mode !== 'none' && !quorum.hasQuorum;
  const stalePlan = awaitsApproval(seen.world.node)
    ? "saved changes await a second operator's approval: see `trellis plan`"
    : 'the configuration has changed since the last plan: see `trellis plan`';
  return [
    ...services
      .filter((row) => !isServiceHealthy(row))
      .map((row) => about('service', row.name, serviceDifference(row))),
    ...instanceDifferences(seen),
    ...seen.hosts.flatMap((host) => hostDifference(host, seen.silentSince.get(host.name))),
    ...seen.roles
      .filter(({ live, minHosts }) => live < minHosts)
      .map(({ name, live, minHosts }) =>
        about('role', name, `role ${name} has ${live} hosts online but needs at least ${minHosts}`),
      ),
    ...seen.unplaceable.map(({ service, slot }) =>
      about(
        'service',
        service,
        `${service}-${slot} cannot be placed on any host: see \`trellis plan\``,
      ),
    ),
    ...conflictDifferences(seen),
    ...seen.problems.map((problem) => about('problem', problem, `problem: ${problem}`)),
    ...seen.alarms
      .filter(({ kind }) => !kind.startsWith('alert.'))
      .map(({ host, seq, text }) => about('event', `${host}/${seq}`, `alarm on ${host}: ${text}`)),
    ...holderDifferences(seen, services),
    ...suspendedFailovers(seen).map(({ text, todo, objects }) => ({
      text: `${text}; ${todo}`,
      objects,
    })),
    ...(lacksQuorum ? [about('voters', env, `voters: ${quorum.ifOneMoreGoes}`)] : []),
    // Skip alerts about failing services. Those services are already listed above, whether or not their alerts are
    // acknowledged.
    ...seen.alerts
      .filter((alert) => alert.acknowledged === null && alert.kind !== serviceAlertKind)
      .filter(({ kind }) => kindOfProblem(kind).isAdvisory !== true)
      .map(({ id, text, todo }) => about('alert', id, `alert ${id}: ${text}; ${todo}`)),
    ...(seen.planIsStale ? [about('plan', env, stalePlan)] : []),
  ];
}

function about(kind: string, name: string, text: string): Difference {
  return { text, objects: [{ kind, name }] };
}

/** Formats the status line of an unhealthy service, with its instance counts and the cause. */
function serviceDifference(row: ServiceRow): string {
  const { running, desired, healthy, cause } = row;
  if (row.condition === 'stopping') return `service ${row.name}: ${cause ?? runText(row)}`;
  const counts =
    running !== desired
      ? `${running} of ${desired} instances ${row.condition === 'unknown' ? 'known to be running' : 'running'}`
      : healthy !== running
        ? `${healthy} of ${running} instances healthy`
        : row.condition === 'failing'
          ? 'running, but has exited repeatedly'
          : row.condition;
  if (row.condition === 'waiting-secrets') return `service ${row.name}: ${cause}; ${row.todo}`;
  return `service ${row.name}: ${counts}${cause === null ? '' : ` (${cause})`}`;
}

function hostDifference({ name, state }: HostRow, silentSince: string | undefined): Difference[] {
  if (state === 'ready' || state === 'drained') return [];
  const since =
    silentSince === undefined ? '' : `: last seen ${silentSince.slice(0, 19).replace('T', ' ')}Z`;
  return [about('host', name, `host ${name} is ${state}${since}`)];
}

function conflictDifferences({ conflicts }: Situation): Difference[] {
  if (conflicts.length === 0) return [];
  const text = `${conflicts.length} fields are in conflict: see \`trellis conflicts ls\``;
  return [{ text, objects: conflicts.map(({ id }) => ({ kind: 'conflict', name: id })) }];
}

/** Reports exclusive services and storage whose lease no host holds, unless a service's status already gives a cause. */
function holderDifferences(
  { exclusive, unheldStorage }: Situation,
  services: readonly ServiceRow[],
): Difference[] {
  const explained = new Set(services.flatMap(({ name, cause }) => (cause === null ? [] : [name])));
  const unheld = (kind: string, name: string, lease: string): Difference =>
    about(
      kind,
      name,
      `exclusive ${kind} ${name} has no holder: see \`trellis lease show ${lease}\``,
    );
  return [
    ...exclusive
      .filter(({ holder, service }) => holder === null && !explained.has(service))
      .map(({ service, lease }) => unheld('service', service, lease)),
    ...unheldStorage.map((name) => unheld('storage', name, `storage ${name}`)),
  ];
}
