/**
 * `trellis doctor`: checks what this host needs in order to work and suggests a fix for each problem. Checks never
 * change anything. Each has a timeout, and a check that throws is reported as failed without aborting the others.
 */
import { shortfalls, hostProfiles } from '../../../crdt/facts/minimums.ts';
import { inventoryTopic } from '../../../crdt/facts/inventory-fact.ts';
import { compareText } from '../../../crdt/codec.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import { defaultConfig } from '../../base/config.ts';
import { reasonOf, ClusterError } from '../../base/errors.ts';
import { logLocation } from '../../member/problems/log-location.ts';
import type { NodeApi } from '../../node-api.ts';
import type { CheckRow, DoctorAnswer } from '../../answers/doctor.ts';
import { leaseChecks, leasePortOf } from './doctor-leases.ts';
import { programsCheck } from './doctor-programs.ts';
import {
  bad,
  good,
  warn,
  resultOf,
  type CheckResult,
  type NamedCheck,
} from '../../health/check-result.ts';
import { findHost, runOn } from '../find-host.ts';
import { nodeOf } from '../operation.ts';
import { hostFactOf } from '../../health/state/host-rows.ts';
import type { Operation, OperationContext } from '../operation.ts';
import { serviceProblems } from '../../health/alerts/service-problems.ts';
import type { HostTools } from '../tools.ts';
import { monitoringCommands as commands } from '../../commands/core/monitoring.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { dataDiskFault, pathsOf } from '../../health/alerts/host-faults.ts';
import {
  addressCheck,
  isForeignAddress,
  isSelinuxEnforcing,
  nonMemberAddresses,
  selinuxCheck,
  snapshotsCheck,
} from './doctor-host.ts';
import { watchedBy } from '../../member/audit/audit-heads.ts';
import type { SeenHead } from '../../member/audit/audit-line.ts';
import type { HostView } from '../../../crdt/model.ts';
import { count } from '../../../crdt/listed.ts';
import { collectFromHooks, problemsOf, raisesAlerts, pluginChecks } from '../../health/checks.ts';
import { natAddresses } from '../../member/peer-addresses.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';
import { protectionCheck } from '../../health/protection/problems.ts';
import { protectionOf } from '../../health/protection/protection.ts';
import { worldOf } from '../../health/state/lease-view.ts';
import { callOf } from '../../commands/call.ts';
import { removedError, selfHost } from '../../member/self.ts';
import { kindOfProblem } from '../../base/problem-codes/table.ts';

const checkLogAdvice = `check the daemon log: ${logLocation}`;
const checkTimeoutMs = 5_000;
const probeTimeoutMs = 1_500;
/** Maximum number of members to probe and query. The rest of a large cluster is skipped. */
const peersAskedMax = 20;
const skewMsWarn = 2_000;
const skewMsFail = 60_000;
const diskFreeBytesWarn = 2 * 2 ** 30;
/**
 * Two paths count as being on the same disk if their free space differs by at most this much. Data may be written
 * between the two measurements.
 */
const sameDiskBytes = 64 * 2 ** 20;

/** The checks that are cheap, disturb nothing, and have no finding of their own. */
const unattendedChecks = ['programs', 'audit log', 'clock', 'address', 'SELinux'];
/** The checks that a witness skips. */
const serviceChecks = ['engine', 'programs', 'snapshots', 'gate', 'cgroups', 'traffic gate'];

export function doctorOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands.doctor, (context, given) => {
      if (given.host !== undefined) {
        const node = nodeOf(context, given);
        const host = findHost(node, given.host);
        const call = callOf('cluster/doctor', { profile: given.profile });
        if (host.id !== node.self.host) return runOn(context, host, call);
      }
      return runChecks(context, tools, given);
    }),
  ];
}

