/** Three hosts with pools on btrfs, of which the first gets a copy of everything, and emulated diskless PCs that use volumes with the kernel's iSCSI and md. */
import type { ServiceDetails } from '../../daemon/answers/service.ts';
import type { IscsiVolumeRow, PoolList } from '../../plugins/block/answers.ts';
import { eventually } from '../await.ts';
import { databaseImage, dataDir, type InsertLoop, insertLoop } from './database.ts';
import { MetalGuest } from './metal-guest.ts';
import { MetalLan, minutes } from './metal-lan.ts';

const mountDisk = 'mount -o loop /srv/disk.img /srv/disk';
/** Copying the gigabytes of a clone's own volume would keep the emulator too busy for anything else. */
const slowRootRebuild =
  "printf 'w /sys/block/md*/md/sync_speed_%s - - - - 1\\n' min max >/etc/tmpfiles.d/rebuild.conf";

export class BlockLan {
  readonly lan: MetalLan;
  database = { name: '', port: 0 };
  readonly guests = new Map<string, MetalGuest>();

  constructor(lan: MetalLan) {
    this.lan = lan;
  }

  static async create(): Promise<BlockLan> {
    const lan = await MetalLan.create(3);
    for (const host of lan.cluster.bed.hosts.slice(0, 3)) {
      await host.mustExec(
        `mkdir /srv/disk; truncate -s 40G /srv/disk.img; mkfs.btrfs -q /srv/disk.img; ${mountDisk}`,
      );
      await lan.trellis(
        `pool add ${host.name} --path /srv/disk/pool --size ${host.index === 0 ? 38 : 20}Gi --yes`,
      );
    }
    await lan.cluster.mustApply(0, 'apiVersion: trellis/v1\nroles: { db: {} }', ['--yes']);
    await lan.define('', slowRootRebuild);
    await lan.trellis('hw open --private --yes');
    return new BlockLan(lan);
  }

  /** Starts a machine without disks. `command` is the `hw` command that makes it a host of the role db, with ID in its place. */
  async add(command: string): Promise<MetalGuest> {
    const number = this.guests.size + 1;
    const guest = await MetalGuest.create(this.lan.cluster.bed, number, {});
    this.guests.set(`db-00${number}`, guest);
    await guest.powerOn({ network: true });
    const { id } = await this.lan.machine(guest.mac, 'waiting');
    await this.lan.trellis(
      `hw ${command.replace('ID', id)} --address 10.44.0.5${number} --role db --yes --wait`,
    );
    if (!command.startsWith('clone'))
      await guest.run('echo 200000 | tee /sys/block/md*/md/sync_speed_m??');
    await guest.settle();
    return guest;
  }

  /** Waits until a volume's row matches. */
  volume(name: string, isMet: (row: IscsiVolumeRow) => boolean): Promise<IscsiVolumeRow> {
    return eventually(
      async () => {
        const { volumes } = await this.lan.cluster.ask<PoolList>(0, 'pool/ls');
        const row = volumes.find((one) => one.name === name);
        if (row === undefined || !isMet(row)) throw new Error(JSON.stringify(row));
        return row;
      },
      { withinMs: minutes(15), everyMs: 500 },
    );
  }

  /** Gives the engines the database's image directly, because the emulated daemons would need many minutes to fetch it. */
  async loadDatabaseImage(): Promise<void> {
    const builder = this.lan.cluster.bed.host(1);
    await databaseImage(builder, 'demo/database:1', 60);
    await builder.mustExec(
      'mkdir /run/www; docker save demo/database:1 >/run/www/image; busybox httpd -p 81 -h /run/www',
    );
    await Promise.all(
      this.guests
        .values()
        .map((guest) => guest.run(`curl -fs ${builder.ip}:81/image | docker load`)),
    );
  }

  /** Deploys PostgreSQL as NAME-server on the storage NAME, and starts a client on the first host. The lease tolerates the slow emulator. */
  async startDatabase(name: string, driver: 'iscsi' | 'sync', everyMs = 250): Promise<InsertLoop> {
    const { cluster } = this.lan;
    const size = driver === 'iscsi' ? ', size: 96Mi' : '';
    await cluster.mustApply(
      0,
      `apiVersion: trellis/v1
storage: { ${name}: { role: db, path: /srv/${name}, exclusive: true, lease: { profile: wan }, driver: ${driver}${size} } }
services:
  ${name}-server: { role: db, image: 'demo/database:1', exclusive: true, follows: ${name}, mounts: { ${dataDir}: data }, count: 1, ports: [{ name: sql, container: 5432 }] }`,
      ['--yes', '--no-push', '--source', name],
    );
    const { address, ports } = await cluster.json<ServiceDetails>(0, [
      'service',
      'show',
      `${name}-server`,
    ]);
    this.database = { name: address, port: ports[0]!.number! };
    return await insertLoop(cluster.bed.host(0), this.database, {
      everyMs,
      durationMaxMs: minutes(120),
    });
  }

  async powerOn(index: number): Promise<void> {
    await this.lan.cluster.powerOn(index);
    await this.lan.cluster.bed.host(index).mustExec(mountDisk);
  }

  async destroy(): Promise<void> {
    for (const guest of this.guests.values()) await guest.powerCut();
    await this.lan.cluster.destroy();
  }
}
