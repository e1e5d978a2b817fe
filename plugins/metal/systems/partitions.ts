/** The A and B partitions of the running host, its watchdog, and its local changes. */
import { existsSync, readdirSync, readFileSync, statfsSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import type { Hash } from '../../../crdt/ids.ts';
import { dataMount } from '../constants.ts';
import { type SystemSlot, diskCommand, writeSlot } from '../scripts/run.ts';
import { runSlow } from '../../shared/run-slow.ts';
import { type SystemVersion, metalShape } from '../records.ts';
import type { SystemChanges } from '../answers.ts';
import { packageChanges, readPackages } from './mirror.ts';
import { keptPaths } from './contents.ts';
import { readState } from '../../../daemon/system/state.ts';

const overlayType = 0x79_4c_76_30;
/** What the system itself, or the packages that are listed separately, write. */
const routine =
  /^\/(tmp\/|usr\/(?!local\/)|var\/(cache|tmp|backups|lib\/(apt|dpkg|systemd|dbus|ucf|sudo|wtmpdb))\/|etc\/(ld\.so\.cache|mtab|vconsole\.conf|(passwd|g?shadow|group|sub[ug]id)-?)$|(etc|var)\/\.)/;

export class Partitions {
  readonly booted: SystemSlot;
  readonly other: SystemSlot;
  readonly bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  readonly #layout: string;
  readonly #trialSeconds: number;

  constructor() {
    const line = readFileSync('/proc/cmdline', 'utf8');
    const parameter = (name: string): string =>
      new RegExp(`trellis\\.${name}=(\\S+)`).exec(line)?.[1] ?? '';
    [this.booted, this.other] = parameter('slot') === 'a' ? ['a', 'b'] : ['b', 'a'];
    this.#layout = parameter('disk');
    this.#trialSeconds = Number(parameter('trial'));
  }

  /** Returns about how long the watchdog still allows. It is infinite if this boot is not a trial. */
  trialLeftMs(): number {
    return this.#trialSeconds > 0 ? (this.#trialSeconds - uptime()) * 1_000 : Infinity;
  }

  versionOn(slot: SystemSlot): SystemVersion | null {
    const file = { name: 'version.json', shape: metalShape('version'), empty: null };
    return readState({ ...file, ifDamaged: 'recompute' }, { stateDir: join(dataMount, slot) });
  }

  async write(version: SystemVersion, fetch: (hash: Hash) => Promise<string>): Promise<void> {
    await this.commit();
    await writeSlot({ layout: this.#layout, data: dataMount, slot: this.other }, version, fetch);
  }

  /** Reboots into the other partition for a trial, or without `trialMs` into the committed one. */
  async reboot(trialMs?: number): Promise<void> {
    if (trialMs !== undefined) {
      const seconds = String(Math.ceil(trialMs / 1_000));
      await diskCommand(this.#layout, 'choose', this.booted, this.other, seconds);
    }
    await runSlow('systemctl', 'reboot', '--check-inhibitors=no');
  }

  async commit(): Promise<void> {
    await diskCommand(this.#layout, 'choose', this.booted);
    // "V" stops a watchdog.
    if (this.#trialSeconds > 0)
      for (const name of readdirSync('/sys/devices/virtual/watchdog'))
        writeFileSync(`/dev/${name}`, 'V');
  }

  /** Whether an update to a version that also keeps these paths would drop what this host has written to `path`. */
  wouldDrop(path: string, keep: readonly string[]): boolean {
    if (isKept(path, keep) || routine.test(path)) return false;
    const isWritten = existsSync(join(dataMount, this.booted, 'upper', path));
    return isWritten && statfsSync(path).type === overlayType;
  }

  async changes(keep: readonly string[]): Promise<Pick<SystemChanges, 'packages' | 'files'>> {
    const status = 'var/lib/dpkg/status';
    const search = ['-maxdepth', '6', '!', '-type', 'd', '-printf', '/%P\\n'];
    const found = await runSlow('find', join(dataMount, this.booted, 'upper'), ...search);
    return {
      packages: packageChanges(
        readPackages(`/run/trellis-image/${status}`),
        readPackages(`/${status}`),
      ),
      files: found
        .split('\n')
        .values()
        .filter((path) => path !== '' && !routine.test(path) && !isKept(path, keep))
        .take(1_000)
        .toArray()
        .toSorted(),
    };
  }
}

function isKept(path: string, keep: readonly string[]): boolean {
  const patterns = [...keptPaths, ...keep].map((one) =>
    one
      .replace(/\/$/, '')
      .replaceAll(/[^\w/*-]/g, '\\$&')
      .replaceAll('*', '[^/]*'),
  );
  return new RegExp(`^(${patterns.join('|')})(/|$)`).test(path);
}