async function runChecks(
  context: OperationContext,
  tools: HostTools,
  { unattended: isUnattended, profile }: ParamsOf<typeof commands.doctor>,
): Promise<DoctorAnswer> {
  // A profile is compared with the inventory, which only members collect.
  const node = profile === undefined ? context.node : nodeOf(context);
  const checks: NamedCheck[] = [
    ['engine', () => engineCheck(context, tools)],
    ['iptables', () => iptablesCheck(tools)],
    ['programs', () => programsCheck(node, tools)],
    ['disk', () => diskCheck(context, tools)],
    ['recovery key', () => keysCheck(tools)],
    ['cluster', () => clusterCheck(node)],
  ];
  if (node === null) {
    const own = nonMemberAddresses(tools);
    if (isForeignAddress(own)) checks.push(['address', () => addressCheck(own, [], tools)]);
  } else if (node.exclusion() === null) {
    checks.push(
      ['minimums', () => minimumsCheck(context, node, profile)],
      ['state', () => stateCheck(node)],
      ['audit log', () => auditCheck(context, node, tools)],
      ['clock', () => clockCheck(context, node)],
      ['ports', () => portsCheck(context, node, tools)],
      ['members', () => membersCheck(context, node)],
      // Unlike the alerts, this includes problems that have only just appeared.
      ['surroundings', () => resultOf(tools.faults())],
      ['snapshots', () => snapshotsCheck(node, tools)],
      ['services', () => servicesCheck(context, node)],
      ['protection', () => protectionCheck(protectionOf(worldOf(node, context.leases)))],
      ...leaseChecks(context, node, tools),
      ...conditionalChecks(node, tools),
      ...collectFromHooks(node, ['doctorChecks', 'listing its checks'], (list) =>
        list(node, context.timers),
      ),
      ...pluginChecks()
        .filter((check) => raisesAlerts(check) && kindOfProblem(check.code).skipsDoctor !== true)
        .map((check): NamedCheck => [
          check.code,
          () => resultOf(problemsOf(check, node, context.clock.wallMs())),
        ]),
    );
  }
  const skipped = node?.exclusion() === null && isWitness(selfHost(node)) ? serviceChecks : [];
  const chosen = checks
    .filter(([name]) => !skipped.includes(name))
    .filter(([name]) => !isUnattended || unattendedChecks.includes(name));
  const rows = await Promise.all(chosen.map((check) => runCheck(context, check)));
  return {
    ok: rows.every((row) => row.result !== 'fail'),
    host: node === null || node.exclusion() !== null ? 'this host' : selfHost(node).name,
    checks: rows,
  };
}

/** Checks that apply only to some hosts. */
function conditionalChecks(node: NodeApi, tools: HostTools): NamedCheck[] {
  const checks: NamedCheck[] = [];
  const own = hostFactOf(node, selfHost(node));
  if (own !== null && isForeignAddress(own)) {
    const others = onlinePeers(node).map((host) => ({
      name: host.name,
      addresses: hostFactOf(node, host)?.addresses ?? [],
    }));
    checks.push(['address', () => addressCheck(own, others, tools)]);
  }
  if (isSelinuxEnforcing()) checks.push(['SELinux', () => selinuxCheck(tools.stateDir())]);
  return checks;
}

async function runCheck(context: OperationContext, [name, check]: NamedCheck): Promise<CheckRow> {
  const late = () => bad(`the check timed out after ${checkTimeoutMs / 1000} s`, checkLogAdvice);
  try {
    return {
      name,
      ...(await context.timers.within(checkTimeoutMs, Promise.resolve(check()), late)),
    };
  } catch (error) {
    return { name, ...bad(reasonOf(error), checkLogAdvice) };
  }
}

function clusterCheck(node: NodeApi | null): CheckResult {
  if (node === null)
    return warn('this host belongs to no cluster', 'run `trellis init` or `trellis join`');
  const removed = removedError(node);
  if (removed === null) return good(`${node.clusterName}, ${node.env}`);
  return bad(removed.message, 'run `trellis leave`, then join with a new invitation');
}

async function engineCheck(context: OperationContext, tools: HostTools): Promise<CheckResult> {
  if (context.runtime === null) return engineWithoutCluster(tools);
  const engine = await context.runtime.engine();
  if (engine.state === 'ok') {
    const detail = `version ${engine.version ?? '?'} at ${engine.endpoint}`;
    const { faults = [] } = engine;
    if (faults.length === 0) return good(detail);
    const said = faults.map(({ text }) => text).join('; ');
    return bad(`${detail}: ${said}`, faults.map(({ todo }) => todo).join('; '));
  }
  const detail = `${engine.state} at ${engine.endpoint}: ${engine.reason ?? 'no reason given'}`;
  if (engine.state === 'hung') return bad(detail, 'restart it: `systemctl restart docker`');
  const todo =
    'start the container engine or set DOCKER_HOST; running `npm start` as root installs one';
  return bad(detail, todo);
}

/** Checks the engine with the `docker` command, because the daemon connects to it only after joining a cluster. */
async function engineWithoutCluster(tools: HostTools): Promise<CheckResult> {
  const problem = await tools.tryProgram('docker', ['version', '--format', '{{.Server.Version}}']);
  if (problem === null) return good('`docker version` works');
  return warn(
    problem,
    `start the container engine; if it is not installed: ${tools.installCommand(['dockerd'])}`,
  );
}

async function iptablesCheck(tools: HostTools): Promise<CheckResult> {
  const problem = await tools.tryProgram('iptables', ['-w', '2', '-t', 'nat', '-S']);
  if (problem === null) return good('iptables rules are readable');
  const how = tools.installCommand(['iptables']);
  return bad(
    problem,
    `run the daemon as root with iptables installed (${how}): service names do not work without it`,
  );
}

