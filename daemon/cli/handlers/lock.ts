/**
 * Implements `trellis lock NAME -- CMD`, which runs CMD while holding a cluster-wide lease.
 *
 * The lease is managed by this host's guard process, which keeps it for as long as our connection is open. CMD runs in
 * a cgroup that the guard controls (the "gate"), so the guard can freeze and kill CMD and its descendants if the lease
 * is lost. If this CLI process dies, the guard kills everything in the cgroup and then releases the lease.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, errorTable, type ErrorCode } from '../../base/errors.ts';
import type { FromGuard, GuardReply } from '../../lease/guard-api.ts';
import type { LockTicket } from '../../answers/lease.ts';
import { version } from '../../base/version.ts';
import { GuardConnection } from '../guard-connection.ts';
import type { Run } from '../../commands/spec.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../base/clock.ts';
import { unlessFailing } from '../../base/system-calls.ts';
import { printAnswer } from '../show.ts';

const waitMsDefault = 30_000;
/** Upper limit for `--wait`, because a timer longer than 2^31 ms would fire immediately. */
const waitMsMax = 24 * 86_400_000;
/** Extra time that the guard process gets to answer a lease request, on top of the user's `--wait` time. */
const answerSlackMs = 10_000;
/**
 * Maximum time to wait for the lease to be released. If the command's processes cannot all be killed by then, the lease
 * stays held and the CLI exits anyway.
 */
const releaseMsMax = 15_000;
/**
 * How long to wait for a "lease lost" notification after the command is killed. The guard process kills the command
 * first, so its notification can arrive slightly later.
 */
const lossNoticeMs = 1_000;
const waitingNoteMs = 1_000;
const outputCharsMax = 16 << 20;
/** How long to wait for remaining output after the command exits. */
const lastOutputMs = 500;
const retryMs = 200;
const newGuardMsMax = 5_000;
const notEntered = 125;
/** Message ID of the request that releases the lease. Requests to acquire the lease use higher IDs. */
const releaseId = 1;

/**
 * Shell script that joins the lease's cgroups and then executes the command. `$1` is the number of cgroups, and `$2` is
 * a file with the lease's epoch, a number that increases with every new holder. If the epoch has changed, the cgroups
 * now belong to another command and the script exits with 125. If the lease changes hands after this check, the process
 * is killed.
 */
const enterGate = [
  'n=$1; file=$2; shift 2',
  'while [ "$n" -gt 0 ]; do echo $$ > "$1" || exit 125; shift; n=$((n-1)); done',
  'read -r epoch < "$file" && [ "$epoch" = "$TRELLIS_EPOCH" ] || exit 125',
  'exec "$@"',
].join('; ');

const forwardedSignals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

type Granted = GuardReply & { readonly isOk: true };

export async function run(run: Run): Promise<number> {
  const { name, cmd, waitMs: given, ...rest } = run.params;
  const waitMs = Math.min(typeof given === 'number' ? given : waitMsDefault, waitMsMax);
  const ticket = await run.client.call('lock/prepare', { ...rest, name });
  const guard = await GuardConnection.open(ticket.socket);
  const lock = new Lock(run, ticket, guard);
  try {
    const granted = await lock.acquire(waitMs);
    if (granted === null) return 128 + lock.interruptedBy;
    return await lock.runCommand(granted, cmd as readonly string[]);
  } finally {
    await lock.giveBack();
  }
}

class Lock {
  interruptedBy = 0;
  readonly #run: Run;
  readonly #ticket: LockTicket;
  readonly #guard: GuardConnection;
  readonly #onSignal = (signal: NodeJS.Signals) => this.#signalled(signal);
  readonly #reply = Promise.withResolvers<GuardReply>();
  readonly #released = Promise.withResolvers<void>();
  readonly #interrupted = Promise.withResolvers<null>();
  readonly #lost = Promise.withResolvers<string>();
  #child: ChildProcess | null = null;
  #isGranted = false;
  #epoch: number | null = null;
  #askId = releaseId;
  #deadlineMs = 0;
  /**
   * Until this time, lease requests that fail with GUARD_UNREACHABLE are retried, because a guard process that has just
   * started may not have its configuration yet.
   */
  #newUntilMs = 0;
  readonly #timers = new Timers(systemClock);

