/** The primary's side of a verification: sends the manifest of the version that a standby has. */
import { SnapshotReplicator } from '../btrfs/replicator.ts';
import { deleteSubvolumes } from '../btrfs/commands.ts';
import { CopyError, copyFailed } from '../copy-error.ts';
import type { StorageStream } from '../ports.ts';
import type { Replicator, StorageParts } from '../replicator.ts';
import { bytesPart, jsonPart, type VerifyRequest } from '../wire.ts';
import { writeManifest, type ScriptResult } from './manifest.ts';

/**
 * With rsync, the primary has only its live files. The final message then has the standby's version only if nothing was
 * written since that version.
 */
export async function serveManifest(
  { status, layout, alone, stopped }: StorageParts,
  replicator: Replicator,
  request: VerifyRequest,
  stream: StorageStream,
): Promise<void> {
  if (status.activeEpoch !== request.epoch || replicator.method !== request.method)
    throw new CopyError('STORAGE_NOT_ACTIVE', 'the storage has moved or was converted');
  if (status.fault !== null) throw copyFailed(status.fault);
  const signal = AbortSignal.any([stream.ended, stopped]);
  const send = (directory: string): Promise<ScriptResult> =>
    writeManifest(directory, (chunk) => stream.send(bytesPart(chunk)), signal);
  if (replicator instanceof SnapshotReplicator) {
    const view = await alone(() => replicator.openView(request.snapshot));
    try {
      return await stream.send(jsonPart({ ...(await send(view)), version: request.version }));
    } finally {
      await deleteSubvolumes([view]);
    }
  }
  const result = await send(layout.path);
  await alone(() => replicator.poll(true));
  const isUnchanged =
    status.activeEpoch === request.epoch && status.state.version === request.version;
  await stream.send(jsonPart({ ...result, version: isUnchanged ? request.version : null }));
}
