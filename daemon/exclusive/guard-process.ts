/**
 * Starts the guard process, which holds this host's leases. It runs in a separate process session, so it keeps running
 * and keeps the leases when the daemon stops or crashes. Its parent is a supervisor shell that restarts it if it is
 * killed, even while no daemon is running.
 */
import { closeSync, existsSync, mkdirSync, openSync, rmdirSync } from 'node:fs';
import { setPriority } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { reasonOf } from '../base/errors.ts';
import type { HostId } from '../../crdt/ids.ts';
import {
  guardArguments,
  guardMallocSettings,
  guardNodeFlags,
  guardRunFiles,
  type GuardStart,
} from '../lease/guard-start.ts';
import { supervisorCommand } from '../guard/supervisor.ts';
import type { Log } from '../base/ports.ts';
import { privateDirMode, privateFileMode } from '../store/durable.ts';
import { startProgram } from '../system/start-program.ts';
import { cgroupsOf, directoriesIn } from '../guard/gates/freezer.ts';

/** The locations of the guard's systemd unit, which applies to a daemon that uses the default directories. */
const unitFiles = [
  '/etc/systemd/system/trellis-guard.service',
  '/usr/lib/systemd/system/trellis-guard.service',
];
const unitRunDir = '/run/trellis/guard';

/** Whether systemd starts the guard through its own unit, in which case the daemon must not start it. */
export function isGuardOfServiceManager(start: GuardStart): boolean {
  return (
    start.runDir === unitRunDir && existsSync('/run/systemd/system') && unitFiles.some(existsSync)
  );
}

export function hasGuardProgram(): boolean {
  return existsSync(guardProgram());
}

/**
 * Starts the guard under its supervisor. Connect to its socket to check that it is running. `onEnd` is called when the
 * supervisor exits or fails to start.
 */
export function startGuard(
  start: GuardStart,
  { log, onEnd }: { readonly log: Log; readonly onEnd: () => void },
): void {
  mkdirSync(start.runDir, { recursive: true, mode: privateDirMode });
  const output = openSync(join(start.runDir, guardRunFiles.log), 'a', privateFileMode);
  try {
    const guard = [process.execPath, ...guardNodeFlags, guardProgram(), ...guardArguments(start)];
    const { program, args } = supervisorCommand(start.runDir, guard);
    const { child } = startProgram(program, args, {
      // Use a separate session, so that neither Ctrl-C nor the end of the daemon's session reaches the guard.
      detached: true,
      cwd: '/',
      stdio: ['ignore', output, output],
      env: guardEnvironment(),
    });
    log.info('guard.starting', { pid: child.pid });
    child.once('error', (error) => {
      log.error('guard.not-started', { error: error.message });
      onEnd();
    });
    child.once('exit', (code, signal) => {
      log.warn('guard.ended', { pid: child.pid, status: code ?? signal });
      onEnd();
    });
    child.unref();
    raisePriority(child.pid, log);
  } finally {
    closeSync(output);
  }
}

/**
 * Removes the cgroups of exclusive services after this host has left the cluster, in all cgroup hierarchies and for
 * both cgroup drivers. A cgroup that is still in use is left as it is, because the processes in it must not be thawed
 * here.
 */
export function removeGates(cluster8: string, host: HostId, log: Log): void {
  const pattern = new RegExp(`^trellis-x-${cluster8}-[0-9a-z]+-${host.slice(0, 6)}$`);
  const nameOf = (entry: string): string =>
    entry.replace(/\.slice$/, '').replaceAll(String.raw`\x2d`, '-');
  const tops = existsSync(cgroupRoot) ? [cgroupRoot, ...directoriesIn(cgroupRoot)] : [];
  for (const top of tops) {
    if (!existsSync(top)) continue;
    for (const dir of directoriesIn(top).filter((one) => pattern.test(nameOf(basename(one))))) {
      try {
        for (const cgroup of cgroupsOf(dir).toReversed()) rmdirSync(cgroup);
      } catch (error) {
        log.warn('lease.gate-stays', { gate: basename(dir), error: String(error) });
      }
    }
  }
}

const cgroupRoot = '/sys/fs/cgroup';

/**
 * Raises the CPU priority of the supervisor shell, which the guard process inherits until it sets its own. A restarted
 * guard has only a second to start, and at normal priority startup takes five times as long on a busy host.
 */
function raisePriority(pid: number | undefined, log: Log): void {
  if (pid === undefined) return;
  try {
    setPriority(pid, -20);
  } catch (error) {
    log.warn('guard.priority', { error: reasonOf(error) });
  }
}

/** Returns the path of the guard program: next to the daemon in a bundle, or the source file in development. */
function guardProgram(): string {
  const here = import.meta.filename;
  return here.endsWith('.ts')
    ? join(dirname(here), '..', 'guard', 'main.ts')
    : join(dirname(here), 'guard.mjs');
}

function guardEnvironment(): NodeJS.ProcessEnv {
  const kept = [
    'PATH',
    'TRELLIS_BOOT_ID_PATH',
    'TRELLIS_HARDWARE_ROOT',
    'DOCKER_HOST',
    'NODE_COMPILE_CACHE',
  ];
  // `spawn` leaves out the variables that are undefined.
  const values = kept.map((name) => [name, process.env[name]] as const);
  return { ...guardMallocSettings, ...Object.fromEntries(values) };
}
