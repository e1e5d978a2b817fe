/**
 * Manages gates. A gate is a cgroup that contains all of an exclusive lease's workload (the container engine creates
 * its containers under it) and is frozen unless the lease is valid. A process added to a frozen gate does not run, so a
 * late container start is harmless and fencing never needs to call the engine.
 *
 * Only one operation per gate is current. A newer one makes an older one, which may still be killing processes, give
 * up.
 */
import { execFile } from 'node:child_process';
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { GateResult } from '../../lease/core-api.ts';
import type { Log } from '../../base/ports.ts';
import { isNotFound } from '../../store/durable.ts';
import { CgroupV1 } from './cgroup-v1.ts';
import { CgroupV2 } from './cgroup-v2.ts';
import { cgroupsOf, type Freezer } from './freezer.ts';
import { codeOf } from './cgroup-processes.ts';

/**
 * How long `clear` keeps trying to kill a cgroup's processes. After that, a stronger fencing method, such as rebooting
 * the host, may be used.
 */
export const clearLimitMs = 2_000;
const settleLimitMs = 2_000;
/** The polling interval while waiting for a cgroup to change state. */
const pollMs = 2;
/**
 * In cgroup v1, how long a cgroup stays thawed so that its killed processes can exit, before it is frozen and checked
 * again.
 */
const dyingMs = 50;

export type CgroupDriver = 'cgroupfs' | 'systemd';

export interface CgroupTree {
  readonly version: 'v1' | 'v2';
  readonly root: string;
  readonly freezer: Freezer;
  /**
   * The roots of the other cgroup v1 hierarchies, where container engines leave empty directories named after a lease's
   * cgroup.
   */
  readonly others: readonly string[];
}

/**
 * Finds the cgroup hierarchy to use, or returns the reason why this host cannot freeze. Tests can pass their own cgroup
 * directory as `root`.
 */
export function findCgroupTree(root: string | null, mount = '/sys/fs/cgroup'): CgroupTree | string {
  const place = root ?? (existsSync(join(mount, 'freezer')) ? join(mount, 'freezer') : mount);
  if (!existsSync(join(place, 'cgroup.procs'))) return `${place} is not a cgroup directory`;
  if (!isWritable(place))
    return `${place} is not writable; the guard process must run as root with access to the host's cgroups, which a container does not have`;
  if (existsSync(join(place, 'cgroup.controllers'))) {
    return { version: 'v2', root: place, freezer: new CgroupV2(), others: [] };
  }
  const others =
    root === null
      ? readdirSync(mount)
          .filter((name) => name !== 'freezer' && name !== 'unified')
          .map((name) => join(mount, name))
          .filter((dir) => existsSync(join(dir, 'cgroup.procs')))
      : [];
  return { version: 'v1', root: place, freezer: new CgroupV1(), others };
}

/**
 * Whether the cgroup directory is writable. This is checked even if the freezer self-test passed earlier in this boot,
 * because the test may have run on the host while this process runs in a container.
 */
function isWritable(dir: string): boolean {
  try {
    accessSync(dir, constants.W_OK);
    return true;
  } catch {
    // Whether the cause is a missing permission or a read-only mount, nothing can be frozen here.
    return false;
  }
}

/**
 * Returns the systemd slice name for a lease's cgroup. Dashes are escaped, because systemd would nest
 * 'trellis-x-a.slice' three levels deep.
 */
export function sliceName(gate: string): string {
  return `${gate.replaceAll('-', '\\x2d')}.slice`;
}

export class Gates {
  readonly tree: CgroupTree;
  readonly #log: Log;
  readonly #driver: CgroupDriver;
  readonly #operations = new Map<string, number>();

  constructor(tree: CgroupTree, options: { readonly log: Log; readonly driver: CgroupDriver }) {
    this.tree = tree;
    this.#log = options.log;
    this.#driver = options.driver;
  }

