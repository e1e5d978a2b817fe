/** Measures how a pool on btrfs clones a full copy of 20 GiB, beside copying its data. */
import { mkdtemp, rm, statfs } from 'node:fs/promises';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { prepareDirectory } from '../../plugins/block/host/prepare-pool.ts';
import { PoolFiles } from '../../plugins/block/pool-files.ts';
import type { BenchGroup } from './context.ts';
import { figureOf } from './row.ts';

const sizeBytes = 20 * 2 ** 30;
const shell = (script: string): Promise<string> =>
  mustRun('sh', ['-ec', script], { timeoutMs: 900_000 });

/** Returns the duration of `work`, and the space that it took in percent of the volume. */
async function cost(
  dir: string,
  work: () => Promise<unknown>,
): Promise<{ seconds: number; percent: number }> {
  const freeBytes = async (): Promise<number> => {
    await shell(`btrfs filesystem sync ${dir}`);
    const { bfree, bsize } = await statfs(dir);
    return bfree * bsize;
  };
  const [before, startedMs] = [await freeBytes(), performance.now()];
  await work();
  const seconds = (performance.now() - startedMs) / 1_000;
  return { seconds, percent: (100 * (before - (await freeBytes()))) / sizeBytes };
}

export const volumeCloneBenches: BenchGroup = {
  ids: ['volume-clone'],
  async run(context) {
    await using cleanup = new AsyncDisposableStack();
    const home = await mkdtemp('/var/tmp/trellis-clone-');
    cleanup.defer(() => rm(home, { recursive: true }));
    const dir = `${home}/pool`;
    await shell(`cd ${home}; truncate -s 45G disk; mkfs.btrfs -q disk; mount -m -o loop disk pool`);
    cleanup.defer(async () => {
      await shell(`umount ${dir}`);
    });
    await prepareDirectory(dir, false);
    const pool = await PoolFiles.read(dir);
    await pool.allocate('source', 0, sizeBytes);
    const write = (from: string, to: string): Promise<string> =>
      shell(
        `dd if=${from} of=${pool.fileOf(to)} bs=8M count=${sizeBytes} iflag=count_bytes oflag=direct conv=notrunc,fsync`,
      );
    await write('/dev/zero', 'source');
    const ours = await cost(dir, () => pool.clone('source', 'clone', true));
    const theirs = await cost(dir, () => write(pool.fileOf('source'), 'copy'));
    context.report('volume-clone', {
      ours: figureOf([ours.seconds]),
      peers: { copy: figureOf([theirs.seconds]) },
      ok: ours.seconds <= 2 && ours.percent <= 1,
      note: `${ours.percent.toFixed(3)}% more space; the full copy takes ${theirs.percent.toFixed(0)}%`,
    });
  },
};
