/** Test hosts with real btrfs pools. Each host has its own file system, and all share a temporary fstab. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { StorageRig, until, type RigHost } from './two-hosts.ts';

export interface Disk {
  readonly type: 'ext4' | 'btrfs';
  readonly megabytes: number;
}

export const sh = (script: string, ...args: string[]): string =>
  execFileSync('sh', ['-ec', script, 'sh', ...args], { encoding: 'utf8', stdio: 'pipe' });

export class PoolRig extends StorageRig {
  readonly fstab = join(this.dir, 'fstab');

  constructor() {
    super('/var/tmp');
    process.env['TRELLIS_FSTAB'] = this.fstab;
  }

  async addHost(name: string, disk: Disk = { type: 'ext4', megabytes: 8_000 }): Promise<RigHost> {
    const point = join(this.dir, name, 'disk');
    mkdirSync(point, { recursive: true });
    const options = disk.type === 'ext4' ? '-m 0 -E lazy_itable_init=1,lazy_journal_init=1' : '';
    sh(
      `truncate -s ${disk.megabytes}M "$1.img"; mkfs.${disk.type} -q ${options} "$1.img"; mount -o loop "$1.img" "$1"`,
      point,
    );
    const host = await this.add(name, 'disk/db');
    host.settings = { replication: 'snapshots' };
    return host;
  }

  /** Starts new storage as a cluster does: every host learns of it before one gets the lease. */
  async begin(primary: RigHost): Promise<void> {
    for (const host of this.hosts.values())
      await host.desire({ epoch: null, active: primary.id, activeEpoch: 0 });
    await this.promote(primary, 1);
  }

  async promote(primary: RigHost, epoch: number): Promise<void> {
    await primary.running?.activate(primary.storageId, epoch);
    await this.hold(primary, epoch);
  }

  /** Performs a planned move: the final transfer and then the promotion. */
  async move(from: RigHost, to: RigHost, epoch: number): Promise<void> {
    expect(await to.running?.settle(to.storageId, from.id)).toEqual({ isFit: true, why: '' });
    await this.promote(to, epoch);
  }

  /** Mount points below `directory`, innermost first. */
  mounts(directory = this.dir): string[] {
    const points = readFileSync('/proc/self/mounts', 'utf8').split('\n');
    return points
      .map((line) => line.split(' ')[1] ?? '')
      .filter((point) => point.startsWith(`${directory}/`))
      .toReversed();
  }

  override async dispose(): Promise<void> {
    await this.stop();
    for (const point of this.mounts()) sh('umount -l "$1"', point);
    delete process.env['TRELLIS_FSTAB'];
    await super.dispose();
  }
}

export const diskOf = (host: RigHost): string => dirname(host.path);
export const workOf = (host: RigHost): string => join(diskOf(host), '.db.trellis');
export const poolOf = (host: RigHost): string => join(diskOf(host), '.trellis-pool');
export const quarantinedDirs = (host: RigHost): string[] =>
  readdirSync(workOf(host)).filter((name) => name.startsWith('aside-'));
export const snapshotsOf = (host: RigHost) => host.running?.snapshots(host.storageId) ?? [];

/** The directory of a standby's replica. */
export function replicaOf(host: RigHost): string {
  const { snapshot } = JSON.parse(readFileSync(join(workOf(host), 'state.json'), 'utf8'));
  return join(workOf(host), 'btrfs', 'snapshots', snapshot, 'files');
}

/** Waits until the replica of each host has `text` in the file `name`. */
export async function replicated(hosts: RigHost[], name: string, text: string): Promise<void> {
  await until(() => {
    for (const host of hosts) {
      expect(host.row()).toMatchObject({ state: 'replica', isInSync: true, method: 'snapshots' });
      expect(readFileSync(join(replicaOf(host), name), 'utf8')).toBe(text);
    }
  }, 30_000);
}
