/** Copies directories that are in use, so that little is left to copy once their containers have stopped. */
import { lstat, mkdir, realpath, rm } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { bytesIn, diskSpaceAt } from '../../daemon/system/disk-usage.ts';
import { formatBytes } from '../../daemon/base/sizes.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import { hostError } from '../shared/host-error.ts';
import { resolveLinks } from '../shared/resolve-links.ts';
import { mustRunTool } from '../../daemon/system/tools.ts';
import { programOutput } from '../../daemon/system/start-program.ts';

/** Source directories, by their paths below the target. */
export type Sources = ReadonlyMap<string, string>;

type CopyContext = Pick<OperationContext, 'clock' | 'progress'>;

interface CopyJob {
  readonly sources: Sources;
  readonly target: string;
  readonly signal: AbortSignal;
}

interface Copy {
  readonly from: string;
  readonly to: string;
  /** The paths below `to` that have another source. */
  readonly nested: readonly string[];
}

interface Pass {
  /** When the previous pass began, or null for the first one. */
  readonly sinceMs: number | null;
  readonly isLast: boolean;
  readonly limits: { readonly signal: AbortSignal; readonly timeoutMs: number };
}

const livePassesMax = 4;
/** File times come from a coarser clock. */
const marginMs = 1_000;
const patchedBytesMin = 8 << 20;
/** The exit codes of rsync for files that changed or vanished while it read them. */
const changedCodes = [23, 24];

/** Returns the size of the sources. Throws unless they fit into `target`, which need not exist yet. */
export async function requireSpace(sources: Sources, target: string): Promise<number> {
  if (!existsSync(target)) return await requireSpace(sources, dirname(target));
  let bytes = 0;
  for (const source of sources.values()) bytes += await bytesIn(source);
  const { freeBytes, floorBytes } = await diskSpaceAt(target);
  if (bytes + floorBytes <= freeBytes) return bytes;
  throw hostError(
    `the copy needs ${formatBytes(bytes)} in ${target}, but only ${formatBytes(Math.max(0, freeBytes - floorBytes))} is available`,
    'free some space, or mount another disk there; nothing was changed',
  );
}

/** Copies until another pass would gain little, calls `stop`, and makes the copy exact. */
export async function copyInUse(
  context: CopyContext,
  job: CopyJob,
  stop: () => Promise<void>,
): Promise<void> {
  const sinceMs = await copyWhileRunning(context, job);
  await stop();
  await copyLastChanges(context, job, sinceMs);
}

/** Copies until another pass would gain little. Returns the time from which changes may be missing. */
export async function copyWhileRunning(context: CopyContext, job: CopyJob): Promise<number> {
  let sinceMs: number | null = null;
  for (let count = 1, previousMs = Infinity; ; count++) {
    context.progress(`copying the ${count === 1 ? 'data' : 'changes'} while the project runs`);
    const beganMs = context.clock.wallMs();
    await copyAll(job, sinceMs, false);
    job.signal.throwIfAborted();
    sinceMs = beganMs - marginMs;
    const tookMs = context.clock.wallMs() - beganMs;
    if (count === livePassesMax || tookMs < 1_000 || tookMs > 0.7 * previousMs) return sinceMs;
    previousMs = tookMs;
  }
}

/** Makes the copy exact. Nothing may write to the sources any more. */
export async function copyLastChanges(
  context: CopyContext,
  job: CopyJob,
  sinceMs: number,
): Promise<void> {
  context.progress('copying the last changes');
  await copyAll(job, sinceMs, true);
}

async function copyAll(
  { sources, target, signal }: CopyJob,
  sinceMs: number | null,
  isLast: boolean,
): Promise<void> {
  const [root, limits] = [await resolveLinks(target), { signal, timeoutMs: 7 * 86_400_000 }];
  const parts = [...sources.keys()].toSorted();
  for (const part of parts) {
    const nested = parts.flatMap((one) =>
      one.startsWith(`${part}/`) ? one.slice(part.length) : [],
    );
    await copyOne(
      { from: sources.get(part)!, to: join(root, part), nested },
      { sinceMs, isLast, limits },
    );
  }
  await mustRunTool('sync', ['-f', root], limits);
}

async function copyOne(copy: Copy, pass: Pass): Promise<void> {
  const { from, to, nested } = copy;
  if ((await resolveLinks(to)) !== to)
    throw hostError(
      `${from} is mounted below a symbolic link in another volume`,
      'mount it elsewhere',
    );
  await mkdir(to, { recursive: true, mode: 0o755 });
  // A write through mmap updates a file's times only if its page has been written back since the previous write.
  if (!pass.isLast) await mustRunTool('sync', ['-f', from], pass.limits);
  const large = await dropChanged(copy, pass);
  const rsync = async (options: readonly string[], names: readonly string[]): Promise<void> => {
    const args = [
      '-aAX',
      '--numeric-ids',
      '--modify-window=-1',
      '--from0',
      ...options,
      `${from}/`,
      `${to}/`,
    ];
    const { code, stderr } = await programOutput('rsync', args, {
      signal: pass.limits.signal,
      input: names.join('\0'),
    });
    pass.limits.signal.throwIfAborted();
    if (code !== 0 && (pass.isLast || !changedCodes.includes(code ?? 0)))
      throw hostError(
        `cannot copy ${from}: ${stderr.trim().split('\n')[0]}`,
        'fix the cause, and try again',
      );
  };
  const inPlace = [
    '--ignore-times',
    '--inplace',
    '--no-whole-file',
    '--block-size=65536',
    '--files-from=-',
  ];
  if (large.length > 0)
    await rsync(
      inPlace,
      large.map((name) => `./${name}`),
    );
  // While the project runs, those files have changed again, and would be copied whole.
  const skipped = [...nested, ...(pass.isLast ? [] : large.map((name) => `/${name}`))];
  await rsync(
    ['-HS', '--delete', '--exclude-from=-'],
    skipped.filter((name) => !/[*?[]/.test(name)),
  );
}

/**
 * Handles the files that may have changed since the previous pass began, whatever their size and modification time say.
 * It removes their copies, except for the large ones that can be updated in place, which it returns.
 */
async function dropChanged(
  { from, to, nested }: Copy,
  { sinceMs, limits, isLast }: Pass,
): Promise<readonly string[]> {
  if (sinceMs === null) return [];
  const args = [
    `${from}/`,
    '-ignore_readdir_race',
    '-type',
    'f',
    '-newerct',
    `@${sinceMs / 1_000}`,
    '-printf',
    String.raw`%P\0`,
  ];
  const { code, stdout, stderr } = await programOutput('find', args, {
    signal: limits.signal,
    bytesMax: 64 << 20,
  });
  if (code === null || (isLast && code !== 0))
    throw hostError(
      `cannot list the changes in ${from}: ${stderr.slice(0, 200)}`,
      'try again when fewer files change',
    );
  const large: string[] = [];
  for (const name of stdout.toString().split('\0')) {
    const path = join(to, name);
    const isOwn =
      !nested.some((one) => `/${name}`.startsWith(`${one}/`)) &&
      (await realpath(path).catch(() => null)) === path;
    const found = isOwn ? await lstat(path) : null;
    if (found?.isFile() !== true) continue;
    if (found.size >= patchedBytesMin && found.nlink === 1) large.push(name);
    else await rm(path);
  }
  return large;
}
