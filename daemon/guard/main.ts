/**
 * The entry point of `trellis-guard`. It parses arguments, raises the process priority, wires up the components and
 * handles signals.
 */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join, dirname } from 'node:path';
import { asClusterError, errorTable, reasonOf } from '../base/errors.ts';
import { formatJournalLine, isJournalStream } from '../base/journal.ts';
import type { Log } from '../base/ports.ts';
import { systemRandom } from '../base/random.ts';
import { overwriteSync, privateDirMode, writeFileDurablySync } from '../store/durable.ts';
import { lockStateDir } from '../store/lock.ts';
import { version } from '../base/version.ts';
import { GuardCore } from '../lease/core.ts';
import { guardRunFiles, lockedStatus } from '../lease/guard-start.ts';
import { Clocks, readBootId } from './clocks.ts';
import { findCgroupTree, Gates } from './gates/gates.ts';
import { Guard } from './guard.ts';
import { restartVariable } from './supervisor.ts';
import { createGuardLog } from './log.ts';
import { readSettings, usage, type Settings } from './settings.ts';
import { disarmGuard, needsQuarantine, readMachine } from '../store/machine-file.ts';
import { hasRunInBoot } from './memory/durable-state.ts';

async function main(argv: readonly string[]): Promise<void> {
  const settings = readSettings(argv);
  if (settings === 'help' || settings === 'version') {
    process.stdout.write(settings === 'help' ? `${usage}\n` : `${version}\n`);
    return;
  }
  for (const dir of [settings.stateDir, settings.runDir]) {
    mkdirSync(dir, { recursive: true, mode: privateDirMode });
  }
  const clocks = new Clocks();
  const log = createGuardLog(() => clocks.monoMs());
  const lock = lockStateDir(settings.stateDir);
  if (isJournalStream(2)) log.toJournal(2);
  else log.toFile(join(settings.runDir, guardRunFiles.log));
  raisePriority(settings, log);
  const bootId = readBootId(process.env);
  disarmIfCopied(settings.stateDir, bootId, log);
  const tree = findCgroupTree(settings.cgroupRoot);
  const driver =
    settings.cgroupDriver ?? guessDriver(typeof tree === 'string' ? null : tree.version);
  const guard = new Guard({
    settings,
    log,
    clocks,
    random: systemRandom,
    bootId,
    gates: typeof tree === 'string' ? tree : new Gates(tree, { log, driver }),
    makeCore: (start) => new GuardCore(start, systemRandom, clocks.now()),
    exit: (status) => process.exit(status),
  });
  endOnSignals(guard, log);
  await guard.start();
  writePid(join(settings.runDir, guardRunFiles.pid), log);
  log.info('guard.started', { version, pid: process.pid, driver });
  const [restarts, status] = (process.env[restartVariable] ?? '').split(' ');
  if (status !== undefined) log.warn('guard.restarted', { restarts, status });
  // The state directory stays locked until the process exits.
  process.on('exit', () => lock.release());
}

/**
 * Keeps a guard on a copy of another machine's disk from voting. A guard that restarts during a boot does not compare
 * the hardware again, because it must go on enforcing the leases of its predecessor.
 */
function disarmIfCopied(stateDir: string, bootId: string, log: Log): void {
  const machine = readMachine(dirname(stateDir));
  if (machine?.isDuplicate !== true && hasRunInBoot(stateDir, bootId)) return;
  if (needsQuarantine(machine) && disarmGuard(stateDir)) log.warn('guard.quarantined', {});
}

/** Writes the PID file. It is only for users and scripts, so a full disk must not prevent the guard from starting. */
function writePid(path: string, log: Log): void {
  const text = `${process.pid}\n`;
  try {
    writeFileDurablySync(path, Buffer.from(text));
  } catch (error) {
    log.error('guard.pid-not-written', { error: reasonOf(error) });
    attempt(log, 'guard.pid-not-written', 'in place', () => overwriteSync(path, text));
  }
}

/**
 * Guesses the container engine's cgroup driver. Engines default to the systemd driver if systemd is running and the
 * host has cgroup v2.
 */
function guessDriver(cgroups: 'v1' | 'v2' | null): 'cgroupfs' | 'systemd' {
  return cgroups === 'v2' && existsSync('/run/systemd/system') ? 'systemd' : 'cgroupfs';
}

/**
 * Raises the guard process's scheduling priority and protects it from the OOM killer. If the kernel denies a step, the
 * guard may be slow under load and lose a lease, but two hosts still never run the same workload.
 */
function raisePriority(settings: Settings, log: Log): void {
  attempt(log, 'guard.priority', 'oom', () => writeFileSync('/proc/self/oom_score_adj', '-1000'));
  attempt(log, 'guard.priority', 'nice', () => setPriority(0, -20));
  if (!settings.isRealtime) return;
  // Give all threads the lowest real-time priority. Child processes start with normal scheduling.
  const child = spawn('chrt', ['-R', '-a', '-r', '-p', '1', String(process.pid)], {
    stdio: 'ignore',
  });
  child.on('error', (error) => log.warn('guard.priority', { what: 'chrt', error: error.message }));
}

function attempt(log: Log, event: string, what: string, act: () => void): void {
  try {
    act();
  } catch (error) {
    log.warn(event, { what, error: reasonOf(error) });
  }
}

function endOnSignals(guard: Guard, log: Log): void {
  let isStopping = false;
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) {
    process.on(signal, () => {
      if (isStopping) return;
      isStopping = true;
      log.info('guard.stopping', { signal });
      guard.shutDownGracefully().then(
        () => process.exit(0),
        (error: unknown) => {
          log.error('guard.stop-failed', { error: reasonOf(error) });
          process.exit(1);
        },
      );
    });
  }
}

try {
  await main(process.argv.slice(2));
} catch (error) {
  const fault = asClusterError(error);
  const message = `error ${fault.code}: ${fault.message}`;
  const stack = fault.code === 'INTERNAL' && error instanceof Error ? error.stack : undefined;
  if (isJournalStream(2)) process.stderr.write(formatJournalLine('error', message, { stack }));
  else process.stderr.write(stack === undefined ? `${message}\n` : `${message}\n${stack}\n`);
  process.exit(fault.code === 'STATE_LOCKED' ? lockedStatus : errorTable[fault.code].exit);
}
