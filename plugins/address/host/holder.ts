/** Tracks one address on this host: tells keepalived when to yield it, and repeats the hook when necessary. */
import { join } from 'node:path';
import type { ItemFailure, PluginContext } from '../../api.ts';
import { conflict } from '../../shared/network-rules.ts';
import type { DesiredAddress } from '../schema/status.ts';
import { hookSecondsMax, unitPrograms } from './keepalived.ts';
import { readText, writeIfChanged, runTool } from '../../../daemon/sdk/system.ts';

/** How long two hosts may hold an address before the daemon concludes that VRRP cannot resolve it. */
const duplicateMsMax = 5_000;
/** How long a host then stays away from the address before it tests VRRP again. */
const blockedMs = 300_000;
const hookRetryMs = 20_000;

export class Holder {
  readonly #context: PluginContext;
  readonly #runDir: string;
  /** When this host and a host that takes precedence began to hold the address at the same time. */
  #duplicateMs: number | null = null;
  /** The hook and the other hosts' takeovers when the hook last ran. Null until known, so a new daemon runs it again. */
  #claimed: string | null = null;
  #hookMs = -Infinity;

  constructor(context: PluginContext, runDir: string) {
    this.#context = context;
    this.#runDir = runDir;
  }

  get isBlocked(): boolean {
    return this.#duplicateAgeMs() >= duplicateMsMax;
  }

  #duplicateAgeMs(): number {
    return this.#duplicateMs === null ? 0 : this.#context.clock.monotonicMs() - this.#duplicateMs;
  }

  /** Writes the files that keepalived watches. */
  async steer(
    { address, needs, isDrained, rival }: DesiredAddress,
    isHeld: boolean,
  ): Promise<void> {
    const { stateDir, clock } = this.#context;
    const isDuplicate =
      rival === 'senior' && (isHeld || this.isBlocked) && this.#duplicateAgeMs() < blockedMs;
    this.#duplicateMs = isDuplicate ? (this.#duplicateMs ?? clock.monotonicMs()) : null;
    const pidFiles = needs.map((unit) => `${unit}/${unitPrograms[unit]}.pid\n`).join('');
    const flag = isDrained || this.isBlocked ? '1\n' : '0\n';
    await writeIfChanged(join(stateDir, `${address}.yield`), flag, 0o600);
    await writeIfChanged(join(stateDir, `${address}.needs`), pidFiles, 0o600);
  }

  /** Returns why this host stays away from the address, or ''. */
  obstacle({ isDrained, needs }: DesiredAddress, running: readonly string[]): string {
    if (isDrained) return 'the host is drained';
    if (this.isBlocked) return 'VRRP packets from the holder do not arrive';
    const missing = needs.find((unit) => !running.includes(unit));
    return missing === undefined ? '' : `${unitPrograms[missing]} is not running`;
  }

  /**
   * Runs the hook again if it failed, or if another host has run it since. keepalived runs it only on a takeover, which
   * the host that keeps the address after a network partition does not have.
   */
  async repeatHook(
    { address, hook, rival, takeovers }: DesiredAddress,
    isHeld: boolean,
  ): Promise<ItemFailure | null> {
    const { stateDir, clock } = this.#context;
    const claim = `${hook} ${takeovers}`;
    if (!isHeld || hook === null) {
      this.#claimed = claim;
      return null;
    }
    const code = Number(await readText(join(this.#runDir, `${address}.exit`)));
    const ageMs = clock.monotonicMs() - this.#hookMs;
    const isDue = claim === this.#claimed ? code !== 0 && ageMs > hookRetryMs : ageMs >= 0;
    if (isDue && rival === 'none') {
      [this.#claimed, this.#hookMs] = [claim, Infinity];
      const args = [join(stateDir, 'helper.sh'), 'taken', this.#runDir, address, hook];
      void runTool('sh', args, { timeoutMs: hookSecondsMax * 2_000, charsMax: 10_000 }).finally(
        () => {
          this.#hookMs = clock.monotonicMs();
          this.#context.requestReconcile('the address hook has finished');
        },
      );
    }
    if (code === 0) return null;
    return conflict(
      `hook of ${address}`,
      `${hook} exited with code ${code}, so ${address} may be unreachable`,
      `read its output in ${this.#runDir}/${address}.log; Trellis retries automatically`,
    );
  }
}
