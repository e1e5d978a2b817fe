/** The standby's side of a verification: compares its replica with the same version on the primary. Changes no data. */
import { appendFile, mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { deleteSubvolumes, noTimeoutMs, run } from '../btrfs/commands.ts';
import { SnapshotReplicator } from '../btrfs/replicator.ts';
import { copyFailed } from '../copy-error.ts';
import type { Replicator, StorageParts } from '../replicator.ts';
import type { Active } from '../storage-status.ts';
import { jsonPart, nextPart, readEnd, toCopyError, withTimeouts } from '../wire.ts';
import type { CopyEnd, VerifyRequest } from '../wire.ts';
import { diffManifests, displayPath, writeManifest } from './manifest.ts';
import type { ManifestDifferences, ScriptResult } from './manifest.ts';

export interface Comparison {
  readonly differing: readonly string[];
  /** The number of entries that were not compared because the primary has changed them since. Always 0 with snapshots. */
  readonly skipped: number;
}

export interface CompareOptions {
  readonly active: Active;
  readonly signal: AbortSignal;
  readonly onProgress: (text: string) => void;
}

export async function compareReplica(
  parts: StorageParts,
  replicator: Replicator,
  options: CompareOptions,
): Promise<Comparison> {
  const scratch = parts.layout.verify;
  const files = { primary: join(scratch, 'primary'), standby: join(scratch, 'standby') };
  await rm(scratch, { recursive: true, force: true });
  await mkdir(scratch, { mode: 0o700 });
  const failed = new AbortController();
  const signal = AbortSignal.any([options.signal, failed.signal]);
  const stop = (error: unknown): never => {
    failed.abort(error);
    throw error;
  };
  let view: string | null = null;
  try {
    for (const file of Object.values(files)) await writeFile(file, '');
    const frozen = await parts.alone(() => freezeReplica(parts, replicator, signal));
    view = frozen.view;
    const save = manifestWriter(files, options.onProgress);
    const reading = [
      fetchManifest(parts, frozen.request, save('primary'), { ...options, signal }).catch(stop),
      writeManifest(view, save('standby'), signal).catch(stop),
    ] as const;
    await Promise.allSettled(reading);
    signal.throwIfAborted();
    const [primary, standby] = await Promise.all(reading);
    return judge(await diffManifests(files, signal), primary, standby);
  } finally {
    if (view !== null) await deleteSubvolumes([view]);
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Makes a view of the replica that replication does not change. */
async function freezeReplica(
  { status, layout }: StorageParts,
  replicator: Replicator,
  signal: AbortSignal,
): Promise<{ readonly view: string; readonly request: VerifyRequest }> {
  const { id, role, epoch, version, snapshot = '' } = status.state;
  if (role !== 'copy') throw new Error('this host has no complete replica');
  const { method } = replicator;
  const request = { v: 1, kind: 'verify', id, epoch, version, method, snapshot } as const;
  if (replicator instanceof SnapshotReplicator)
    return { view: await replicator.openView(snapshot), request };
  // Replication replaces changed files instead of writing to them, so hard links keep their content.
  const view = join(layout.verify, 'files');
  await run(['cp', '-alT', '--', layout.copy, view], { signal, timeoutMs: noTimeoutMs });
  return { view, request };
}

/** Returns a function that appends to one side's manifest and reports how far both sides are. */
function manifestWriter(
  files: Readonly<Record<'primary' | 'standby', string>>,
  onProgress: (text: string) => void,
): (side: keyof typeof files) => (chunk: Buffer) => Promise<void> {
  const counts = { primary: 0, standby: 0 };
  onProgress('reading the files on both hosts');
  return (side) => async (chunk) => {
    counts[side] += chunk.toString('latin1').match(/[0-9a-f]{64} {2}\.\//g)?.length ?? 0;
    onProgress(`files read: ${counts.standby} on the standby, ${counts.primary} on the primary`);
    await appendFile(files[side], chunk);
  };
}

async function fetchManifest(
  { context, ports }: StorageParts,
  request: VerifyRequest,
  sink: (chunk: Buffer) => Promise<void>,
  { active, signal }: CompareOptions,
): Promise<CopyEnd> {
  const stream = withTimeouts(context.timers, await ports.open(active.host, signal), signal);
  try {
    const messages = stream.messages[Symbol.asyncIterator]();
    await stream.send(jsonPart(request));
    let part = await nextPart(messages);
    for (; part.kind === 'bytes'; part = await nextPart(messages))
      await sink(Buffer.from(part.bytes));
    const end = readEnd(part.value);
    if (end === null) throw toCopyError(part.value);
    return end;
  } finally {
    stream.abort('the verification finished');
  }
}

/** Decides which entries differ. Throws if that is unknown, so that a good replica is never replaced for a read error. */
function judge(found: ManifestDifferences, primary: CopyEnd, standby: ScriptResult): Comparison {
  const isExact = primary.version !== null;
  // The next transfer replaces the entries that changed on the primary after the replica's version.
  const changed = new Set(isExact ? [] : [...found.metadata, ...found.modified]);
  const unread = found.unread.difference(changed);
  const hasVanishedFiles = primary.exit === 1 && !isExact && unread.size === 0;
  if (primary.exit !== 0 && !hasVanishedFiles)
    throw copyFailed(`cannot read the files on the primary: ${primary.why}`);
  // A file that the standby's disk cannot read has no checksum, and therefore differs.
  const isDiskError = standby.exit === 1 && standby.why.includes('Input/output error');
  if (standby.exit !== 0 && !isDiskError)
    throw new Error(`cannot read the replica: ${standby.why}`);
  const differing = found.content.union(found.metadata).difference(changed);
  return {
    differing: [...differing].map(displayPath).toSorted(),
    skipped: isExact ? 0 : changed.size + unread.size,
  };
}
