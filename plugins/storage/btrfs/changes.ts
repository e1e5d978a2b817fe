/**
 * Detects writes without reading any file: btrfs records the last transaction that changed each subvolume. One scan serves all
 * storage on a file system, so idle storage costs no snapshot and no process of its own.
 */
import { runScript } from './commands.ts';

interface Subvolume {
  /** The transaction that last changed it. */
  readonly generation: number;
  /** The transaction that created it. */
  readonly created: number;
  readonly uuid: string;
  /** The subvolume that it is a snapshot of. */
  readonly parentUuid: string;
  readonly path: string;
}

interface Scan {
  readonly startedMs: number;
  readonly subvolumes: Promise<readonly Subvolume[]>;
}

export class Changes {
  readonly #nowMs: () => number;
  /** The latest scan of each file system. */
  readonly #scans = new Map<string, Scan>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /**
   * Whether the subvolume from which a snapshot was taken has changed since. `snapshot` is the end of the snapshot's path. A scan
   * that started after `notBeforeMs` is reused. `asOfMs` is the time up to which the answer covers all writes. `nested` is a
   * subvolume inside that subvolume, which snapshots leave out.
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

/** Syncs first: a write that is still in the page cache has no transaction yet. */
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
