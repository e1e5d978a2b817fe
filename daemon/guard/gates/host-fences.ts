/**
 * Stops a whole host when freezing a workload's cgroup is not enough: the local host by rebooting it, and a remote host
 * by running a command that an operator configured. Also checks that a lease's fencing method is available here.
 */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { reasonOf } from '../../base/errors.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { LeaseName } from '../../lease/model.ts';
import type { Log } from '../../base/ports.ts';
import type { GuardDesired, LeaseDesired } from '../../lease/guard-api.ts';
import { profiles } from '../../lease/profiles.ts';
import type { Watchdog } from './watchdog.ts';

const fenceLimitMs = 30_000;
const fenceOutputBytesMax = 16 << 10;

/**
 * Reboots this host immediately, without syncing disks. `path` is /proc/sysrq-trigger or a test file, or null if the
 * operator has not allowed this.
 */
export function fenceByPanic(path: string | null, log: Log): void {
  if (path === null) {
    log.error('guard.panic-not-allowed', {});
    return;
  }
  try {
    writeFileSync(path, 'b');
  } catch (error) {
    log.error('guard.panic-failed', { error: reasonOf(error) });
  }
}

/**
 * Runs the fence command against the previous holder, without a shell, passing that host in environment variables.
 * Returns null on exit code 0, and otherwise the error message.
 */
export function runFenceCommand(
  command: readonly string[],
  about: { readonly name: LeaseName; readonly victim: HostId | null; readonly victimName: string },
): Promise<string | null> {
  const [program, ...args] = command;
  if (program === undefined) return Promise.resolve('no fence command is configured');
  const env = {
    PATH: process.env['PATH'] ?? '/usr/sbin:/usr/bin:/sbin:/bin',
    TRELLIS_LEASE: about.name,
    TRELLIS_FENCE_HOST_ID: about.victim ?? '',
    TRELLIS_FENCE_HOST: about.victimName,
  };
  const limits = {
    timeout: fenceLimitMs,
    killSignal: 'SIGKILL' as const,
    maxBuffer: fenceOutputBytesMax,
  };
  return new Promise((resolve) => {
    execFile(program, args, { ...limits, env }, (error, _out, stderr) => {
      if (error === null) resolve(null);
      else resolve((stderr.trim().split('\n').at(-1) ?? '') || error.message);
    });
  });
}

/**
 * Keeps this host from acquiring a lease whose configured fencing method (a hardware watchdog or a forced reboot) is
 * unavailable here, even if the daemon allows it.
 */
export function maskUnavailableFences(
  desired: GuardDesired,
  watchdog: Watchdog | null,
  sysrqPath: string | null,
): GuardDesired {
  const faultOf = ({ fence, profile }: LeaseDesired): string | null => {
    if (fence === 'panic' && sysrqPath === null)
      return 'the guard process is not allowed to reset this host (--allow-panic)';
    if (fence !== 'watchdog') return null;
    if (watchdog === null)
      return 'the guard process has no hardware watchdog configured (--watchdog)';
    return watchdog.faultFor(profiles[profile]);
  };
  const leases = desired.leases.map((lease): LeaseDesired => {
    const fault = faultOf(lease);
    if (fault === null) return lease;
    const why = `fence method ${lease.fence} is unavailable: ${fault}`;
    return { ...lease, mayAcquire: false, isPreparing: false, why };
  });
  return { ...desired, leases };
}
