/**
 * Checks what this host needs to run exclusive services (those that run on one host at a time): a guard process to
 * manage leases, the ability to freeze containers through cgroups, the lease port, and voters. A problem is a failure
 * if the environment has such services, and a warning otherwise.
 */
import type { NodeId } from '../../../crdt/ids.ts';
import { ClusterError } from '../../base/errors.ts';
import type { GuardReply, GuardTimer } from '../../lease/guard-api.ts';
import { startGuardAdvice } from '../../member/problems/log-location.ts';
import type { NodeApi } from '../../node-api.ts';
import { bad, good, warn, type CheckResult, type NamedCheck } from '../../health/check-result.ts';
import { hostFactOf } from '../../health/state/host-rows.ts';
import { worldOf, type LeaseWorld } from '../../health/state/lease-view.ts';
import type { OperationContext } from '../operation.ts';
import { quorumOf } from '../../health/state/quorum.ts';
import type { HostTools } from '../tools.ts';
import { twoHostChoices } from '../environments/voters.ts';
import { inventoryTopic } from '../../../crdt/facts/inventory-fact.ts';
import { selfHost } from '../../member/self.ts';

const fixGuardFirst = 'start the failover process first';

export function leaseChecks(
  context: OperationContext,
  node: NodeApi,
  tools: HostTools,
): NamedCheck[] {
  const world = worldOf(node, context.leases);
  const isNeeded = world.subjects.some(({ objects }) => objects.length > 0);
  const grade = isNeeded ? bad : warn;
  const timer = world.status?.timer;
  return [
    ['guard', () => guardCheck(world, grade)],
    ['gate', () => gateCheck(context, grade)],
    ['cgroups', () => cgroupsCheck(node, grade)],
    ['traffic gate', () => trafficCheck(tools)],
    ...(timer === undefined ? [] : [['hardware timer', () => timerCheck(timer)] as const]),
    ['voters', () => votersCheck(world, isNeeded)],
  ];
}

/**
 * Returns the port on which another host's guard process listens for lease traffic, as a list of one. The list is empty
 * if that host reports no such port.
 */
export function leasePortOf(context: OperationContext, owner: NodeId): number[] {
  const fact = context.leases?.facts().find((one) => one.owner === owner)?.fact;
  return fact === undefined || fact.leasePort === 0 ? [] : [fact.leasePort];
}

function guardCheck(world: LeaseWorld, grade: typeof bad): CheckResult {
  const { status, node } = world;
  if (status === null) {
    return grade(
      'the failover process is not responding: exclusive services cannot start on this host',
      startGuardAdvice,
    );
  }
  const version = hostFactOf(node, selfHost(node))?.version;
  const detail = `version ${status.version}, PID ${status.pid}`;
  if (version !== undefined && version !== status.version)
    return warn(
      `${detail}; the daemon runs version ${version}`,
      'restart the guard when this host holds no leases',
    );
  if (status.hasForgotten)
    return grade(
      `${detail}; not voting: this host's lease log has lost data that it had already committed`,
      'check the disk; the other voters will remove this voter and add it again; if they have no quorum, see `trellis help env force-voters`',
    );
  if (status.silentMs > 0) {
    const seconds = Math.ceil(status.silentMs / 1_000);
    return warn(
      `${detail}; not voting for another ${seconds} s, because the guard lost the record of its earlier votes`,
      'wait',
    );
  }
  return good(
    status.isParked ? `${detail}; leases are parked (reserved across a shutdown)` : detail,
  );
}

/** Tests the cgroup that stops a service when its lease is lost, by freezing, starting and killing real processes in it. */
async function gateCheck(context: OperationContext, grade: typeof bad): Promise<CheckResult> {
  if (context.leases === null)
    return grade('not tested: the failover process is not running', fixGuardFirst);
  let reply: GuardReply;
  try {
    reply = await context.leases.testGate(context.signal);
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'GUARD_UNREACHABLE') throw error;
    return grade('not tested: the failover process is not responding', fixGuardFirst);
  }
  if (reply.isOk)
    return good('test processes were successfully frozen, started and killed in a fencing cgroup');
  const { reason, why } = reply.details;
  const words = typeof reason === 'string' ? reason : typeof why === 'string' ? why : reply.code;
  const todo =
    'exclusive services cannot run on this host until Trellis can freeze their cgroups: run the daemon as root with cgroups enabled';
  return grade(words, todo);
}

function cgroupsCheck(node: NodeApi, grade: typeof bad): CheckResult {
  const version = node.fact(inventoryTopic, node.self.node)?.value.kernel.cgroup;
  if (version === undefined) return warn('no inventory yet', 'run `trellis host rescan`');
  if (version === 'none')
    return grade(
      'cgroups are not available',
      'mount cgroups, which Trellis needs to freeze a service before another host takes over',
    );
  return good(version);
}

/**
 * Checks that nftables works. It lets the kernel block a service's traffic when its lease expires, even if no Trellis
 * process is running.
 */
async function trafficCheck(tools: HostTools): Promise<CheckResult> {
  const problem = await tools.tryProgram('nft', ['list', 'tables']);
  if (problem === null) return good('nft works');
  const how = tools.installCommand(['nft']);
  const todo = `${how}: the kernel can then also block that traffic`;
  return warn(
    `a service is frozen before another host takes over, but its traffic cannot be blocked: nft ${problem}`,
    todo,
  );
}

/** Checks the hardware watchdog. This runs only if a lease is configured with `fence: watchdog`. */
export function timerCheck({ path, fault, resetMs, isStoppable }: GuardTimer): CheckResult {
  const after = `${resetMs / 1_000} s`;
  if (fault !== null)
    return bad(
      `this host cannot acquire leases with \`fence: watchdog\`: ${fault}`,
      'if systemd uses the watchdog, set `RuntimeWatchdogSec=0` in /etc/systemd/system.conf and run `systemctl daemon-reexec`; stop any other program that uses it (watchdog, sbd); or select another device with `--watchdog` in /etc/trellis/guard.env',
    );
  if (!isStoppable)
    return warn(
      `${path} cannot be disabled: this host is reset ${after} after the guard exits, unless the guard restarts in time`,
      'do not stop the guard for longer than that; if the driver supports it, load it with `nowayout=0`',
    );
  return good(`${path} resets this host if the guard stops for ${after}`);
}

function votersCheck(world: LeaseWorld, isNeeded: boolean): CheckResult {
  const quorum = quorumOf(world);
  const names = quorum.voters.map(({ host }) => host);
  const choices = twoHostChoices(world.node, names);
  if (quorum.mode === 'none') {
    return isNeeded ? warn(quorum.ifOneMoreGoes, fixGuardFirst) : good('no voters yet');
  }
  const detail = `${names.join(', ')}; ${quorum.ifOneMoreGoes}`;
  if (!quorum.hasQuorum && quorum.mode !== 'pair')
    return bad(detail, 'bring the offline hosts back online; see `trellis env show`');
  if (choices.length > 0 && world.view.voters === null)
    return warn(
      detail,
      `choose how this two-host environment handles a failure: ${choices.join('; or ')}`,
    );
  return quorum.survives < 1 && quorum.voters.length > 1
    ? warn(detail, 'bring the offline hosts back online, or add hosts')
    : good(detail);
}
