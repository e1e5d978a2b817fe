/** Runs the shell scripts in this folder, which a bundle has next to its programs. */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { runSlow } from '../../shared/run-slow.ts';
import type { SystemVersion } from '../records.ts';
import { slotFiles, kernelOptions } from '../constants.ts';
import { writeFileAtomic } from '../../../daemon/system/atomic-file.ts';
import type { Hash } from '../../../crdt/ids.ts';

export type SystemSlot = 'a' | 'b';

export function scriptPath(name: 'build' | 'disk' | 'initrd'): string {
  return join(import.meta.dirname, `system-${name}.sh`);
}

export function diskCommand(layout: string, ...args: readonly string[]): Promise<string> {
  return runSlow('unshare', '--mount', 'sh', scriptPath('disk'), layout, ...args);
}

/** Writes a version to a partition, whose overlay starts afresh at its next boot. `data` is the data partition's mount point. */
export async function writeSlot(
  target: { readonly layout: string; readonly data: string; readonly slot: SystemSlot },
  version: SystemVersion,
  fetch: (hash: Hash) => Promise<string>,
): Promise<void> {
  const { layout, data, slot } = target;
  const files: string[] = [];
  for (const name of slotFiles)
    files.push(name, await fetch(version.files[name]), version.files[name]);
  const record = join(data, slot, 'version.json');
  await mkdir(join(data, slot), { recursive: true });
  await rm(join(data, slot, 'ready'), { force: true });
  await writeFileAtomic(record, 'null');
  await diskCommand(layout, 'write', slot, [kernelOptions, ...version.options].join(' '), ...files);
  await writeFileAtomic(record, JSON.stringify(version));
}
