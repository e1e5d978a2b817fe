/** Snapshot replication on the primary: takes a snapshot when the data has changed, and sends snapshots to standbys. */
import { EventEmitter, once } from 'node:events';
import { join } from 'node:path';
import { notActive } from '../copy-error.ts';
import { DirectoryIdentity } from '../directory-identity.ts';
import type { IncomingRequest, StorageParts } from '../replicator.ts';
import { intervalMsOf } from '../storage-status.ts';
import { jsonPart } from '../wire.ts';
import { snapshot } from './commands.ts';
import type { History } from './history.ts';
import { createSnapshot, type Snapshot, type SnapshotKind } from './snapshots.ts';
import type { Subvolumes } from './subvolumes.ts';
import { sendSnapshot } from './transfer.ts';
import { bytesIn } from '../../../../daemon/system/disk-usage.ts';
import { reasonOf } from '../../../../daemon/base/errors.ts';
import type { HostId } from '../../../../crdt/ids.ts';
import { backoff } from '../../../timers.ts';

/** How long a standby's request waits for a new snapshot, or for another standby to finish with the current one. */
export const holdMs = 2_500;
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
/** The size is measured less and less often while it changes by less than `measureStepBytes`. */
const [measureIntervalMsMin, measureIntervalMsMax, measureStepBytes] = [5_000, 40_000, 1 << 20];

type Request = IncomingRequest['request'];

export class SnapshotPrimary {
  readonly identity: DirectoryIdentity;
  readonly #parts: StorageParts;
  readonly #subvolumes: Subvolumes;
  readonly #history: History;
  readonly #events = new EventEmitter().setMaxListeners(0);
  /** The snapshots of running transfers. Each can be sent to only one standby at a time; see `sendSnapshot`. */
  readonly #sending = new Set<Snapshot>();
  /** The number of requests in `#prepareLast`. */
  #preparing = 0;
  /** The snapshot that may be the last before a move. A newer version would look like lost writes. */
  #last: Snapshot | undefined;
  #startedMs = Number.NEGATIVE_INFINITY;
  #finishedMs = Number.NEGATIVE_INFINITY;
  /** True if the live data is known to differ from the current snapshot. */
  #isDirty = false;
  /** The number of snapshots taken since a check last found no change. */
  #busyRounds = 0;
  #isMeasured = false;
  #measureAtMs = 0;
  #steadyMeasures = 0;
  /** The last stream if it was small, which the other standbys then get without another `btrfs send`. */
  #sent: { readonly key: string; readonly message: Uint8Array; readonly to: HostId[] } | undefined;

  constructor(parts: StorageParts, subvolumes: Subvolumes, history: History) {
    this.#parts = parts;
    this.#subvolumes = subvolumes;
    this.#history = history;
    this.identity = new DirectoryIdentity(parts, subvolumes.live);
  }