  constructor(run: Run, ticket: LockTicket, guard: GuardConnection) {
    this.#run = run;
    this.#ticket = ticket;
    this.#guard = guard;
    guard.onMessage((message) => this.#onMessage(message));
    void guard.closed.then(() => this.#lost.resolve('the guard process exited'));
    for (const signal of forwardedSignals) process.on(signal, this.#onSignal);
  }

  /**
   * Acquires the lease, or returns null if a signal interrupts the wait. Throws LEASE_TIMED_OUT, or the error with
   * which the request was rejected.
   */
  async acquire(waitMs: number): Promise<Granted | null> {
    const { lease, guardApiVersion } = this.#ticket;
    this.#deadlineMs = performance.now() + waitMs;
    this.#newUntilMs = performance.now() + newGuardMsMax;
    this.#guard.send({ kind: 'hello', v: guardApiVersion, version });
    this.#requestLease(waitMs);
    this.#timers.after(waitingNoteMs, () => this.#run.terminal.note(`waiting for ${lease.title}`));
    const gone = this.#lost.promise.then((reason): never => {
      throw new ClusterError('GUARD_UNREACHABLE', { host: 'here', reason });
    });
    try {
      const first = Promise.race([this.#reply.promise, this.#interrupted.promise, gone]);
      const reply = await this.#timers.within(waitMs + newGuardMsMax + answerSlackMs, first, () => {
        throw this.#timedOut(waitMs, 'the guard process did not respond');
      });
      this.#isGranted = reply?.isOk === true;
      if (reply === null || reply.isOk) return reply;
      throw this.#refused(reply, waitMs);
    } finally {
      this.#timers.stop();
    }
  }

  /**
   * Runs the command in the cgroup that is frozen if the lease is lost, and returns its exit code. Throws LEASE_LOST,
   * or GATE_FAULT if the cgroup cannot be used.
   */
  async runCommand(granted: Granted, cmd: readonly string[]): Promise<number> {
    const { gateProcs = [], leaseDir = '', epoch = 0 } = granted;
    const { options } = this.#run;
    const { name, title } = this.#ticket.lease;
    const lost = (reason: string): Error => new ClusterError('LEASE_LOST', { name: title, reason });
    if (gateProcs.length === 0)
      throw new ClusterError('GATE_FAULT', {
        host: 'here',
        reason:
          'the guard process granted the lock without a cgroup in which to run the command, so the command could not be stopped if the lock were lost',
      });
    if (this.interruptedBy !== 0) return 128 + this.interruptedBy;
    const epochFile = join(leaseDir, 'epoch');
    const isOurs = (): boolean => read(epochFile)?.trim() === String(epoch);
    const child = spawn(
      '/bin/sh',
      ['-c', enterGate, 'trellis-lock', String(gateProcs.length), epochFile, ...gateProcs, ...cmd],
      {
        stdio: options.isJson ? ['inherit', 'pipe', 'pipe'] : 'inherit',
        env: { ...process.env, TRELLIS_EPOCH: String(epoch), TRELLIS_LEASE_DIR: leaseDir },
      },
    );
    this.#child = child;
    const kept = keepOutput(child);
    const ended = exitOf(child);
    const first = await Promise.race([ended, this.#lost.promise]);
    if (typeof first === 'string')
      await killAll(child, ended, () => (isOurs() ? pidsIn(gateProcs) : []));
    const code = await ended;
    this.#child = null;
    const reason = typeof first === 'string' ? first : await this.#lossReason(code);
    if (reason !== null) throw lost(reason);
    if (code === notEntered && gateProcs.some((file) => read(file) === null))
      throw new ClusterError('GATE_FAULT', {
        host: 'here',
        reason: 'the command could not be moved into the cgroup that stops it if the lock is lost',
      });
    if (code === notEntered && !isOurs()) throw lost('it expired before the command started');
    if (options.isJson) printAnswer(this.#run, { name, epoch, exitCode: code, ...kept });
    return code;
  }

  /**
   * Releases the lease and waits, up to a timeout, for confirmation that the command's remaining processes have been
   * killed.
   */
  async giveBack(): Promise<void> {
    for (const signal of forwardedSignals) process.off(signal, this.#onSignal);
    // If the lease was never granted, there is no release to wait for.
    if (!this.#isGranted) return this.#guard.destroy();
    const { name } = this.#ticket.lease;
    const command = { kind: 'release', name, reason: 'the command exited' } as const;
    this.#guard.send({ kind: 'command', id: releaseId, command });
    const released = Promise.race([this.#released.promise, this.#guard.closed]);
    await this.#timers.within(releaseMsMax, released, () => null);
    this.#guard.destroy();
  }

  #onMessage(message: FromGuard): void {
    if (message.kind === 'reply' && message.id === releaseId) this.#released.resolve();
    else if (message.kind === 'reply') this.#onAcquireReply(message.reply);
    if (message.kind !== 'notice') return;
    const { notice } = message;
    if (notice.kind !== 'closed' || notice.name !== this.#ticket.lease.name) return;
    // Ignore notifications meant for another command on this host that held the lock before us.
    if (notice.epoch !== this.#epoch) return;
    // The lease counts as lost only once the command's processes are killed. If they are merely frozen, they resume
    // when the lease is next renewed.
    if (notice.isKilled) this.#lost.resolve(notice.why === '' ? 'it expired' : notice.why);
  }

  #requestLease(waitMs: number): void {
    const { lease } = this.#ticket;
    this.#askId += 1;
    const command = { kind: 'acquire', lease, waitMs } as const;
    this.#guard.send({ kind: 'command', id: this.#askId, command });
  }

  /**
   * Handles the reply to a lease request. Retries if another command on this host holds the lock, because such a
   * request is rejected immediately instead of being queued. Also retries if the guard process, which grants the
   * request, has just started and is not configured yet.
   */
  #onAcquireReply(reply: GuardReply): void {
    const now = performance.now();
    const leftMs = this.#deadlineMs - now;
    if (reply.isOk) this.#epoch = reply.epoch ?? 0;
    const isBusy = !reply.isOk && reply.code === 'LEASE_BUSY' && leftMs > retryMs;
    const isNew = !reply.isOk && reply.code === 'GUARD_UNREACHABLE' && now < this.#newUntilMs;
    if (!isBusy && !isNew) return this.#reply.resolve(reply);
    const waitMs = Math.max(0, Math.round(leftMs - retryMs));
    this.#timers.after(retryMs, () => this.#requestLease(waitMs));
  }

  #signalled(signal: NodeJS.Signals): void {
    if (this.#child === null) {
      this.interruptedBy = constants.signals[signal];
      this.#interrupted.resolve(null);
      return;
    }
    // A terminal already delivers these signals to the command, so do not forward them again.
    const isOfTerminal = signal === 'SIGINT' || signal === 'SIGQUIT';
    if (!(isOfTerminal && process.stdin.isTTY)) this.#child.kill(signal);
  }

  /**
   * Returns why the lease was lost, or null if it was not. If the command died from SIGKILL, a lost lease is the most
   * likely cause, so this waits briefly for the notification.
   */
  async #lossReason(code: number): Promise<string | null> {
    if (code !== 128 + constants.signals.SIGKILL) return null;
    return Promise.race([this.#lost.promise, sleep(lossNoticeMs, null)]);
  }

  #refused(reply: GuardReply & { isOk: false }, waitMs: number): ClusterError {
    const { code, details } = reply;
    const { hosts, lease } = this.#ticket;
    const { holder } = details;
    const host = typeof holder === 'string' ? (hosts[holder] ?? 'another host') : null;
    const reported =
      host === null ? (details['reason'] ?? details['why']) : `it is held by ${host}`;
    const reason =
      typeof reported === 'string' ? reported : (reasons[code] ?? 'the request was rejected');
    if (Object.hasOwn(reasons, code)) return this.#timedOut(waitMs, reason);
    if (!Object.hasOwn(errorTable, code))
      return new ClusterError('INTERNAL', {
        reason: `unexpected error code ${code} from the guard process`,
      });
    return new ClusterError(code as ErrorCode, {
      ...details,
      host: 'here',
      reason,
      name: lease.title,
    });
  }

  #timedOut(waitMs: number, reason: string): ClusterError {
    const { title } = this.#ticket.lease;
    return new ClusterError('LEASE_TIMED_OUT', { name: title, seconds: waitMs / 1_000, reason });
  }
}

/** Error codes that mean the lease could not be acquired in time, with their default explanations. */
const reasons: Readonly<Record<string, string>> = {
  LEASE_BUSY: 'another host holds it',
  LEASE_TIMED_OUT: 'another host holds it',
  TIMED_OUT: 'another host holds it',
  NO_QUORUM: 'a majority of the hosts that vote on leases cannot be reached',
};

function keepOutput(child: ChildProcess): { stdout: string; stderr: string } {
  const kept = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream]?.setEncoding('utf8').on('data', (text: string) => {
      if (kept[stream].length < outputCharsMax) kept[stream] += text;
    });
  }
  return kept;
}

/** Resolves to the child's exit code. As in a shell, a process killed by a signal yields 128 plus the signal number. */
function exitOf(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once('error', (error) =>
      reject(
        new ClusterError('COMMAND_FAILED', { command: '/bin/sh', reason: error.message }, error),
      ),
    );
    child.once('exit', (code, signal) => {
      const exitCode = signal === null ? (code ?? 1) : 128 + constants.signals[signal];
      const timer = setTimeout(() => resolve(exitCode), lastOutputMs);
      // Wait for the end of the output only briefly, because background processes started by the command may keep it
      // open. Those processes are killed when the lease is released.
      child.once('close', () => {
        clearTimeout(timer);
        resolve(exitCode);
      });
    });
  });
}

/**
 * Kills the command and the other processes in the lease's cgroup. The guard process normally does this, but it may
 * have died. The `others` callback lists those processes, and must first check that we still own the cgroup, because
 * another command may have taken it over while this process was stalled.
 */
async function killAll(
  child: ChildProcess,
  ended: Promise<number>,
  others: () => readonly number[],
): Promise<void> {
  const isOver = ended.then(() => true);
  for (let round = 0; round < 50; round++) {
    child.kill('SIGKILL');
    // A process may already have exited.
    for (const pid of others()) unlessFailing(() => process.kill(pid, 'SIGKILL'), false);
    if (await Promise.race([isOver, sleep(100, false)])) return;
  }
}

function pidsIn(gateProcs: readonly string[]): number[] {
  const lines = gateProcs.flatMap((file) => (read(file) ?? '').split('\n'));
  return lines
    .map(Number)
    .filter((pid) => Number.isSafeInteger(pid) && pid > 1 && pid !== process.pid);
}

function read(file: string): string | null {
  // The file may be gone, because the lease's cgroup is removed once its processes have been killed.
  return unlessFailing(() => readFileSync(file, 'utf8'), null);
}
