/** Counts the pending updates with apt. It never refreshes the package lists. */
import { z } from 'zod';
import { existsSync, readdirSync, statSync } from 'node:fs';
import type { Updates } from '../report.ts';
import type { StatePlace } from '../../api.ts';
import { ClusterError } from '../../../daemon/sdk/basics.ts';
import { isInContainer, defineState, StateFile, runTool } from '../../../daemon/sdk/system.ts';

const listsDir = '/var/lib/apt/lists';

const seenState = defineState({
  name: 'updates.json',
  shape: z.record(z.string(), z.number()),
  empty: {},
  ifDamaged: { report: 'the age of pending security updates is counted from now on' },
});

interface Pending extends Updates {
  /** When the oldest security update was first seen, or Infinity. */
  readonly oldestMs: number;
}

export class UpdateCounter {
  latest: Pending | null = null;
  readonly #seen;
  #stamp = '';

  constructor(place: StatePlace) {
    this.#seen = new StateFile(seenState, place);
  }

  /** Counting takes seconds, so it is repeated only after packages or lists have changed. Null without apt's lists. */
  async count(nowMs: number, signal: AbortSignal): Promise<Pending | null> {
    if (isInContainer() || !existsSync(listsDir)) return null;
    if (!readdirSync(listsDir).some((name) => name.includes('_Packages'))) return null;
    const changedMs = (path: string): number =>
      Math.floor(statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0);
    const listsMs = changedMs(listsDir);
    const stamp = `${listsMs} ${changedMs('/var/lib/dpkg/status')}`;
    if (stamp === this.#stamp) return this.latest;
    const options = { env: { LC_ALL: 'C' }, signal, timeoutMs: 3_600_000, charsMax: 4 << 20 };
    const args = ['-n', '19', 'apt-get', '--simulate', 'dist-upgrade'];
    const { code, stdout, stderr } = await runTool('nice', args, options);
    if (code !== 0)
      throw new ClusterError('COMMAND_FAILED', { command: 'apt-get', reason: stderr.trim() });
    const all = [...stdout.matchAll(/^Inst (\S+) \[\S+\] \(\S+ ([^)]*)/gm)];
    const seen = new Map(Object.entries(this.#seen.now));
    const security = new Map(
      all.flatMap(([, name = '', origin = '']) =>
        /-security/i.test(origin) ? [[name, seen.get(name) ?? nowMs] as const] : [],
      ),
    );
    await this.#seen.replace(Object.fromEntries(security));
    this.#stamp = stamp;
    this.latest = {
      all: all.length,
      security: security.size,
      listsMs,
      oldestMs: Math.min(...security.values()),
    };
    return this.latest;
  }
}