  /**
   * Takes a snapshot if the data has changed and one is due. With `isFinal`, it covers every write up to now,
   * regardless of the interval.
   */
  async poll(isFinal = false): Promise<void> {
    const { status } = this.#parts;
    await this.identity.verify();
    status.isLost = false;
    const current = this.#current();
    if (current !== undefined && (isFinal || this.#isWorthScanning()))
      if (!(await this.#scan(current, isFinal))) return;
    this.#measure();
    // A primary that has lost its role is not among the hosts.
    const { hosts = [] } = status.desired;
    const isAlone = hosts.every((host) => host === this.#parts.context.self.hostId);
    const intervalMs = Math.max(intervalMsOf(status.desired), isAlone ? aloneIntervalMs : 0);
    const isDue = this.#nowMs() - this.#startedMs >= intervalMs - pollJitterMs;
    if (isFinal || isDue || current === undefined) await this.take('auto');
  }

  /** Whether a scan shows that nothing was written. `poll` then has nothing to do, and otherwise reports any failure. */
  async isUnchanged(): Promise<boolean> {
    const current = this.#current();
    if (current === undefined || this.identity.isDiskChecked || !this.#isWorthScanning())
      return false;
    return !(await this.#scan(current, false).catch(() => true));
  }

  #isWorthScanning(): boolean {
    const isBusy = this.#busyRounds > busyCheckEvery && this.#busyRounds % busyCheckEvery !== 0;
    return !this.#isDirty && !isBusy;
  }

  /** Returns whether the live data differs from the current snapshot. */
  async #scan(current: Snapshot, isFinal: boolean): Promise<boolean> {
    const { status, changes } = this.#parts;
    const { hasChanged, asOfMs, nested } = await changes.since(
      `${current.name}/files`,
      this.#subvolumes,
      isFinal ? 'now' : Math.max(this.#finishedMs, this.#nowMs() - pollJitterMs),
    );
    if (nested !== undefined)
      throw new Error(
        `${join(this.#subvolumes.path, nested)} is a nested subvolume, which snapshots do not include; replace it with a directory, or run \`trellis storage convert ${status.desired.name} --to rsync\``,
      );
    this.#isDirty = hasChanged;
    if (hasChanged) return true;
    status.lookedMs = asOfMs;
    this.#busyRounds = 0;
    this.#measure();
    return false;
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
    this.#events.emit('change');
    return taken;
  }

  async serve(incoming: IncomingRequest): Promise<void> {
    const { request, stream } = incoming;
    if (request.isLast) await this.#prepareLast(request);
    else await this.#waitFor(() => this.#nextFor(request) !== undefined, stream.ended);
    while (!stream.ended.aborted) {
      const next = this.#nextFor(request);
      if (next === undefined)
        return await stream.send(jsonPart({ isOk: true, wallMs: Date.now() }));
      const asOfMs = next === this.#current() ? this.#parts.status.lookedMs : null;
      // Wait for this snapshot even if a newer one appears, because standbys need a common one after a failover.
      if (await this.#waitFor(() => this.#claim(next, request), stream.ended))
        return await this.#send(next, asOfMs, incoming).finally(() => this.#release(next));
      if (this.#needsSpare(request)) await this.#parts.alone(() => this.#takeSpare(request));
    }
  }

  #claim(one: Snapshot, { isLast }: Request): boolean {
    const isTaken = this.#isSending(one) || (!isLast && this.#preparing > 0);
    if (isTaken || !this.#history.all.includes(one)) return false;
    this.#sending.add(one);
    return true;
  }

  #release(one: Snapshot): void {
    this.#sending.delete(one);
    this.#events.emit('change');
  }

  /** Returns the snapshot that a standby needs next, or undefined if it is up to date. */
  #nextFor({ have }: Request): Snapshot | undefined {
    const current = this.#current();
    if (current === undefined || current.version <= have) return undefined;
    // A standby that is behind skips intermediate automatic snapshots. It does receive every manual, pre-update and
    // pre-rollback snapshot, because users may want to restore those.
    const isSkipped = ({ storage, epoch, version, kind }: Snapshot): boolean =>
      kind !== 'auto' && storage === current.storage && epoch === current.epoch && version > have;
    return (have > 0 ? this.#history.all.find(isSkipped) : undefined) ?? current;
  }

  async #send(
    next: Snapshot,
    asOfMs: number | null,
    { from, request, stream }: IncomingRequest,
  ): Promise<void> {
    const { status, pipes } = this.#parts;
    status.assertServable(request, status.state.version);
    const theirs = new Set(request.snapshots);
    const parent = this.#history.all.findLast((one) => one !== next && theirs.has(one.name));
    const offer = {
      name: next.name,
      parent: parent?.name ?? null,
      ageMs: asOfMs === null ? null : Math.round(this.#nowMs() - asOfMs),
    };
    const files = this.#subvolumes.filesOf(next.name);
    const base = parent === undefined ? null : this.#subvolumes.filesOf(parent.name);
    await this.#history.lend(from, [next.name, offer.parent ?? next.name], async () => {
      await stream.send(jsonPart({ isOk: true, wallMs: Date.now(), snapshot: offer }));
      const key = `${offer.parent} ${offer.name}`;
      const sent = this.#sent;
      // A standby that asks again has rejected the stream, and gets a new one.
      if (sent?.key === key && !sent.to.includes(from)) {
        sent.to.push(from);
        return await stream.send(sent.message);
      }
      const message = await sendSnapshot({ files, parent: base, pipes }, stream);
      this.#sent = message === null || base === null ? undefined : { key, message, to: [from] };
    });
    const { isReusable = false } = request;
    await stream.send(jsonPart({ exit: 0, version: next.version, why: '', isReusable }));
  }

  /** Provides a snapshot with every write so far, which this request gets before the other standbys. */
  async #prepareLast(request: Request): Promise<void> {
    this.#preparing++;
    try {
      await this.#parts.alone(async () => {
        if (this.#parts.status.state.role !== 'active')
          throw notActive('this host is no longer the primary');
        await this.poll(true);
        if (this.#isSending(this.#nextFor(request))) await this.take('auto');
        this.#last = this.#current();
      });
    } finally {
      this.#preparing--;
    }
  }

  #isSending(one: Snapshot | undefined): boolean {
    return one !== undefined && this.#sending.has(one);
  }

  /** Whether another snapshot of the same data would let this standby overtake a slow or dead one. */
  #needsSpare(request: Request): boolean {
    const next = this.#nextFor(request);
    const isReplaceable = next?.kind === 'auto' || request.have === 0;
    return isReplaceable && next !== this.#last && this.#isSending(next);
  }

  async #takeSpare(request: Request): Promise<void> {
    if (!this.#needsSpare(request)) return;
    await this.identity.verify();
    await this.take('auto');
  }

  /** Retries after each new snapshot and finished transfer. False if `holdMs` passes or the standby disconnects first. */
  async #waitFor(attempt: () => boolean, ended: AbortSignal): Promise<boolean> {
    if (attempt()) return true;
    const { snapshotWaitMs = holdMs } = this.#parts.ports;
    const deadline = this.#parts.context.timers.deadline(snapshotWaitMs, [ended]);
    const { signal } = deadline;
    try {
      while (!attempt()) await once(this.#events, 'change', { signal });
      return true;
    } catch (error) {
      if (!signal.aborted) throw error;
      return false;
    } finally {
      deadline.end();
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
        (bytes) => {
          const isSteady = Math.abs(bytes - status.bytes) < measureStepBytes;
          this.#steadyMeasures = isSteady ? this.#steadyMeasures + 1 : 0;
          status.bytes = bytes;
        },
        (error: unknown) => context.log.debug('storage.size-unknown', { reason: reasonOf(error) }),
      )
      .finally(() => {
        const waitMs = (this.#nowMs() - startedMs) / measureShare;
        const restMs = backoff(this.#steadyMeasures, measureIntervalMsMin, measureIntervalMsMax);
        this.#measureAtMs = this.#nowMs() + Math.max(restMs, waitMs);
      });
  }

  #nowMs(): number {
    return this.#parts.context.clock.monotonicMs();
  }
}
