/**
 * Detects writes without reading any files, using the last transaction that btrfs records for each subvolume. One scan
 * covers all storage on a file system, so idle storage needs no snapshot and no process of its own.
 */
import { runScript } from './commands.ts';

interface Subvolume {
  /** The btrfs transaction that last changed the subvolume. */
  readonly generation: number;
  /** The btrfs transaction that created the subvolume. */
  readonly created: number;
  readonly uuid: string;
  /** The UUID of the subvolume that this one is a snapshot of. */
  readonly parentUuid: string;
  readonly path: string;
}

interface Scan {
  readonly startedMs: number;
  readonly subvolumes: Promise<readonly Subvolume[]>;
}

export class Changes {
  readonly #nowMs: () => number;
  readonly #scans = new Map<string, Scan>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /**
   * Whether a snapshot's source subvolume has changed since the snapshot was taken. `snapshot` is the end of the
   * snapshot's path, and a scan that started after `notBeforeMs` is reused. In the result, `asOfMs` is the time up to
   * which all writes are covered, and `nested` names a nested subvolume, which snapshots would omit.
   */
  async since(
    snapshot: string,
    where: { readonly fileSystem: string; readonly directory: string },
    notBeforeMs: number,
  ): Promise<{
    readonly hasChanged: boolean;
    readonly asOfMs: number;
    readonly nested: string | undefined;
  }> {
    let scan = this.#scans.get(where.fileSystem);
    if (scan === undefined || scan.startedMs <= notBeforeMs) {
      scan = { startedMs: this.#nowMs(), subvolumes: listSubvolumes(where.directory) };
      this.#scans.set(where.fileSystem, scan);
    }
    const all = await scan.subvolumes;
    const taken = all.find(({ path }) => path.endsWith(snapshot));
    const source = all.find(({ uuid }) => uuid === taken?.parentUuid);
    const isSame =
      taken !== undefined && source !== undefined && source.generation <= taken.created;
    const inside = `${source?.path}/`;
    const nested = all.find(({ path }) => path.startsWith(inside))?.path.slice(inside.length);
    return { hasChanged: !isSame, asOfMs: scan.startedMs, nested };
  }
}

/** Lists the subvolumes after a sync, because a write that is still in the page cache has no transaction yet. */
async function listSubvolumes(directory: string): Promise<readonly Subvolume[]> {
  const text = await runScript('sync -f "$1" && exec btrfs subvolume list -cqu "$1"', [directory]);
  const line = /^ID \d+ gen (\d+) cgen (\d+) .*?parent_uuid (\S+) +uuid (\S+) +path (.*)$/gm;
  return [...text.matchAll(line)].map(
    ([, generation, created, parentUuid = '', uuid = '', path = '']) => ({
      generation: Number(generation),
      created: Number(created),
      parentUuid,
      uuid,
      path,
    }),
  );
}
