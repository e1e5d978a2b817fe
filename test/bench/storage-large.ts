/**
 * Benchmarks large storage, with both hosts on one machine: the initial replication of a 3 GB file compared with `btrfs
 * send` over SSH, and replica lag.
 */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually, measureFor } from '../await.ts';
import { makeImage } from '../testbed/image.ts';
import { watchLoad, type BenchContext, type BenchGroup } from './context.ts';
import { BundleCluster } from './daemons.ts';
import { figureOf, isWithin } from './row.ts';
import { cpuSeconds, untilReplicated } from './storage-helpers.ts';

const gigabytes = 3;
const long = { timeoutMs: 900_000 };

const fileOf = (name: string): string => `apiVersion: trellis/v1
storage:
  ${name}: { role: ${name}, driver: sync, exclusive: true, path: /srv/${name} }
services:
  user-${name}: { role: ${name}, image: 'idle:1', exclusive: true, follows: ${name}, stopGrace: 1s }
`;

export const storageLargeFamily: BenchGroup = {
  ids: ['storage-first-copy', 'storage-transfer-cpu', 'storage-lag-large', 'storage-lag-many'],
  run: async (context) => {
    const cluster = await BundleCluster.make(context, {
      hosts: 2,
      engines: true,
      ownBundles: false,
    });
    try {
      const [primary, standby] = cluster.bed.hosts as [LocalHost, LocalHost];
      await makeImage(primary, 'idle:1', { command: ['/bin/sleep', '86400'] });
      const create = async (name: string): Promise<void> => {
        await cluster.json(0, ['role', 'add', name, '--host', primary.name]);
        await cluster.mustApply(0, fileOf(name), ['--source', name, '--wait']);
      };
      await create('large');
      const random = 'openssl enc -aes-128-ctr -K 00 -iv 00 </dev/zero 2>/dev/null';
      await primary.mustExec(`${random} | head -c ${gigabytes}000000000 >/srv/large/data`, long);
      await cluster.json(0, ['storage', 'snapshot', 'large', 'filled']);
      await firstCopy(context, cluster, primary, standby);

      const files = context.pick(1_000_000, 200_000);
      context.say(`creating and replicating ${files} files`);
      await create('many');
      const fill = `for $i (0..${files - 1}) { $d = int($i / 1000); mkdir $d unless $i % 1000; open F, ">$d/$i"; print F "$i\\n" x 20 }`;
      await primary.mustExec(['sh', '-c', 'cd /srv/many && perl -e "$1"', 'sh', fill], long);
      await cluster.json(0, ['storage', 'snapshot', 'many', 'filled']);
      await cluster.json(0, ['role', 'add', 'many', '--host', standby.name]);
      const beside = await lags(primary, standby, 'large', 'data');
      await untilReplicated(cluster, 'many');

      const [large, many] = await Promise.all([
        lags(primary, standby, 'large', 'data'),
        lags(primary, standby, 'many', '0/0'),
      ]);
      const peers = { 'during the initial replication of the many small files': beside };
      context.report('storage-lag-large', { ours: large, peers, ok: isWithin(large, 3, 'p99') });
      const note = `${files} files`;
      context.report('storage-lag-many', { ours: many, ok: isWithin(many, 3, 'p99'), note });
    } finally {
      await cluster.destroy();
    }
  },
};

async function firstCopy(
  context: BenchContext,
  cluster: BundleCluster,
  primary: LocalHost,
  standby: LocalHost,
): Promise<void> {
  const timed = async (copy: () => Promise<number>) => {
    const cpu = () => Promise.all([primary, standby].map(cpuSeconds));
    const [before, startedMs] = [await cpu(), performance.now()];
    const unseenSeconds = await copy();
    const seconds = (performance.now() - startedMs) / 1_000;
    const [sent = 0, received = 0] = (await cpu()).map(
      (after, index) => after - (before[index] ?? 0),
    );
    const perGigabyte = [sent + unseenSeconds, received].map((one) => one / gigabytes);
    return { speed: figureOf([(gigabytes * 1_000) / seconds]), cpu: figureOf(perGigabyte) };
  };
  const { result: ours, load } = await watchLoad(() =>
    timed(async () => {
      await cluster.json(0, ['role', 'add', 'large', '--host', standby.name]);
      await untilReplicated(cluster, 'large');
      return 0;
    }),
  );

  await primary.mustExec('ssh-keygen -q -t ed25519 -N "" -f /run/key');
  standby.writeFile('/run/authorized', primary.readFile('/run/key.pub'));
  await standby.mustExec(`mkdir -p /run/sshd && ssh-keygen -q -t ed25519 -N "" -f /run/host-key
    /usr/sbin/sshd -f /dev/null -h /run/host-key -o AuthorizedKeysFile=/run/authorized -o StrictModes=no
    mkdir /var/lib/trellis-pool/mnt/baseline`);
  const growPool = `pool=/var/lib/trellis-pool; fallocate -l $(($(stat -c %s $pool/pool.img) + ${gigabytes + 1}000000000)) $pool/pool.img
    losetup -c $(findmnt -nfo SOURCE $pool/mnt); btrfs filesystem resize max $pool/mnt`;
  await standby.mustExec(growPool);
  const ssh = `ssh -F none -i /run/key -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no root@${standby.ip}`;
  const target = '/var/lib/trellis-pool/mnt/baseline';
  const peer = await timed(async () => {
    // The command's processes are not children of the host's processes, so have the shell report their CPU time.
    const times = await primary.mustExec(
      `btrfs send -q /srv/.large.trellis/btrfs/snapshots/*_filled/files | ${ssh} 'btrfs receive ${target} && sync -f ${target}' >&2 && times`,
      long,
    );
    const parts = [...times.matchAll(/(\d+)m([\d.]+)s/g)];
    return parts.reduce(
      (sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds),
      0,
    );
  });
  await standby.mustExec(
    `btrfs subvolume delete ${target}/files && btrfs subvolume sync ${target}`,
    long,
  );

  const name = 'btrfs send over SSH';
  const isFast = (ours.speed.median ?? 0) >= (peer.speed.median ?? 0) / 2;
  context.report('storage-first-copy', {
    ours: ours.speed,
    peers: { [name]: peer.speed },
    ok: isFast,
    note: load.words,
  });
  context.report('storage-transfer-cpu', {
    ours: ours.cpu,
    peers: { [name]: peer.cpu },
    ok: isWithin(ours.cpu, 3, 'p99'),
  });
}

/** Measures the seconds from a 16 kB write until a complete snapshot on the standby contains it. */
async function lags(primary: LocalHost, standby: LocalHost, name: string, file: string) {
  const samples = [];
  for (let round = 0; round < 12; round++) {
    await measureFor(Math.random() * 1_000);
    const mark = `mark-${Date.now()}`;
    await primary.mustExec(
      `printf %-16384s ${mark} | dd of=/srv/${name}/${file} conv=notrunc status=none`,
    );
    const writtenMs = performance.now();
    const find = `for s in /srv/.${name}.trellis/btrfs/snapshots/*_auto; do head -c 18 $s/files/${file}; done`;
    await eventually(async () => (await standby.exec(find)).stdout.includes(mark), {
      withinMs: 120_000,
      everyMs: 100,
    });
    samples.push((performance.now() - writtenMs) / 1_000);
  }
  return figureOf(samples);
}
