/** Snapshot replication on the primary: takes a snapshot when the data has changed, and sends snapshots to standbys. */
import { EventEmitter, once } from 'node:events';
import { join } from 'node:path';
import { reasonOf } from '../../../shared/reason.ts';
import { CopyError } from '../copy-error.ts';
import { DirectoryIdentity } from '../directory-identity.ts';
import type { IncomingRequest, StorageParts } from '../replicator.ts';
import { intervalMsOf } from '../storage-status.ts';
import { jsonPart } from '../wire.ts';
import { snapshot } from './commands.ts';
import type { History } from './history.ts';
import { createSnapshot, type Snapshot, type SnapshotKind } from './snapshots.ts';
import type { Subvolumes } from './subvolumes.ts';
import { sendSnapshot } from './transfer.ts';
import { bytesIn } from '../../../shared/disk-usage.ts';

/** How long a standby's request waits if there is nothing new, so that the next snapshot can be sent immediately. */
const holdMs = 2_500;
/** The snapshot interval without standbys, when snapshots are only needed for the hourly and daily history. */
const aloneIntervalMs = 60_000;
/**
 * All storage directories are polled at about the same time. Polls within this many milliseconds of each other share
 * one scan of the file system.
 */
const pollJitterMs = 300;
/**
 * Checking for changes forces a btrfs commit. If the data changes constantly, snapshots are taken without checking, and
 * the check runs only once per this many snapshots.
 */
const busyCheckEvery = 5;
/** The maximum share of time spent measuring the storage's size, which reads every directory. */
const measureShare = 0.005;
const measureIntervalMsMin = 5_000;

export class SnapshotPrimary {
  readonly recognition: DirectoryIdentity;
  readonly #parts: StorageParts;
  readonly #subvolumes: Subvolumes;
  readonly #history: History;
  readonly #events = new EventEmitter().setMaxListeners(0);
  #startedMs = Number.NEGATIVE_INFINITY;
  #finishedMs = Number.NEGATIVE_INFINITY;
  /** True if the live data is known to differ from the current snapshot. */
  #isDirty = false;
  /** The number of snapshots taken since a check last found no change. */
  #busyRounds = 0;
  #isMeasured = false;
  #measureAtMs = 0;

  constructor(parts: StorageParts, subvolumes: Subvolumes, history: History) {
    this.#parts = parts;
    this.#subvolumes = subvolumes;
    this.#history = history;
    this.recognition = new DirectoryIdentity(parts, subvolumes.live);
  }

