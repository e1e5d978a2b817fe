/**
 * Detects writes without reading any files, using the last transaction that btrfs records for each subvolume. One scan
 * covers all storage on a file system, so idle storage needs no snapshot and no process of its own.
 */
import { runScript } from './commands.ts';
import type { Pool } from './pool.ts';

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
  /** The latest time at which the list was known to cover every write. */
  asOfMs: number;
  /** The pool's latest transaction before the scan, which commits it. Any later change starts another one. */
  transaction: number | undefined;
  readonly subvolumes: Promise<readonly Subvolume[]>;
}

interface Place {
  readonly directory: string;
  readonly pool: Pick<Pool, 'mountPoint' | 'activity'> | null;
}

/** An idle pool is still scanned this often, because its counters miss files that are overwritten in place on a full disk. */
const idleScanMs = 10_000;

export class Changes {
  readonly #nowMs: () => number;
  readonly #scans = new Map<string, Scan>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /**
   * Whether a snapshot's source subvolume has changed since the snapshot was taken. `snapshot` is the end of the
   * snapshot's path, and a scan from after `notBeforeMs` is reused. In the result, `asOfMs` is the time up to
   * which all writes are covered, and `nested` names a nested subvolume, which snapshots would omit.
   */
  async since(
    snapshot: string,
    where: Place,
    notBeforeMs: number | 'now',
  ): Promise<{
    readonly hasChanged: boolean;
    readonly asOfMs: number;
    readonly nested: string | undefined;
  }> {
    const { asOfMs, subvolumes } = this.#scan(where, notBeforeMs);
    const all = await subvolumes;
    const taken = all.find(({ path }) => path.endsWith(snapshot));
    const source = all.find(({ uuid }) => uuid === taken?.parentUuid);
    const isSame =
      taken !== undefined && source !== undefined && source.generation <= taken.created;
    const inside = `${source?.path}/`;
    const nested = all.find(({ path }) => path.startsWith(inside))?.path.slice(inside.length);
    return { hasChanged: !isSame, asOfMs, nested };
  }

  #scan({ directory, pool }: Place, notBeforeMs: number | 'now'): Scan {
    const [key, nowMs] = [pool?.mountPoint ?? directory, this.#nowMs()];
    const last = notBeforeMs === 'now' ? undefined : this.#scans.get(key);
    if (last !== undefined && last.asOfMs > Number(notBeforeMs)) return last;
    const { transaction, isWriting = true } = pool?.activity() ?? {};
    const isIdle = !isWriting && transaction === last?.transaction;
    if (isIdle && last !== undefined && nowMs < last.startedMs + idleScanMs) {
      last.asOfMs = nowMs;
      return last;
    }
    const subvolumes = listSubvolumes(directory);
    const scan = { startedMs: nowMs, asOfMs: nowMs, transaction, subvolumes };
    subvolumes.catch(() => (scan.transaction = undefined));
    this.#scans.set(key, scan);
    return scan;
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
