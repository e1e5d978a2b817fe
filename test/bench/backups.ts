/** Measures a backup and a restore of 1 GB beside plain restic. A local repository leaves Trellis's overhead most visible. */
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { workTreeCommand } from '../testbed/work-tree-build.ts';
import { measureWithRetry, type BenchGroup, type Measured } from './context.ts';
import { figureOf, formatRange } from './row.ts';

const ratioMax = 1.2;
const timeoutMs = 600_000;
const commandVariable = 'TRELLIS_LOCAL_COMMAND';
const data = '/srv/data';
const restic = 'restic -q -r /srv/repository -p /root/password --cache-dir /root/cache';
const yaml = `apiVersion: trellis/v1
storage:
  data: { role: main, path: ${data}, driver: sync, exclusive: true, backup: { repository: disk, schedule: '0 0 29 2 *' } }
`;
/** Both tools start from copies of one empty repository, so that they derive the key at the same cost. */
const emptyRepository = `rm -rf /srv/repository /root/cache /var/lib/trellis/plugins/backups/cache
  cp -a /srv/empty /srv/repository; sync`;

type Seconds = (script: string) => Promise<number>;

export const backupBenches: BenchGroup = {
  ids: ['backup-1gb', 'restore-1gb'],
  run: async (context) => {
    const before = process.env[commandVariable] ?? '';
    process.env[commandVariable] = await workTreeCommand();
    const cluster = await TestCluster.create({ hosts: 1, roles: [['main']] }).finally(
      () => (process.env[commandVariable] = before),
    );
    const host = cluster.bed.host(0);
    const seconds: Seconds = async (script) => {
      const startMs = performance.now();
      await host.mustExec(`set -e; ${script}`, { timeoutMs });
      return (performance.now() - startMs) / 1_000;
    };
    try {
      await seconds(`echo bench-password >/root/password; trellis secret put password /root/password
        trellis repository add disk /srv/repository --password-secret password; cp -a /srv/repository /srv/empty`);
      await cluster.mustApply(0, yaml, ['--wait']);
      await eventually(() => cluster.json(0, ['storage', 'snapshot', 'data']), {
        withinMs: 60_000,
      });
      await seconds(`head -c 1000M /dev/urandom | split -b 1M -a 3 - ${data}/file; sync`);
      const rounds = context.pick(5, 3);
      context.report('backup-1gb', await measureWithRetry(() => backUp(seconds, rounds)));
      if (context.wants('restore-1gb'))
        context.report('restore-1gb', await measureWithRetry(() => restore(seconds, rounds)));
    } finally {
      await cluster.destroy();
    }
  },
};

function compared(ours: readonly number[], plain: readonly number[], more: string): Measured {
  const [trellis, alone] = [figureOf(ours), figureOf(plain)];
  const ratio = trellis.median! / alone.median!;
  const note = `${ratio.toFixed(2)} times plain restic; ${more}`;
  return { ours: trellis, peers: { restic: alone }, ok: ratio <= ratioMax, note };
}

async function backUp(seconds: Seconds, rounds: number): Promise<Measured> {
  const times = { ours: [] as number[], plain: [] as number[], bare: [] as number[] };
  for (let round = 0; round < rounds; round++) {
    await seconds(emptyRepository);
    const bare = await seconds(`cd ${data}; ${restic} backup .`);
    times.bare.push(bare);
    times.plain.push(bare + (await seconds(`${restic} forget --prune --keep-last 3`)));
    await seconds(emptyRepository);
    times.ours.push(await seconds('trellis backup run data'));
  }
  const bare = formatRange(figureOf(times.bare));
  return compared(times.ours, times.plain, `restic took ${bare} s without the retention`);
}

async function restore(seconds: Seconds, rounds: number): Promise<Measured> {
  const times = { ours: [] as number[], plain: [] as number[], bare: [] as number[] };
  for (let round = 0; round < rounds; round++) {
    await seconds(`rm -rf ${data}/*; sync`);
    const bare = await seconds(`${restic} restore latest --target ${data}`);
    times.bare.push(bare);
    times.plain.push(bare + (await seconds(`sync -f ${data}`)));
    await seconds(`rm -rf ${data}/*; sync`);
    times.ours.push(await seconds('trellis backup restore data --yes'));
    await seconds(`test "$(ls ${data} | wc -l)" = 1000`);
  }
  const bare = formatRange(figureOf(times.bare));
  return compared(times.ours, times.plain, `restic took ${bare} s without flushing to disk`);
}
