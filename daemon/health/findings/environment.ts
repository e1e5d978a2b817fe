/** Findings that concern the whole environment: voters, roles, conflicts, the plan, the configuration and notices. */
import { missingRoleAdvice } from '../../../crdt/held-hosts.ts';
import { hash32 } from '../../../crdt/hash32.ts';
import { listed, count } from '../../../crdt/listed.ts';
import type { ConflictRow } from '../../answers/history.ts';
import { fieldInFile } from '../../commands/views/format-change.ts';
import type { Situation } from '../situation.ts';
import type { Causes } from './causes.ts';
import { alertRefs, line, findingRanks, unknownStatusText, type Draft } from './draft.ts';
import { isShortByDeath } from './hosts.ts';
import { objectKey, objectRefs, problemId, type Problem } from '../../base/problem.ts';
import { votersOf, quorumAdvice } from '../state/quorum.ts';
import { holderOf } from '../state/lease-view.ts';
import { noteKind } from '../../answers/finding-kinds.ts';
import { isoTime } from '../../base/format-time.ts';
import { failoverProblems } from '../protection/problems.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';
import { awaitsApproval } from '../plans/waiting-steps.ts';

export function voterFindings(seen: Situation, causes: Causes): Draft[] {
  const { quorum, exclusive, env, unheldStorage } = seen;
  const id = `no-quorum:${env}`;
  const alerts = seen.alerts.filter((row) => row.id === id);
  const isMissed = exclusive.length > 0 && quorum.mode !== 'none' && !quorum.hasQuorum;
  if (!isMissed && alerts.length === 0) return [];
  const unheld = causes.of('voters');
  const services = unheld.map(({ name }) => name);
  const unknown = unheld.flatMap(({ name, row }) => (row.condition === 'unknown' ? name : []));
  const idle = services.filter((name) => !unknown.includes(name));
  const [alert] = alerts;
  return [
    {
      id,
      kind: 'voters',
      severity: 'alarm',
      rank: findingRanks.undone,
      subject: 'voters',
      objects: [
        ...objectRefs('voters', [env]),
        ...objectRefs('service', services),
        ...objectRefs('storage', quorum.hasQuorum ? [] : unheldStorage),
        ...alertRefs(alerts),
      ],
      text: line(
        isMissed ? quorum.ifOneMoreGoes : (alert?.text ?? null),
        isMissed ? isolationWarning(seen) : null,
        idle.length === 0 ? null : `not running: ${listed(idle)}`,
        unknown.length === 0 ? null : unknownStatusText(unknown),
      ),
      todo:
        quorumAdvice(seen.world) ??
        alert?.todo ??
        'bring the hosts back online; if they are permanently lost, see `trellis help env force-voters`',
      alerts,
    },
  ];
}

/**
 * Returns a warning that this host may be the one that is disconnected, which would make all others appear dead.
 * Returns null if this host can reach a majority of the hosts.
 */
function isolationWarning({ self, hosts }: Situation): string | null {
  const received = hosts.filter(({ state }) => state !== 'dead').length;
  return received * 2 > hosts.length
    ? null
    : `${self} can reach only ${received} of ${hosts.length} hosts and may itself be disconnected`;
}

export function roleFindings({ roles, hosts, world }: Situation): Draft[] {
  const dead = hosts.flatMap(({ name, state }) => (state === 'dead' ? [name] : []));
  return roles
    .filter((role) => role.live < role.minHosts && !isShortByDeath(role, dead))
    .map(({ name, live, minHosts }) => ({
      id: `role-short:${name}`,
      kind: 'role',
      subject: name,
      objects: objectRefs('role', [name]),
      text: `too few hosts with this role are online: ${live} (minimum ${minHosts})`,
      todo: missingRoleAdvice(
        world.node.hosts(),
        `add the role to another host: \`trellis role add ${name} --host HOST\``,
      ),
    }));
}

export function conflictFindings({ conflicts }: Situation): Draft[] {
  return conflicts.map((row) => ({
    id: `conflict:${row.id}`,
    kind: 'conflict',
    rank: findingRanks.conflicts,
    subject: row.subject.replace(/^(?:service|host|role|storage) /, ''),
    objects: objectRefs('conflict', [row.id]),
    text: `${fieldInFile(row.pointer.slice(1))} has a conflict: ${authorsOf(row)} set ${row.values.length} different values concurrently`,
    todo: `list the values with \`trellis conflicts ls\`, then choose one with \`trellis conflicts pick ${row.id} N\``,
    // A conflict between concurrent changes to a field dates from when the second value was written.
    since: row.values.map(({ at }) => at).toSorted()[1] ?? null,
  }));
}

function authorsOf({ values }: ConflictRow): string {
  return listed([...new Set(values.map(({ operator }) => operator))]);
}

