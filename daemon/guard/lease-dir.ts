/**
 * Writes the lease files that a container sees in /run/trellis/lease. Files are replaced by rename, so a reader never
 * sees a partial one.
 *
 * - `epoch` contains the fencing token as text. It changes only when the lease is activated.
 * - `lease.json` contains `{epoch, deadlineBoottimeNs}`. The deadline is a decimal string on CLOCK_BOOTTIME, or '0' if
 *   the lease is not held.
 */
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readText } from '../store/latest-file.ts';

// World-readable, because containers may run as any user. The parent directories keep other users on the host out.
const dirMode = 0o755;
const fileMode = 0o644;

export class LeaseDirs {
  readonly #root: string;
  readonly #epochs = new Map<string, string>();

  constructor(root: string) {
    this.#root = root;
    mkdirSync(root, { recursive: true, mode: dirMode });
  }

  dirOf(gate: string): string {
    return join(this.#root, gate);
  }

  /**
   * Creates the lease directory before the container exists. Otherwise the container engine would create it with its
   * own ownership.
   */
  ensure(gate: string): void {
    if (this.#epochs.has(gate)) return;
    mkdirSync(this.dirOf(gate), { recursive: true, mode: dirMode });
    if (this.#epochOf(gate) === null) this.write(gate, 0, null);
  }

  /**
   * Updates the lease files that the container sees. `deadlineMs` is the lease's expiry time on CLOCK_BOOTTIME; null
   * means that the lease is not held, and leaves the `epoch` file unchanged.
   */
  write(gate: string, epoch: number, deadlineMs: number | null): void {
    const text = `${epoch}\n`;
    const before = this.#epochOf(gate);
    if (before === null || (deadlineMs !== null && before !== text)) {
      this.#replace(gate, 'epoch', text);
      this.#epochs.set(gate, text);
    }
    const deadlineBoottimeNs = deadlineMs === null ? '0' : nanoseconds(deadlineMs);
    this.#replace(gate, 'lease.json', `${JSON.stringify({ epoch, deadlineBoottimeNs })}\n`);
  }

  /**
   * Resets the cache after something else has deleted the lease directories. Running containers cannot see the
   * recreated directories, because they mounted the old ones.
   */
  forget(): void {
    this.#epochs.clear();
    mkdirSync(this.#root, { recursive: true, mode: dirMode });
  }

  remove(gate: string): void {
    this.#epochs.delete(gate);
    rmSync(this.dirOf(gate), { recursive: true, force: true });
  }

  #epochOf(gate: string): string | null {
    const known = this.#epochs.get(gate);
    if (known !== undefined) return known;
    const text = readText(join(this.dirOf(gate), 'epoch'));
    if (text !== null) this.#epochs.set(gate, text);
    return text;
  }

  #replace(gate: string, name: string, text: string): void {
    const path = join(this.dirOf(gate), name);
    const draft = join(this.dirOf(gate), `.${name}`);
    writeFileSync(draft, text, { mode: fileMode });
    renameSync(draft, path);
  }
}

/** Converts to nanoseconds as a string, because a double loses precision after about 100 days of uptime. */
function nanoseconds(ms: number): string {
  return `${BigInt(Math.floor(ms * 1_000)) * 1_000n}`;
}
