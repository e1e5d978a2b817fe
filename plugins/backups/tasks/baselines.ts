/**
 * Keeps the baseline of each storage: the data that was last backed up, restored or confirmed. Hosts share it through
 * their records, where the one with the latest time counts. See `lineage.ts` for its use.
 */
import type { Storage } from '../../../crdt/objects.ts';
import type { StorageView } from '../../storage/service.ts';
import type { BackupRow } from '../answers.ts';
import { formatDataVersion, type DataVersion } from '../data-version.ts';
import { failure } from '../restic/errors.ts';
import { advanced, copyId, lineageOf, pauseReasonOf } from './lineage.ts';
import type { TaskRecords } from './records.ts';
import { baselineKey, baselineOf, pauseMessage, type TaskState } from './status.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

const unversioned = { epoch: 0, version: 0, host: '' };

/** Whether a storage made a backup. Those of earlier releases name no storage ID, so their time decides. */
export function isBackupOf(backup: BackupRow, storage: Storage, knownSinceMs: number): boolean {
  return backup.data === undefined
    ? Date.parse(backup.at) >= knownSinceMs
    : backup.data.storageId === storage.id;
}

export class Baselines {
  readonly #node: NodeApi;
  readonly #records: Pick<TaskRecords, 'get' | 'update'>;

  constructor(node: NodeApi, records: Pick<TaskRecords, 'get' | 'update'>) {
    this.#node = node;
    this.#records = records;
  }

  /** Copies the newest baseline to this host, and moves it along after a change of the primary. */
  follow({ task: { storage }, goodMs }: TaskState): void {
    if (storage === undefined) return;
    const known = this.#known(storage);
    if (known !== null) this.#save(storage, known);
    const current = known === null && goodMs === 0 ? null : lineageOf(this.#node, storage);
    if (current === null) return;
    // An earlier release has made the backups so far.
    const baseline = known ?? { storageId: storage.id, ...unversioned, atMs: goodMs };
    if (pauseReasonOf(storage, current, baseline) === null)
      this.#save(storage, advanced(baseline, current));
  }

  /** Takes in the newest backup in the repository, which outlasts the records of hosts and of removed storage. */
  learn(storage: Storage, newest: BackupRow | undefined, knownSinceMs: number): void {
    if (newest === undefined) return;
    const known = this.#known(storage);
    if (newest.data !== undefined) {
      const { at, ...data } = newest.data;
      const atMs = Date.parse(at);
      if (known === null || atMs > known.atMs) this.#save(storage, { ...data, atMs });
    } else if (known === null && !isBackupOf(newest, storage, knownSinceMs)) {
      const atMs = Date.parse(newest.at);
      this.#save(storage, { storageId: 'unknown', ...unversioned, atMs });
    }
  }

  /** Returns the version of a view's data. Throws unless that data continues the baseline. */
  admit(
    storage: Storage,
    { version, asOfMs }: Pick<StorageView, 'version' | 'asOfMs'>,
  ): DataVersion {
    const reported = lineageOf(this.#node, storage);
    if (reported === null || reported.epoch !== (version?.epoch ?? 0))
      throw failure('other', `the primary of ${storage.name} is changing`, 'try again in a moment');
    const current = { ...reported, ...version };
    const baseline = this.#known(storage);
    const reason = baseline && pauseReasonOf(storage, current, baseline);
    if (reason !== null) {
      const { text, todo } = pauseMessage(storage.name, reason);
      throw failure('paused', text, todo);
    }
    const { epoch, host } = current;
    return { storageId: storage.id, epoch, version: current.version, host, atMs: asOfMs };
  }

  /** Accepts the storage's current data. Without a primary, it accepts the data that the next one starts with. */
  confirm(storage: Storage, atMs: number, { isCopy = false } = {}): void {
    const current = storage.driver === 'sync' ? lineageOf(this.#node, storage) : null;
    const { epoch = 0, version = 0 } = current ?? {};
    const isPerHost = storage.driver !== 'sync' && storage.isShared !== true;
    const host = isPerHost ? this.#node.self.host.slice(0, 8) : '';
    this.replace(storage, { storageId: isCopy ? copyId : storage.id, epoch, version, host, atMs });
  }

  /** Sets the baseline, even if the present one comes from a host whose clock is ahead. */
  replace(storage: Storage, data: DataVersion): void {
    const atMs = Math.max(data.atMs, (this.#known(storage)?.atMs ?? 0) + 1);
    this.#save(storage, { ...data, atMs });
  }

  #known(storage: Storage): DataVersion | null {
    return baselineOf(this.#node, storage, this.#records.get(baselineKey(storage)));
  }

  #save(storage: Storage, baseline: DataVersion): void {
    this.#records.update(baselineKey(storage), { baseline: formatDataVersion(baseline) });
  }
}
