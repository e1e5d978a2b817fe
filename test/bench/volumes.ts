/** Measures iSCSI volumes on emulated diskless PCs, beside tgt and md that are set up by hand. */
import { eventually } from '../await.ts';
import { BlockLan } from '../testbed/block-lan.ts';
import { gapOf, rowsIn } from '../testbed/database.ts';
import type { MetalGuest } from '../testbed/metal-guest.ts';
import { minutes } from '../testbed/metal-lan.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { figureOf } from './row.ts';

const patiently = { withinMs: minutes(15), everyMs: 500 };
const [ours, theirs] = ['/srv/bench', '/srv/manual'];

/** Builds the same array as Trellis on the same pool hosts, with the same options and network path. */
async function byHand(bed: BlockLan, guest: MetalGuest, pools: readonly string[]): Promise<void> {
  const portals = (await guest.run("iscsiadm -m session | grep '\\.bench\\.'")).match(
    /[\d.]+(?=:7444)/g,
  )!;
  for (const pool of pools)
    await bed.lan.cluster.bed.host(Number(pool[1]) - 1)
      .mustExec(`set -e; cd /srv/disk; touch manual; chattr +C manual; fallocate -l 1G manual
      export TGT_IPC_SOCKET=/run/manual; tgtd >/dev/null 2>&1; until tgtadm -m target -o show; do :; done
      tgtadm -L iscsi -m target -o new -t 1 -T iqn.2026-12.test:manual
      tgtadm -L iscsi -m logicalunit -o new -t 1 -l 1 -b $PWD/manual --bsoflags direct --blocksize 4096
      tgtadm -L iscsi -m target -o bind -t 1 -I ALL`);
  await guest.run(`for portal in ${portals.join(' ')}; do
      node="iscsiadm -m node -T iqn.2026-12.test:manual -p $portal:3260,1"
      $node -o new; $node -o update -n node.session.timeo.replacement_timeout -v 11 -n 'node.conn[0].timeo.noop_out_interval' -v 1 -n 'node.conn[0].timeo.noop_out_timeout' -v 2
      $node --login; udevadm wait /dev/disk/by-path/ip-$portal:3260-iscsi-iqn.2026-12.test:manual-lun-1
    done
    mdadm -C /dev/md0 -R -l1 -n2 -e1.2 --assume-clean -b internal --bitmap-chunk=16M -z 256M /dev/disk/by-path/*:manual-lun-1
    mkfs.ext4 -q -T default -E nodiscard /dev/md0; mount -m -o noatime /dev/md0 ${theirs}`);
}

/** Flushes a block ten times a second in both directories during `work`, and returns each one's longest wait in seconds. */
async function pausesDuring(guest: MetalGuest, work: () => Promise<unknown>): Promise<number[]> {
  const writer = `use IO::Handle; open my $file, ">", "$ARGV[0]/beat" or die; my $most;
    sub now { open my $up, "/proc/uptime"; 0 + <$up> }
    until (-e "/run/stop") { my $start = now; sysseek $file, 0, 0; syswrite $file, "x" x 4096 or die; $file->sync or die;
      my $took = now() - $start; $most = $took if $took > $most; select undef, undef, undef, 0.1 }
    print "$most\\n"`;
  await guest.run(
    `rm -f /run/stop; for dir in ${ours} ${theirs}; do perl -e '${writer}' $dir >/run/\${dir##*/}.pause & done`,
  );
  await work();
  const output = await guest.run(
    'touch /run/stop; while pgrep -x perl >/dev/null; do sleep 0.2; done; cat /run/bench.pause /run/manual.pause',
  );
  return output.trim().split('\n').map(Number);
}

