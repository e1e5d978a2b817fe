/** Copies between a plain directory and a subvolume, and verifies the result. */
import { join } from 'node:path';
import { formatBytes } from '../../../../daemon/base/sizes.ts';
import type { StorageParts } from '../replicator.ts';
import { whileSpaceLasts } from '../disk-space.ts';
import { localOptions } from '../rsync/copy.ts';
import { isSubvolume, noTimeoutMs, run, syncFileSystem } from './commands.ts';
import type { Subvolumes } from './subvolumes.ts';
import { bytesIn } from '../../../../daemon/system/disk-usage.ts';

interface Parts extends Pick<StorageParts, 'context' | 'stopped'> {
  readonly status: { progress: string | null };
}

/** A wrapper that ignores rsync's exit codes for files that vanished or shrank while they were read. */
const tolerateChanges = 'rsync "$@"; code=$?; [ $code = 23 ] || [ $code = 24 ] || exit $code';

export async function prepareImport(source: string, subvolumes: Subvolumes): Promise<string> {
  const target = subvolumes.imported;
  if (await isSubvolume(target)) return target;
  await subvolumes.reserve(await bytesIn(source));
  await run(['btrfs', 'subvolume', 'create', target]);
  return target;
}

/** Copies the files once while services are still writing, so that little is left to copy once they are stopped. */
export async function copyFirstPass(parts: Parts, source: string, target: string): Promise<void> {
  parts.status.progress = `copying ${formatBytes(await bytesIn(source))} of files`;
  await runCopy(parts, ['sh', '-c', tolerateChanges, 'sh'], source, target);
}

/** Makes `target` identical to `source`, verifies it by checksum, and flushes it to disk. */
export async function copyVerified(parts: Parts, source: string, target: string): Promise<void> {
  const { status } = parts;
  const rsync = (options: readonly string[]): Promise<string> =>
    runCopy(parts, ['rsync', ...options], source, target);
  const compare = (): Promise<string> => rsync(['--checksum', '--dry-run', '--out-format=%n']);
  status.progress = 'copying files';
  await rsync([]);
  status.progress = 'verifying the copied files';
  if ((await compare()) !== '') {
    // Copy again by checksum, because writes through mmap can change a file without updating its timestamp.
    await rsync(['--checksum']);
    const [differing] = (await compare()).split('\n');
    if (differing !== '')
      throw new Error(`${join(source, differing ?? '')} changed while it was being copied`);
  }
  await syncFileSystem(target);
}

function runCopy(parts: Parts, rsync: string[], source: string, target: string): Promise<string> {
  const command = [...rsync, ...localOptions, `${source}/`, `${target}/`];
  return whileSpaceLasts(parts.context.timers, target, parts.stopped, (signal) =>
    run(command, { signal, timeoutMs: noTimeoutMs }),
  );
}