  /**
   * Takes a snapshot if the data has changed and one is due. With `isFinal`, it covers every write up to now,
   * regardless of the interval.
   */
  async poll(isFinal = false): Promise<void> {
    const { status, changes } = this.#parts;
    const { directory, pool } = this.#subvolumes;
    await this.recognition.look();
    status.isLost = false;
    this.#measure();
    const current = this.#current();
    const isBusy = this.#busyRounds > busyCheckEvery && this.#busyRounds % busyCheckEvery !== 0;
    if (current !== undefined && (isFinal || (!this.#isDirty && !isBusy))) {
      const where = { fileSystem: pool?.mountPoint ?? directory, directory };
      const notBeforeMs = Math.max(this.#finishedMs, this.#nowMs() - (isFinal ? 0 : pollJitterMs));
      const { hasChanged, asOfMs, nested } = await changes.since(
        `${current.name}/files`,
        where,
        notBeforeMs,
      );
      if (nested !== undefined)
        throw new Error(
          `${join(this.#subvolumes.path, nested)} is a nested subvolume, which snapshots do not include; replace it with a directory, or run \`trellis storage convert ${status.desired.name} --to rsync\``,
        );
      if (!hasChanged) {
        status.lookedMs = asOfMs;
        this.#busyRounds = 0;
        this.#isDirty = false;
        return;
      }
      this.#isDirty = true;
    }
    const isAlone = (status.desired.hosts?.length ?? 0) <= 1;
    const intervalMs = Math.max(intervalMsOf(status.desired), isAlone ? aloneIntervalMs : 0);
    const isDue = this.#nowMs() - this.#startedMs >= intervalMs - pollJitterMs;
    if (isFinal || isDue || current === undefined) await this.take('auto');
  }

  /** Takes a snapshot of the live data as the next version. */
  async take(kind: SnapshotKind, label = ''): Promise<Snapshot> {
    const { status, layout, context } = this.#parts;
    const { id, epoch } = status.state;
    const version = Math.max(status.state.version, status.heardVersion) + 1;
    const atMs = Math.round(context.clock.wallMs());
    const taken = createSnapshot({ storage: id, epoch, version, atMs, kind, label });
    const startedMs = this.#nowMs();
    try {
      const into = await this.#subvolumes.begin(taken.name);
      await snapshot(this.#subvolumes.live, join(into, 'files'), 'read-only');
      await layout.write({ ...status.state, version, snapshot: taken.name });
    } catch (error) {
      await this.#subvolumes.discard(taken.name);
      throw error;
    }
    await this.#subvolumes.commit(taken.name);
    status.state = { ...status.state, version, snapshot: taken.name };
    status.lookedMs = this.#startedMs = startedMs;
    this.#finishedMs = this.#nowMs();
    this.#isDirty = this.#isMeasured = false;
    this.#busyRounds++;
    this.#history.add(taken);
    this.#events.emit('snapshot');
    await this.#history.prune();
    return taken;
  }

  async serve({ from, request, stream }: IncomingRequest): Promise<void> {
    const { status, alone, pipes } = this.#parts;
    const theirs = new Set(request.snapshots);
    const isUpToDate = (): boolean => (this.#current()?.version ?? 0) <= request.have;
    if (request.isLast) await alone(() => this.#pollNow());
    else if (isUpToDate()) await this.#nextSnapshot(stream.ended);
    const current = this.#current();
    if (current === undefined || isUpToDate())
      return await stream.send(jsonPart({ isOk: true, wallMs: Date.now() }));
    status.assertServable(request, current.version);
    // A standby that is behind skips intermediate automatic snapshots. It does receive every manual, pre-update and
    // pre-rollback snapshot, because users may want to restore those.
    const isSkipped = ({ storage, epoch, version, kind }: Snapshot): boolean =>
      kind !== 'auto' &&
      storage === current.storage &&
      epoch === current.epoch &&
      version > request.have;
    const mayCatchUp = request.have > 0 && !request.isLast;
    const next = (mayCatchUp ? this.#history.all.find(isSkipped) : undefined) ?? current;
    const parent = this.#history.all.findLast((one) => one !== next && theirs.has(one.name));
    const offer = {
      name: next.name,
      parent: parent?.name ?? null,
      ageMs: next === current ? Math.round(this.#nowMs() - status.lookedMs) : null,
    };
    const files = this.#subvolumes.filesOf(next.name);
    const base = parent === undefined ? null : this.#subvolumes.filesOf(parent.name);
    await this.#history.lend(from, [next.name, offer.parent ?? next.name], async () => {
      await stream.send(jsonPart({ isOk: true, wallMs: Date.now(), snapshot: offer }));
      await sendSnapshot({ files, parent: base, pipes }, stream);
    });
    await stream.send(jsonPart({ exit: 0, version: next.version, why: '' }));
  }

  async #pollNow(): Promise<void> {
    if (this.#parts.status.state.role !== 'active')
      throw new CopyError('STORAGE_NOT_ACTIVE', 'this host is no longer the primary');
    await this.poll(true);
  }

  /** Resolves when there is a new snapshot, `holdMs` has passed, or the standby has disconnected. */
  async #nextSnapshot(ended: AbortSignal): Promise<void> {
    const signal = AbortSignal.any([ended, AbortSignal.timeout(holdMs)]);
    try {
      await once(this.#events, 'snapshot', { signal });
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Returns the snapshot of the current version, or undefined if there is none yet, as after a promotion. */
  #current(): Snapshot | undefined {
    const { state, heardVersion } = this.#parts.status;
    const { current } = this.#history;
    const isCurrent = current?.epoch === state.epoch && current.version === state.version;
    return state.role === 'active' && isCurrent && state.version >= heardVersion
      ? current
      : undefined;
  }

  /** Updates the size of the data in the background. */
  #measure(): void {
    const { status, context } = this.#parts;
    const startedMs = this.#nowMs();
    if (this.#isMeasured || startedMs < this.#measureAtMs) return;
    this.#isMeasured = true;
    this.#measureAtMs = Infinity;
    void bytesIn(this.#subvolumes.live)
      .then(
        (bytes) => (status.bytes = bytes),
        (error: unknown) => context.log.debug('storage.size-unknown', { reason: reasonOf(error) }),
      )
      .finally(() => {
        const waitMs = (this.#nowMs() - startedMs) / measureShare;
        this.#measureAtMs = this.#nowMs() + Math.max(measureIntervalMsMin, waitMs);
      });
  }

  #nowMs(): number {
    return this.#parts.context.clock.monotonicMs();
  }
}
