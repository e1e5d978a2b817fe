/** Counts the pending updates with apt. It never refreshes the package lists. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { fieldsOf, numberOr } from '../../../crdt/facts/fact-fields.ts';
import { ClusterError } from '../../../daemon/errors.ts';
import { readJson, writeIfChanged } from '../../shared/atomic-file.ts';
import { isInContainer } from '../../shared/container.ts';
import { launch } from '../../shared/launcher.ts';
import type { Updates } from '../report.ts';

const listsDir = '/var/lib/apt/lists';

interface Pending extends Updates {
  /** When the oldest security update was first seen, or Infinity. */
  readonly oldestMs: number;
}

export class UpdateCounter {
  latest: Pending | null = null;
  readonly #path: string;
  #stamp = '';

  constructor(path: string) {
    this.#path = path;
  }

  /** Counting takes seconds, so it is repeated only after packages or lists have changed. Null without apt's lists. */
  async count(nowMs: number, signal: AbortSignal): Promise<Pending | null> {
    if (
      isInContainer() ||
      !existsSync(listsDir) ||
      !readdirSync(listsDir).some((name) => name.includes('_Packages'))
    )
      return null;
    const changedMs = (path: string): number =>
      Math.floor(statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0);
    const listsMs = changedMs(listsDir);
    const stamp = `${listsMs} ${changedMs('/var/lib/dpkg/status')}`;
    if (stamp === this.#stamp) return this.latest;
    const options = { env: { LC_ALL: 'C' }, signal, timeoutMs: 3_600_000, charsMax: 4 << 20 };
    const { code, stdout, stderr } = await launch(
      'nice',
      ['-n', '19', 'apt-get', '--simulate', 'dist-upgrade'],
      options,
    );
    if (code !== 0)
      throw new ClusterError('COMMAND_FAILED', { command: 'apt-get', reason: stderr.trim() });
    const all = [...stdout.matchAll(/^Inst (\S+) \[\S+\] \(\S+ ([^)]*)/gm)];
    const seen = fieldsOf(readJson(this.#path));
    const security = new Map(
      all.flatMap(([, name = '', origin = '']) =>
        /-security/i.test(origin) ? [[name, numberOr(seen[name], nowMs)] as const] : [],
      ),
    );
    await writeIfChanged(this.#path, JSON.stringify(Object.fromEntries(security)), 0o600);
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