/** Checks free disk space. The container engine may store its images on a different disk than the state directory. */
async function diskCheck(context: OperationContext, tools: HostTools): Promise<CheckResult> {
  const free = tools.stateDiskFreeBytes();
  const engine = await context.runtime?.engine();
  const ofImages = engine?.dataDir === undefined ? null : tools.freeBytes(engine.dataDir);
  const isOther = ofImages !== null && Math.abs(ofImages - free) > sameDiskBytes;
  const detail = isOther
    ? `${inMiB(free)} free for state, ${inMiB(ofImages)} for images in ${engine?.dataDir}`
    : `${inMiB(free)} free for state and images`;
  const disks = await tools.dataDisks();
  const faults = disks.flatMap((disk) => dataDiskFault(disk) ?? []);
  const others = disks.filter((disk) => !disk.hasState && dataDiskFault(disk) === null);
  const whole = [
    detail,
    ...faults.map(({ text }) => text),
    ...others.map((disk) => `${inMiB(disk.freeBytes)} free for ${pathsOf(disk)}`),
  ].join('; ');
  const todos = faults.map(({ todo }) => todo);
  if (free < defaultConfig.diskFloorBytes)
    todos.unshift('free up disk space: writes are being rejected');
  if (todos.length > 0) return bad(whole, [...new Set(todos)].join('; '));
  const least = Math.min(free, ofImages ?? free);
  return least < diskFreeBytesWarn ? warn(whole, 'free up disk space for images') : good(whole);
}

/**
 * Warns if the cluster's recovery key is stored on this host, because anyone who can read the file can act as the
 * cluster.
 */
function keysCheck(tools: HostTools): CheckResult {
  const files = tools.keysFiles();
  if (files.length === 0) return good('not stored on this host');
  return warn(
    `the key is stored on this host in ${files.join(', ')}`,
    'move it to a safe place outside the cluster',
  );
}

async function minimumsCheck(
  context: OperationContext,
  node: NodeApi,
  profile: keyof typeof hostProfiles | undefined,
): Promise<CheckResult> {
  const fact = node.fact(inventoryTopic, node.self.node)?.value;
  if (fact === undefined) return warn('no inventory yet', 'run `trellis host rescan`');
  // Ask the container engine directly, because this host's cached hardware and software inventory is refreshed rarely,
  // and the engine may have been installed or removed since.
  const { state = fact.engine.state, version = fact.engine.version } =
    (await context.runtime?.engine()) ?? {};
  const short = shortfalls(
    { ...fact, engine: { ...fact.engine, state, version } },
    hostProfiles[profile ?? 'minimal'],
  ).flatMap(({ what, text }) => (what === 'engine' && isWitness(selfHost(node)) ? [] : text));
  return short.length === 0
    ? good(`${fact.cpu.count} CPUs, ${inMiB(fact.memory.totalBytes)}`)
    : (profile === undefined ? warn : bad)(
        short.join('; '),
        'upgrade this host to meet the minimum requirements, or use another host',
      );
}

function stateCheck(node: NodeApi): CheckResult {
  const damages = node.damages().filter((damage) => damage.kind !== 'torn-tail');
  if (damages.length === 0) return good('state directory is intact');
  const detail = damages.map((damage) => `${damage.name}: ${damage.detail}`).join('; ');
  const isAlone = node.allHosts().every(({ id }) => id === node.self.host);
  const todo = isAlone
    ? 'no other host has a copy: review the output of `trellis export` and check the disk'
    : 'the missing data will be fetched from other hosts; check the disk';
  return warn(detail, todo);
}

/**
 * Estimates how far each member's clock is from this host's, by adding the age of the member's last inventory report to
 * the timestamp in that report.
 */
function clockCheck(context: OperationContext, node: NodeApi): CheckResult {
  const skews = onlinePeers(node).flatMap(({ name, node: owner }) => {
    const { value, ageMs = 0 } = node.fact(inventoryTopic, owner) ?? {};
    const takenMs = value?.takenAtWallMs;
    return takenMs ? { name, ms: takenMs + ageMs - context.clock.wallMs() } : [];
  });
  const worst = skews.toSorted((a, b) => Math.abs(b.ms) - Math.abs(a.ms))[0];
  if (worst === undefined) return good('no other host to compare with');
  const seconds = (Math.abs(worst.ms) / 1000).toFixed(1);
  const detail = `the clock of ${worst.name} differs by ${seconds} s`;
  const todo = 'synchronize the clocks with NTP';
  if (Math.abs(worst.ms) >= skewMsFail) return bad(detail, todo);
  return Math.abs(worst.ms) >= skewMsWarn ? warn(detail, todo) : good(detail);
}

