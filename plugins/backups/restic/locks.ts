/**
 * Removes stale locks without touching live ones.
 *
 * `restic unlock` removes a lock that is 30 minutes old, or that has this machine's hostname and a PID that does not
 * exist here. It tests the PID by sending it SIGHUP. System hostnames are not unique, so each restic process runs in a
 * UTS namespace with a hostname of its own.
 */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { hostname as systemHostname } from 'node:os';
import { programOutput } from '../../../daemon/system/start-program.ts';

/** restic refreshes the lock of a running process every five minutes. */
const lockExpiryMs = 30 * 60_000;

/** Runs restic and returns its stdout, or null if it failed. */
type RunRestic = (args: readonly string[]) => Promise<string | null>;

let canSetHostname: Promise<boolean> | undefined;

function hostnamePrefix(hostId: string): string {
  return `trellis-${hostId.slice(0, 16)}-`;
}

/** Returns a hostname that no other restic process has had, or null if the daemon may not create a UTS namespace. */
export async function uniqueHostname(hostId: string): Promise<string | null> {
  const [program = '', ...args] = withHostname('trellis', ['true']);
  canSetHostname ??= programOutput(program, args).then(({ code }) => code === 0);
  return (await canSetHostname) ? hostnamePrefix(hostId) + randomBytes(6).toString('hex') : null;
}

/** Wraps a command so that it sees another hostname. It keeps the PID of the spawned process. */
export function withHostname(hostname: string, command: readonly string[]): readonly string[] {
  // Minimal systems lack the `hostname` program, and /proc/sys is read-only in containers.
  const script =
    '{ echo "$0" >/proc/sys/kernel/hostname || hostname "$0"; } 2>/dev/null && exec "$@"';
  return ['unshare', '--uts', '--', 'sh', '-c', script, hostname, ...command];
}

/** Returns the hostname in the lock that restic's error reports, if a process of this host took it and has exited. */
export function abandonedHostname(hostId: string, stderr: string): string | undefined {
  const [, pid, hostname] = /already locked.* by PID (\d+) on (\S+) by /.exec(stderr) ?? [];
  const isOwn = hostname?.startsWith(hostnamePrefix(hostId)) === true;
  return isOwn && !existsSync(`/proc/${pid}`) ? hostname : undefined;
}

/**
 * Without a hostname of its own, `restic unlock` is safe only while no recent lock has the system's hostname. Returns
 * whether that is so, and an expired lock exists.
 */
export async function mayUnlockAsSystem(run: RunRestic, nowMs: number): Promise<boolean> {
  const ids = (await run(['list', 'locks', '--no-lock']))?.match(/^[0-9a-f]{64}$/gm) ?? [];
  let hasExpired = false;
  for (const id of ids) {
    const text = await run(['cat', 'lock', '--no-lock', id]);
    // The lock may have been replaced by a refreshed one.
    if (text === null) return false;
    const { time, hostname } = JSON.parse(text) as { time: string; hostname: string };
    if (nowMs - Date.parse(time) > lockExpiryMs) hasExpired = true;
    else if (hostname === systemHostname()) return false;
  }
  return hasExpired;
}