async function measureWrites(context: BenchContext, bed: BlockLan): Promise<void> {
  const { cluster } = bed.lan;
  const file = `apiVersion: trellis/v1
storage: { bench: { role: db, path: ${ours}, driver: iscsi, exclusive: true, size: 256Mi, lease: { profile: wan } } }`;
  cluster.bed.host(0).writeFile('/root/bench.yaml', file);
  await bed.lan.trellis('apply -f /root/bench.yaml --yes');
  const { host, copies } = await bed.volume('bench', ({ state }) => state === 'in sync');
  const [guest, pools] = [bed.guests.get(host)!, copies.map(({ pool }) => pool)];
  await byHand(bed, guest, pools);
  const rates: [number[], number[]] = [[], []];
  for (let round = 0; round <= 7; round++)
    for (const [index, dir] of [ours, theirs].entries()) {
      const output = await guest.run(
        `dd if=/dev/zero of=${dir}/data bs=4k count=500 oflag=dsync conv=notrunc`,
      );
      // The first round allocates the file.
      if (round > 0) rates[index]!.push(500 / Number(/([\d.]+) s,/.exec(output)![1]));
    }
  const [own, manual] = rates.map((one) => figureOf(one));
  context.report('volume-write', {
    ours: own!,
    peers: { manual: manual! },
    ok: own!.median! >= 0.95 * manual!.median!,
  });
  const report = (id: string, limit: number, [first = NaN, second = NaN]: number[]): void =>
    context.report(id, {
      ours: figureOf([first]),
      peers: { manual: figureOf([second]) },
      ok: first <= limit,
    });
  report(
    'volume-grow',
    1,
    await pausesDuring(guest, async () => {
      await bed.lan.trellis('storage grow bench 512Mi --yes');
      await guest.run('mdadm --grow /dev/md0 --assume-clean -z 512M; resize2fs /dev/md0');
    }),
  );
  const index = Number(pools.find((pool) => pool !== 'h1')![1]) - 1;
  report(
    'volume-pause',
    10,
    await pausesDuring(guest, async () => {
      await cluster.bed.host(index).powerCut();
      await bed.volume('bench', ({ state }) => state === 'degraded');
    }),
  );
  await bed.powerOn(index);
}

/** Cuts the power of PostgreSQL's host, and then starts that host again. */
async function takeover(
  bed: BlockLan,
  driver: 'iscsi' | 'sync',
): Promise<{ seconds: number; lost: number; note: string }> {
  const { cluster } = bed.lan;
  const loop = await bed.startDatabase(driver, driver);
  const committed = () => loop.inserts().filter(({ isOk }) => isOk);
  await eventually(() => committed().length > 100, patiently);
  const { host } = (await cluster.ps(0, `${driver}-server`)).find(
    ({ state }) => state === 'running',
  )!;
  const [guest, cutMs] = [bed.guests.get(host)!, Date.now()];
  await guest.powerCut();
  await eventually(() => committed().some(({ atMs }) => atMs > cutMs + 1_000), patiently);
  const inserts = await loop.stop();
  const rows = await rowsIn(cluster.bed.host(0), bed.database);
  const lost = committed().filter(({ number }) => !rows.has(number)).length;
  const note = `${driver} lost ${lost} of ${committed().length} commits`;
  await bed.lan.trellis(`service stop ${driver}-server --yes`);
  await guest.powerOn({ network: true });
  await bed.lan.trellis(`host wait ${host} --timeout 15m`);
  await guest.settle();
  return { seconds: gapOf(inserts, cutMs).gapMs / 1_000, lost, note };
}

async function measureTakeover(context: BenchContext, bed: BlockLan): Promise<void> {
  const [volume, replicated] = [await takeover(bed, 'iscsi'), await takeover(bed, 'sync')];
  context.report('volume-takeover', {
    ours: figureOf([volume.seconds]),
    peers: { sync: figureOf([replicated.seconds]) },
    ok: volume.seconds <= 10 && volume.lost === 0,
    note: `${volume.note}; ${replicated.note}`,
  });
}

export const volumeBenches: BenchGroup = {
  ids: ['volume-write', 'volume-grow', 'volume-pause', 'volume-takeover'],
  async run(context) {
    const bed = await BlockLan.create();
    try {
      await bed.add('install ID --diskless 9Gi');
      if (['volume-write', 'volume-grow', 'volume-pause'].some((id) => context.wants(id)))
        await measureWrites(context, bed);
      if (!context.wants('volume-takeover')) return;
      await bed.add('install ID --diskless 9Gi');
      await bed.loadDatabaseImage();
      await measureTakeover(context, bed);
    } finally {
      await bed.destroy();
    }
  },
};
