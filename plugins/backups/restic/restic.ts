/** Runs restic for one repository. Failures are ClusterErrors that say what to do next; see `errors.ts`. */
import { mkdir, rm, symlink, writeFile, mkdtempDisposable } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { readText } from '../../../daemon/system/atomic-file.ts';
import { programPath } from '../../../daemon/system/install-package.ts';
import type { InstallOptions } from '../../shared/installation.ts';
import { failure, problemIn, resticError } from './errors.ts';
import { abandonedHostname, mayUnlockAsSystem, withHostname } from './locks.ts';
import { prepare, sshLog, type ResticHost, type Setup } from './setup.ts';
import type { RepositorySpec } from '../schema/kind.ts';
import { startProgram } from '../../../daemon/system/start-program.ts';
import type { CommandResult } from '../../../daemon/system/launcher.ts';

export interface ResticOptions extends InstallOptions {
  /** Stops restic, and makes the call reject with the signal's reason. */
  readonly signal: AbortSignal;
  /** How long one run of restic may take. By default, there is no limit. */
  readonly timeoutMs?: number;
  /** The working directory. restic sees it as `as`, a name that stays the same even if the directory changes. */
  readonly cwd?: { readonly path: string; readonly as: string };
  readonly input?: Uint8Array;
  /** Receives each line of stdout, which is then not collected. */
  readonly onLine?: (line: string) => void;
  /** How long to wait for another process to unlock the repository. Defaults to 30 minutes. */
  readonly lockWaitMs?: number;
}

const lockWaitMsDefault = 31 * 60_000;
/** From version 0.18, restic would try to open a repository for 15 minutes. */
const openRetryMs = 10_000;
const killAfterMs = 3_000;
const stderrCharsMax = 64 << 10;
/** `restic backup` made a snapshot, but could not read every file. */
export const incompleteCode = 3;

export class Restic {
  readonly repository: RepositorySpec;
  readonly #host: ResticHost;

  constructor(host: ResticHost, repository: RepositorySpec) {
    this.#host = host;
    this.repository = repository;
  }