  dirOf(gate: string): string {
    return join(this.tree.root, this.#driver === 'systemd' ? sliceName(gate) : gate);
  }

  /** Returns the files to which a PID must be written to move that process into the lease's cgroup. */
  procsFiles(gate: string): readonly string[] {
    return [join(this.dirOf(gate), 'cgroup.procs')];
  }

  /** Creates the lease's cgroup in the frozen state if it does not exist. Throws kernel errors. */
  ensure(gate: string): void {
    const dir = this.dirOf(gate);
    if (existsSync(dir)) return;
    mkdirSync(dir);
    this.tree.freezer.freeze(dir);
    if (this.#driver === 'systemd') this.#keepSlice(gate);
  }

  /** Requests a freeze immediately, without waiting. A later `freeze` or `clear` verifies it. */
  shut(gate: string): void {
    try {
      this.tree.freezer.freeze(this.dirOf(gate));
    } catch (error) {
      if (!isNotFound(error))
        this.#log.error('gate.failed', { act: 'shut', gate, error: String(error) });
    }
  }

  async freeze(gate: string): Promise<GateResult> {
    const turn = this.#startOperation(gate);
    const dir = this.dirOf(gate);
    return this.#guarded('freeze', gate, async () => {
      this.ensure(gate);
      const isDone = await this.#until(turn, settleLimitMs, () => {
        // Repeat the request on every poll, to catch processes that just entered the cgroup or were in a system call.
        this.tree.freezer.freeze(dir);
        return this.tree.freezer.isFrozen(dir);
      });
      return isDone ? 'frozen' : 'failed';
    });
  }

  async thaw(gate: string): Promise<GateResult> {
    const turn = this.#startOperation(gate);
    const dir = this.dirOf(gate);
    return this.#guarded('thaw', gate, async () => {
      this.ensure(gate);
      this.tree.freezer.thaw(dir);
      const isDone = await this.#until(turn, settleLimitMs, () => this.tree.freezer.isThawed(dir));
      return isDone ? 'open' : 'failed';
    });
  }

  /**
   * Kills all processes in the lease's cgroup. Returns 'empty' only after verifying that the cgroup is frozen and
   * empty.
   */
  async clear(gate: string): Promise<GateResult> {
    const turn = this.#startOperation(gate);
    const dir = this.dirOf(gate);
    const { freezer } = this.tree;
    return this.#guarded('clear', gate, async () => {
      this.ensure(gate);
      const endMs = performance.now() + clearLimitMs;
      let isDone = false;
      while (!isDone && performance.now() < endMs && turn()) {
        isDone = await this.#clearOnce(turn, dir);
      }
      // A newer operation on the same cgroup has started, so give up and leave the cgroup's state to that operation.
      if (!turn()) return 'failed';
      freezer.freeze(dir);
      return isDone ? 'empty' : 'populated';
    });
  }

  async #clearOnce(isMine: () => boolean, dir: string): Promise<boolean> {
    const { freezer } = this.tree;
    const isFrozen = await this.#until(isMine, dyingMs, () => {
      freezer.freeze(dir);
      return freezer.isFrozen(dir);
    });
    if (!isMine()) return false;
    if (isFrozen && !freezer.isPopulated(dir)) return true;
    // Kill the processes even if they did not freeze.
    freezer.kill(dir);
    // Every process has a pending SIGKILL, so none runs its own code again when thawed.
    freezer.letDie(dir);
    await this.#until(isMine, dyingMs, () => {
      if (!freezer.isPopulated(dir)) return true;
      // Kill again, because a new process may have entered the cgroup while it was thawed.
      freezer.kill(dir);
      return false;
    });
    return false;
  }

  /**
   * Kills processes that were added to a frozen cgroup, without thawing it. Does not cancel other operations on the
   * cgroup.
   */
  async expel(gate: string): Promise<void> {
    const dir = this.dirOf(gate);
    const { freezer } = this.tree;
    await this.#guarded('expel', gate, async () => {
      freezer.expel(dir);
      const isDone = await this.#until(
        () => true,
        dyingMs,
        () => freezer.cleanUpExpelled(dir),
      );
      return isDone ? 'empty' : 'populated';
    });
  }

  /**
   * Returns whether the lease's cgroup is thawed (`open`), frozen (`closed`) or missing (`absent`). The container
   * engine would recreate a missing one unfrozen.
   */
  stands(gate: string): 'open' | 'closed' | 'absent' {
    try {
      return this.tree.freezer.isThawed(this.dirOf(gate)) ? 'open' : 'closed';
    } catch (error) {
      if (isNotFound(error)) return 'absent';
      throw error;
    }
  }

  look(gate: string): GateResult {
    const dir = this.dirOf(gate);
    try {
      return this.tree.freezer.isPopulated(dir) ? 'populated' : 'empty';
    } catch (error) {
      if (isNotFound(error)) return 'empty';
      this.#log.warn('gate.look-failed', { gate, error: String(error) });
      return 'failed';
    }
  }

  /**
   * Removes a lease's empty cgroup, along with any directories of the same name that container engines left in other
   * hierarchies.
   */
  remove(gate: string): void {
    this.#startOperation(gate);
    this.tree.freezer.cleanUpExpelled(this.dirOf(gate));
    const name = this.#driver === 'systemd' ? sliceName(gate) : gate;
    for (const root of [this.tree.root, ...this.tree.others]) removeTree(join(root, name));
    this.#operations.delete(gate);
    if (this.#driver === 'systemd') this.#systemctl('stop', name);
  }

  /** Lists the names of the existing lease cgroups, under the naming scheme of either cgroup driver. */
  list(isOurs: (gate: string) => boolean): string[] {
    return readdirSync(this.tree.root)
      .map((name) => name.replace(/\.slice$/, '').replaceAll('\\x2d', '-'))
      .filter(isOurs)
      .toSorted();
  }

  #startOperation(gate: string): () => boolean {
    const turn = (this.#operations.get(gate) ?? 0) + 1;
    this.#operations.set(gate, turn);
    return () => this.#operations.get(gate) === turn;
  }

  /**
   * Polls until `check` passes. Returns false on timeout or if a newer operation took over. The first few polls have no
   * delay.
   */
  async #until(isMine: () => boolean, limitMs: number, check: () => boolean): Promise<boolean> {
    const endMs = performance.now() + limitMs;
    for (let polls = 0; ; polls += 1) {
      if (!isMine()) return false;
      if (check()) return true;
      if (performance.now() >= endMs) return false;
      if (polls > 2) await pause(pollMs);
      else await new Promise((resolve) => setImmediate(resolve));
    }
  }

  async #guarded(act: string, gate: string, run: () => Promise<GateResult>): Promise<GateResult> {
    try {
      return await run();
    } catch (error) {
      this.#log.error('gate.failed', { act, gate, error: String(error) });
      return 'failed';
    }
  }

  /**
   * Starts a systemd unit that keeps the slice's cgroup from being removed while it is empty. Freezing works without
   * the unit, so this does not wait for it.
   */
  #keepSlice(gate: string): void {
    const unit = sliceName(gate);
    const text = `[Unit]\nDescription=Trellis gate ${gate}\nDefaultDependencies=no\n\n[Slice]\n`;
    try {
      mkdirSync(unitDir, { recursive: true });
      writeFileSync(join(unitDir, unit), text);
    } catch (error) {
      this.#log.warn('gate.unit-failed', { gate, error: String(error) });
      return;
    }
    this.#systemctl('start', unit);
  }

  #systemctl(verb: 'start' | 'stop', unit: string): void {
    const arguments_ = ['--no-block', verb, unit];
    execFile('systemctl', arguments_, { timeout: systemctlLimitMs }, (error) => {
      if (error !== null)
        this.#log.warn('gate.unit-failed', { verb, unit, error: error.message.trim() });
    });
  }
}

const unitDir = '/run/systemd/system';
const systemctlLimitMs = 5_000;

function removeTree(dir: string): void {
  try {
    for (const place of cgroupsOf(dir).toReversed()) rmdirSync(place);
  } catch (error) {
    // The directory is missing or still used by the container engine. A leftover empty directory is harmless.
    if (!isNotFound(error) && codeOf(error) !== 'EBUSY') throw error;
  }
}