async function portsCheck(
  context: OperationContext,
  node: NodeApi,
  tools: HostTools,
): Promise<CheckResult> {
  const others = onlinePeers(node).slice(0, peersAskedMax);
  const tries = others.flatMap((host) => {
    const fact = hostFactOf(node, host);
    if (fact === null) return [];
    const address = natAddresses(node, host).at(-1) ?? fact.advertise;
    return [fact.peerPort, fact.apiPort, ...leasePortOf(context, host.node)].map(async (port) => {
      const problem = await tools.probe(address, port, probeTimeoutMs);
      return problem === null ? null : `${host.name} ${address}:${port} (${problem})`;
    });
  });
  const closed = (await Promise.all(tries)).filter((one) => one !== null);
  if (closed.length === 0) return good(`${count(others.length, 'other host')} reachable`);
  return bad(`not reachable: ${closed.join(', ')}`, 'open these ports between the hosts');
}

/**
 * Checks that the other members agree on which hosts are online. This requires a login, because it runs operations on
 * them.
 */
async function membersCheck(context: OperationContext, node: NodeApi): Promise<CheckResult> {
  const mine = liveNames(node.hosts().map(({ name, liveness }) => ({ name, state: liveness })));
  const others = onlinePeers(node).slice(0, peersAskedMax);
  if (others.length === 0) return good('no other host is online');
  if (context.caller.session === null) {
    return good(`this host sees ${mine.length} online; log in to compare with the other hosts`);
  }
  // If `doctor` was started from another host, this host lacks the operator's signing key and cannot query further
  // hosts.
  if (context.caller.via === 'peer') return good(`this host sees ${mine.length} online`);
  const differing: string[] = [];
  const ask = async (host: (typeof others)[number]): Promise<void> => {
    try {
      const theirs = liveNames(await runOn(context, host, callOf('host/ls', {})));
      if (theirs.join() !== mine.join()) differing.push(`${host.name} sees ${theirs.join(', ')}`);
    } catch (error) {
      differing.push(`${host.name}: ${reasonOf(error)}`);
    }
  };
  await Promise.all(others.map(ask));
  if (differing.length === 0) return good(`all hosts agree that ${mine.length} are online`);
  const detail = `this host sees ${mine.join(', ')}; ${differing.join('; ')}`;
  return warn(
    detail,
    'check again in a few seconds; if the hosts still disagree, check the network between them',
  );
}

/**
 * Reports service problems with the same wording as `status`. They are only warnings, because they are not problems of
 * this host.
 */
function servicesCheck(context: OperationContext, node: NodeApi): CheckResult {
  const [first, ...others] = serviceProblems(node, context.leases);
  if (first === undefined) return good('all services are in their desired state or are starting');
  const more = others.length === 0 ? '' : `; and ${others.length} more`;
  return warn(`${first.text}${more}`, first.todo);
}

function liveNames(rows: readonly { name: string; state: string }[]): string[] {
  return rows
    .filter(({ state }) => !['dead', 'left', 'suspect'].includes(state))
    .map(({ name }) => name)
    .toSorted(compareText);
}

/** Checks that this host's audit log matches the hashes that other hosts have recorded for it. */
async function auditCheck(
  context: OperationContext,
  node: NodeApi,
  tools: HostTools,
): Promise<CheckResult> {
  const isAsking = context.caller.session !== null;
  const asked = isAsking ? watchers(node) : [];
  // A host gives no answer if it cannot be queried, or if its release records no hashes.
  const ask = (host: HostView): Promise<readonly SeenHead[] | null> =>
    runOn(context, host, callOf('audit/seen', { node: node.self.node })).catch((error: unknown) => {
      if (error instanceof ClusterError) return null;
      throw error;
    });
  const answers = await Promise.all(asked.map(ask));
  const heads = answers.flatMap((answer) => answer ?? []);
  const fault = await tools.auditFault(heads);
  if (fault !== null)
    return bad(
      fault,
      'the log was tampered with or the disk was restored from an older copy; investigate the cause',
    );
  if (!isAsking)
    return good('the hash chain is intact; log in to compare it with the records of other hosts');
  const askedOf = answers.filter((answer) => answer !== null).length;
  return good(
    `the hash chain is intact, and ${count(askedOf, 'other host has', 'other hosts have')} confirmed it`,
  );
}

function watchers(node: NodeApi): readonly HostView[] {
  const members = node
    .members()
    .map((member) => member.node)
    .toSorted(compareText);
  return onlinePeers(node).filter((host) => watchedBy(host.node, members).includes(node.self.node));
}

function onlinePeers(node: NodeApi): readonly HostView[] {
  return node.hosts().filter((host) => host.liveness === 'alive' && host.id !== node.self.host);
}