  /** Returns restic for the same repository, with another password than the one in its secret. */
  withPassword(text: string): Restic {
    const credential: ResticHost['secrets']['credential'] = (name) =>
      name === this.repository.passwordSecret
        ? { name, version: '', text, isNeeded: false }
        : this.#host.secrets.credential(name);
    return new Restic({ ...this.#host, secrets: { credential } }, this.repository);
  }

  /** Runs a restic command, such as `['restore', ID, '--target', DIR]`, and returns its stdout. */
  async run(args: readonly string[], options: ResticOptions): Promise<string> {
    return (await this.runAllowing([], args, options)).stdout;
  }

  /** Like `run`, but also accepts the given exit codes. */
  async runAllowing(
    codes: readonly number[],
    args: readonly string[],
    options: ResticOptions,
  ): Promise<CommandResult> {
    const { runDir } = this.#host;
    await mkdir(runDir, { recursive: true, mode: 0o700 });
    await using dir = await mkdtempDisposable(join(runDir, 'restic-'));
    const setup = await prepare(this.#host, this.repository, dir.path, options);
    const result = await runUnlocked(await withAlias(setup, runDir, options), args, options);
    if (result.code === 0 || codes.includes(result.code ?? 0)) return result;
    const ofSsh = setup.masker.mask((await readText(join(dir.path, sshLog))) ?? '');
    throw resticError(this.repository, args[0] ?? '', ofSsh + result.stderr);
  }
}

/**
 * restic compares files with the last snapshot of the same path, and takes the path from PWD. With a link of a fixed
 * name, it reads only the changed files of each new btrfs snapshot.
 */
async function withAlias(setup: Setup, runDir: string, { cwd }: ResticOptions): Promise<Setup> {
  if (cwd === undefined) return setup;
  const link = join(runDir, cwd.as);
  await mkdir(dirname(link), { recursive: true });
  await rm(link, { force: true });
  await symlink(cwd.path, link);
  return { ...setup, env: { ...setup.env, PWD: link } };
}

/** Retries while the repository is locked, and removes stale locks in between. */
async function runUnlocked(
  setup: Setup,
  args: readonly string[],
  options: ResticOptions,
): Promise<CommandResult> {
  const { signal, progress, lockWaitMs = lockWaitMsDefault } = options;
  const { hostId, clock, timers } = setup.host;
  const endMs = clock.monotonicMs() + lockWaitMs;
  const unlocked = new Set<string>();
  for (let attempt = 0; ;) {
    const result = await runOnce(setup, args, options);
    if (result.code === 0 || problemIn(result.stderr) !== 'locked') return result;
    const hostname = setup.hostname === null ? undefined : abandonedHostname(hostId, result.stderr);
    if (hostname !== undefined && !unlocked.has(hostname)) {
      unlocked.add(hostname);
      await runOnce({ ...setup, hostname }, ['unlock'], { signal });
      continue;
    }
    if (attempt > 0 && clock.monotonicMs() >= endMs) return result;
    if (attempt === 1) progress?.('waiting for another restic process to unlock the repository');
    // Random delays keep hosts that started together from blocking each other again.
    await timers.sleep(Math.min(attempt++, 15) * 2_000 * Math.random(), signal);
    await removeExpiredLocks(setup, signal);
  }
}

async function removeExpiredLocks(setup: Setup, signal: AbortSignal): Promise<void> {
  const run = async (args: readonly string[]): Promise<string | null> => {
    const { code, stdout } = await runOnce(setup, args, { signal });
    return code === 0 ? stdout : null;
  };
  if (setup.hostname !== null || (await mayUnlockAsSystem(run, setup.host.clock.wallMs())))
    await run(['unlock']);
}

/** Whether a line of stderr reports an error that restic would retry for minutes in vain. */
function isFinal(line: string, elapsedMs: number): boolean {
  const problem = problemIn(line);
  if (!/^Stat\(<config.* returned error/.test(line)) return problem === 'full';
  return problem === 'denied' || problem === 'missing' || elapsedMs > openRetryMs;
}

async function runOnce(
  setup: Setup,
  args: readonly string[],
  { signal, cwd, input, onLine, progress, timeoutMs }: ResticOptions,
): Promise<CommandResult> {
  signal.throwIfAborted();
  // An orphaned restic would go on using directories that the next daemon deletes or fills.
  const tied = programPath('setpriv') === undefined ? [] : ['setpriv', '--pdeathsig', 'KILL', '--'];
  const command = [...tied, 'restic', ...setup.args, ...args];
  const [program = '', ...words] =
    setup.hostname === null ? command : withHostname(setup.hostname, command);
  const { clock, timers } = setup.host;
  const startedMs = clock.monotonicMs();
  const { child, ended } = startProgram(program, words, { env: setup.env, cwd: cwd?.path ?? '/' });
  const timeout = timeoutMs === undefined ? null : timers.timeout(timeoutMs);
  let [stdout, stderr] = ['', ''];
  let isStopping = false;
  // SIGINT lets restic remove its lock.
  const stop = (): void => {
    if (isStopping) return;
    isStopping = true;
    child.kill('SIGINT');
    void timers.within(killAfterMs, ended, () => child.kill('SIGKILL'));
  };
  for (const one of [signal, timeout]) one?.addEventListener('abort', stop);
  const note = (error: Error): void => void (stderr = `${error.message}\n${stderr}`);
  // Otherwise restic would inherit the daemon's protection from the out-of-memory killer.
  if (child.pid !== undefined) writeFile(`/proc/${child.pid}/oom_score_adj`, '500').catch(note);
  child.stdin.on('error', note).end(input);
  createInterface(child.stdout).on('line', onLine ?? ((line) => (stdout += `${line}\n`)));
  createInterface(child.stderr).on('line', (line) => {
    // What restic prints after an interruption would hide the cause.
    if (isStopping) return;
    stderr = `${stderr}${line}\n`.slice(-stderrCharsMax);
    if (isFinal(line, clock.monotonicMs() - startedMs)) return stop();
    const [, cause] = /returned error, retrying after \S+ (.*)/.exec(line) ?? [];
    if (cause !== undefined) progress?.(`retrying: ${setup.masker.mask(cause).slice(0, 200)}`);
  });
  child.on('error', note);
  const { code, signal: killedBy } = await ended;
  for (const one of [signal, timeout]) one?.removeEventListener('abort', stop);
  signal.throwIfAborted();
  if (timeout?.aborted === true)
    throw failure('unreachable', 'the repository does not respond', 'check its server and URL');
  if (killedBy !== null) stderr += `Fatal: restic was killed by ${killedBy}\n`;
  return { code, stdout, stderr: setup.masker.mask(stderr) };
}
