/**
 * The deadman process is a watchdog that freezes exclusive workloads when the guard process cannot. It is a 1 MB shell
 * in its own session that reads a deadline for each lease's cgroup from a file on tmpfs, and freezes the cgroup when
 * the deadline passes. The guard extends the deadline with every lease renewal and removes the cgroups that it freezes
 * itself, so the shell acts only if the guard hangs, or was killed and not restarted in time. The shell sleeps until
 * the earliest deadline, for at most half a second.
 *
 * Each guard starts its own deadman, identified by a generation id in the file's first line. The previous deadman exits
 * when it reads a different id. The deadman never thaws or kills; the restarted guard decides what to do with frozen
 * workloads.
 */
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { reasonOf } from '../../base/errors.ts';
import type { Log } from '../../base/ports.ts';
import { overwriteSync } from '../../store/durable.ts';
import type { CgroupTree } from './gates.ts';

export interface DeadmanEntry {
  /** The name of the cgroup directory to freeze, relative to the cgroup root. */
  readonly gate: string;
  /** The time at which to freeze the cgroup, in milliseconds on CLOCK_BOOTTIME. */
  readonly deadlineMs: number;
}

/**
 * The shell script that freezes cgroups whose lease has expired. It freezes such a cgroup again every 50 ms for three
 * seconds and then every 500 ms, because a stalled guard process may still thaw the cgroup late and then be killed.
 *
 * Times are in hundredths of a second, as in /proc/uptime. The script uses only shell built-ins, apart from sleep. At
 * startup it waits up to two seconds for its generation id to appear in the deadline file; until then, the previous
 * instance of the script enforces the deadlines.
 */
const script = `
file=$1 mine=$2 name=$3 value=$4 idle=0 seen=0 early=0
while :; do
  read -r up rest </proc/uptime
  now=\${up%.*}\${up#*.} pause=50 armed=0 generation=
  [ ! -e "$file" ] || {
    read -r generation
    if [ "$generation" = "$mine" ]; then
      while read -r deadline gate; do
        armed=1 left=$((deadline - now))
        if [ "$left" -le 0 ]; then
          echo "$value" >"./$gate/$name"
          if [ "$left" -gt -300 ]; then left=5; else left=50; fi
        fi
        [ "$left" -ge "$pause" ] || pause=$left
      done
    fi
  } <"$file"
  if [ "$generation" = "$mine" ]; then
    seen=1
  else
    early=$((early + 1)) pause=5
    [ "$seen" = 0 ] && [ "$early" -lt 40 ] || exit 0
  fi
  if [ "$armed" = 1 ]; then idle=0; else idle=$((idle + 1)); fi
  [ "$idle" -lt 40 ] || exit 0
  if [ "$pause" -lt 10 ]; then pause=0$pause; fi
  sleep "0.$pause"
done`;

const restartMs = 100;

interface DeadmanOptions {
  /** The path of the deadline file, on tmpfs and private to this guard. */
  readonly path: string;
  /** An id without whitespace that is unique to this guard process. */
  readonly generation: string;
  /** The cgroup hierarchy, or null if this host cannot freeze cgroups and so never runs exclusive workloads. */
  readonly tree: CgroupTree | null;
  readonly log: Log;
}

export class Deadman {
  readonly #options: DeadmanOptions;
  readonly #draftPath: string;
  #text = '';
  #isRunning = false;
  #isClosed = false;
  starts = 0;

  constructor(options: DeadmanOptions) {
    this.#options = options;
    this.#draftPath = `${options.path}.tmp`;
  }

  /**
   * Replaces all deadlines at which cgroups are to be frozen. Throws file system errors, in which case no workload may
   * be thawed.
   */
  arm(entries: readonly DeadmanEntry[]): void {
    const lines = entries.map(({ gate, deadlineMs }) => `${Math.floor(deadlineMs / 10)} ${gate}\n`);
    const text = lines.join('');
    if (text === this.#text && this.starts > 0) return;
    const content = `${this.#options.generation}\n${text}`;
    const hasSpace = this.#draft(content);
    // Start the new watchdog shell before replacing the deadline file. Replacing the file makes the previous shell
    // exit, so in the opposite order, killing this process in between would leave no watchdog.
    if (entries.length > 0) this.#start();
    // If there is no space for a temporary file, overwrite the deadline file in place. At worst, the watchdog shell
    // reads a partial file and freezes a workload for a second, until the next write.
    if (hasSpace) renameSync(this.#draftPath, this.#options.path);
    else overwriteSync(this.#options.path, content);
    this.#text = text;
  }

  /**
   * Writes the new deadlines to a temporary file. Returns false instead of throwing if the file system is full, because
   * that must not cause workloads with valid leases to be frozen.
   */
  #draft(content: string): boolean {
    try {
      writeFileSync(this.#draftPath, content);
      return true;
    } catch (error) {
      rmSync(this.#draftPath, { force: true });
      if (!existsSync(this.#options.path)) throw error;
      return false;
    }
  }

  /**
   * Clears all deadlines during a clean shutdown, after the guard process has frozen the workloads itself. The watchdog
   * shell then exits on its own.
   */
  close(): void {
    // A host that leaves the cluster may already have removed the file.
    if (existsSync(this.#options.path)) this.arm([]);
    this.#isClosed = true;
  }

  #start(): void {
    const { path, generation, tree, log } = this.#options;
    if (this.#isRunning || this.#isClosed || tree === null) return;
    this.#isRunning = true;
    this.starts += 1;
    const { root, freezer } = tree;
    const { name, value } = freezer.closing;
    const args = ['-c', script, 'trellis-deadman', path, generation, name, value];
    const child = spawn('/bin/sh', args, { detached: true, stdio: 'ignore', cwd: root });
    child.unref();
    child.on('error', (error) => log.error('guard.deadman', { error: error.message }));
    child.on('exit', () => {
      this.#isRunning = false;
      // The shell exits on its own only when it has no deadlines. If there are any, it was killed and must be
      // restarted.
      if (this.#text !== '' && this.#isOurs()) setTimeout(() => this.#start(), restartMs).unref();
    });
  }

  /** Whether the deadline file still belongs to this guard, rather than to a newer one. */
  #isOurs(): boolean {
    const { path, generation, log } = this.#options;
    try {
      return readFileSync(path, 'utf8').startsWith(`${generation}\n`);
    } catch (error) {
      log.error('guard.deadman', { error: reasonOf(error) });
      return false;
    }
  }
}