export function planFindings(seen: Situation, causes: Causes): Draft[] {
  const { planIsStale, stepsWaiting: steps, env } = seen;
  if (!planIsStale) return [];
  const services = causes.of('plan').map(({ name }) => name);
  const waiting = `${count(steps, 'step is', 'steps are')} waiting to be applied`;
  const objects = [...objectRefs('plan', [env]), ...objectRefs('service', services)];
  const common = { kind: 'plan', rank: findingRanks.plans, subject: 'plan', objects };
  if (awaitsApproval(seen.world.node)) {
    const text = "saved changes await a second operator's approval";
    const todo =
      'review them with `trellis plan`, then run the `trellis plan approve` command that it prints';
    return [{ ...common, id: `approval-pending:${env}`, text, todo }];
  }
  const text = steps === 0 ? 'the new configuration cannot be placed on any host yet' : waiting;
  const todo = 'run `trellis plan` to see the steps and how to apply them';
  return [{ ...common, id: `plan-waiting:${env}`, text, todo }];
}

export function problemFindings({ problems }: Situation): Draft[] {
  return [...new Set(problems)].map((problem) => ({
    id: `problem:${hash32(problem).toString(16)}`,
    kind: 'problem',
    subject: 'desired state',
    objects: objectRefs('problem', [problem]),
    text: problem,
    todo: 'correct the file and apply it again; other objects are not affected',
  }));
}

/** Returns the problems of services whose failover an operator has suspended, until an alert reports them. */
export function suspendedFailovers({ protection, alerts, world }: Situation): readonly Problem[] {
  return failoverProblems(world.view, protection, ['suspended']).filter((one) =>
    alerts.every(({ id }) => id !== problemId(one)),
  );
}

export function suspendedFailoverFindings(seen: Situation): Draft[] {
  return suspendedFailovers(seen).map((one) => ({ ...one, id: problemId(one), kind: one.code }));
}

/** Findings for the plugins' notices. They are only warnings, because the operator has time to decide what to do. */
export function noticeFindings({ checked }: Situation): Draft[] {
  return checked
    .filter(({ severity }) => severity === 'notice')
    .map((notice) => ({
      ...notice,
      id: problemId(notice),
      kind: notice.code,
      since: notice.sinceWallMs === undefined ? null : isoTime(notice.sinceWallMs),
    }));
}

/**
 * Findings for services that cannot be placed and that no other finding covers, because they are stopped or being
 * removed.
 */
export function placeFindings({ unplaceable }: Situation, reported: ReadonlySet<string>): Draft[] {
  const services = new Set(unplaceable.map(({ service }) => service));
  return [...services]
    .filter((name) => !reported.has(objectKey({ kind: 'service', name })))
    .map((name) => ({
      id: `no-place:${name}`,
      kind: 'service',
      subject: name,
      objects: objectRefs('service', [name]),
      text: 'cannot be placed on any host',
      todo: 'run `trellis plan` to see why',
    }));
}

/**
 * Creates a finding for each setting that gives a container root-level access to a host and was made by an operator who
 * is not an admin.
 */
export function privilegeFindings({ world }: Situation): Draft[] {
  return world.node.operatorPrivileges().map(({ text, operators }) => {
    const id = `privilege:${hash32(text).toString(16)}`;
    return {
      id,
      kind: 'privilege',
      subject: 'privileges',
      objects: [],
      text: `${text}; this now needs an admin, but was set by ${listed(operators)}`,
      todo: `as an admin, either remove the setting, or review it and accept it with \`trellis alert ack ${id}\``,
    };
  });
}

/**
 * In a two-host cluster, only one host votes on leases by default. Reports that exclusive services survive a failure of
 * the other host but not of that one. Skipped if an operator has chosen the voters.
 */
export function twoHostFindings({ world, env }: Situation): Draft[] {
  const hosts = [...world.hosts.values()].filter((host) => host.liveness !== 'left');
  // Skip this finding if one of the hosts has already failed, because another finding reports that.
  const isPair = hosts.length === 2 && hosts.every(({ liveness }) => liveness !== 'dead');
  if (!isPair || world.view.voters !== null) return [];
  const voter = hosts.find(({ id }) => id === votersOf(world).join());
  const other = hosts.find((host) => host !== voter);
  const work = world.subjects.filter(({ objects }) => objects.length > 0);
  if (voter === undefined || other === undefined || work.length === 0) return [];
  const exposed = work.filter(({ name }) => holderOf(world, name)?.host === other.id);
  const common = { id: `two-hosts:${env}`, subject: 'two hosts', objects: [] };
  const orWitness = hosts.some(isWitness)
    ? ''
    : ', or one that only votes with `trellis invite --witness`';
  const addHost = `to survive the failure of any host, add a third host with \`trellis invite\`${orWitness}`;
  const [first] = exposed;
  if (first === undefined) {
    const text = `exclusive services and Compose projects survive a failure of ${other.name}, but not of ${voter.name}, which decides failovers`;
    return [{ ...common, kind: noteKind, rank: findingRanks.inProgress, text, todo: addHost }];
  }
  const canSwitch = first.role === null || voter.roles.includes(first.role);
  const orSwitch = canSwitch
    ? `run \`trellis lease switch '${first.title}' --to ${voter.name}\`, or `
    : '';
  return [
    {
      ...common,
      kind: 'two-hosts',
      text: `${listed(exposed.map(({ title }) => title))} on ${other.name} will also stop if ${voter.name} fails, because ${voter.name} decides failovers`,
      todo: `${orSwitch}move the vote with \`trellis env set voters ${other.name}\`; ${addHost}`,
    },
  ];
}
