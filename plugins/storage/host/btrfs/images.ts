/** Detects when a service that uses a storage gets a different image, which triggers a snapshot. */
import { join } from 'node:path';
import type { DesiredInstance } from '../../../api.ts';
import { writeIfChanged, readText } from '../../../../daemon/system/atomic-file.ts';
import { workDirectory } from '../files.ts';
import { mountsPath } from '../uses.ts';
import { snapshotId, type Snapshot } from './snapshots.ts';

/** The active plan's services that may migrate a storage's data, including those on other hosts. */
export interface PlannedImages {
  /** The image of each service, by the service's name. */
  readonly images: ReadonlyMap<string, string>;
  /** The snapshot label that identifies their latest rollout, or '' if there was none. */
  readonly label: string;
  /** The ID of the last snapshot that preceded the project's current deployment. One without a rollout has no new label. */
  readonly earlierSnapshot?: string;
  /** Set during a rollback, which needs the snapshot from before the update and not one of the migrated data. */
  readonly isRollback?: boolean;
}

export class ImageRecord {
  readonly #file: string;
  /** The recorded 'SERVICE IMAGE' lines, or null until the file has been read. */
  #known: readonly string[] | null = null;

  /** `realPath` is the storage's path with symbolic links resolved. */
  constructor(realPath: string) {
    this.#file = join(workDirectory(realPath), 'images');
  }

  /**
   * Records the planned images, and those of the instances that mount part of `path`. Returns true if one differs from
   * the previous record, or if that is damaged.
   */
  async update(
    path: string,
    instances: readonly DesiredInstance[],
    planned: PlannedImages,
  ): Promise<boolean> {
    const mounted = instances
      .filter((one) => mountsPath(one, path))
      .map(({ service, image, clusterImage }) => `${service} ${clusterImage?.imageId ?? image}`);
    const lines = [
      ...mounted,
      ...[...planned.images].map(([name, image]) => `plan:${name} ${image}`),
    ];
    const before = (this.#known ??= (await readText(this.#file))?.split('\n') ?? []);
    const added = lines.filter((line) => !before.includes(line));
    if (added.length === 0) return false;
    this.#known = lines;
    await writeIfChanged(this.#file, lines.join('\n'), 0o600);
    if (before.some((line) => !line.includes(' '))) return true;
    const services = new Set(before.map((line) => line.split(' ')[0]));
    return added.some((line) => services.has(line.split(' ')[0]));
  }
}

/** The minimum time between two snapshots for the same rollout, which may wait for a maintenance window. */
const updateSnapshotGapMs = 3_600_000;

/** Whether the rollout has its snapshot. Its later steps and its rollback would otherwise displace that of the first step. */
export function hasUpdateSnapshot(
  beforeUpdates: readonly Snapshot[],
  { label, earlierSnapshot = '' }: PlannedImages,
  nowMs: number,
): boolean {
  const isOfRollout = (one: Snapshot): boolean =>
    one.label === label &&
    one.atMs > nowMs - updateSnapshotGapMs &&
    snapshotId(one) > earlierSnapshot;
  return label !== '' && beforeUpdates.some(isOfRollout);
}
