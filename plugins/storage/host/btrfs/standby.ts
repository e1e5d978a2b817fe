/**
 * Snapshot replication on a standby: receives the primary's next snapshot, which becomes the replica once it is on
 * disk.
 */
import { formatBytes } from '../../../../daemon/base/sizes.ts';
import { copyFailed } from '../copy-error.ts';
import type { PullKind, StorageParts } from '../replicator.ts';
import { whileSpaceLasts } from '../disk-space.ts';
import type { Active } from '../storage-status.ts';
import { copied } from '../state.ts';
import {
  jsonPart,
  nextPart,
  readAnswer,
  readEnd,
  toCopyError,
  type SnapshotOffer,
  withTimeouts,
} from '../wire.ts';
import { isSubvolume } from './commands.ts';
import type { History } from './history.ts';
import { parseSnapshot, type Snapshot } from './snapshots.ts';
import type { Subvolumes } from './subvolumes.ts';
import { ReceiveError, receiveSnapshot } from './transfer.ts';
import { FollowingController } from '../../../../daemon/base/following-controller.ts';

/** The maximum number of snapshot names in a request, which must fit in one message. */
const offeredMax = 100;
/** After incremental transfers from this many parent snapshots have failed in a row, the next transfer is a full one. */
const failedParentsMax = 3;
/** Progress is only reported for transfers that take longer than this. */
const progressAfterMs = 3_000;

export class SnapshotStandby {
  isWaiting = false;
  readonly #parts: StorageParts;
  readonly #subvolumes: Subvolumes;
  readonly #history: History;
  /** Parent snapshots to which `btrfs receive` failed to apply an incremental stream. */
  readonly #failedParents = new Set<string>();

  constructor(parts: StorageParts, subvolumes: Subvolumes, history: History) {
    this.#parts = parts;
    this.#subvolumes = subvolumes;
    this.#history = history;
  }

  async pull(active: Active, kind: PullKind, signal: AbortSignal): Promise<void> {
    // The primary sends missing manual snapshots first, so getting every write can take several transfers.
    let isNewest: boolean;
    do isNewest = await this.#pullNext(active, kind, signal);
    while (!isNewest && kind !== 'routine');
  }

  /** Receives one snapshot, and returns whether the primary had no newer one. */
  async #pullNext(active: Active, kind: PullKind, signal: AbortSignal): Promise<boolean> {
    const { status, streams, context } = this.#parts;
    const { id, role, epoch, version } = status.state;
    const have = role === 'copy' && epoch === active.epoch ? version : 0;
    const isLast = kind !== 'routine';
    const request = { id, epoch: active.epoch, isSnapshot: true, isLast, have, args: [] };
    const opened = await streams.open(active.host, signal);
    const transfer = new FollowingController(signal);
    const stream = withTimeouts(context.timers, opened, transfer.signal);
    const end = { isReusable: false };
    try {
      const messages = stream.messages[Symbol.asyncIterator]();
      this.isWaiting = !isLast;
      await stream.send(
        jsonPart({ v: 1, ...request, snapshots: this.#parents(), isReusable: true }),
      );
      const offer = await readOffer(messages);
      this.isWaiting = false;
      const offeredMs = this.#nowMs();
      if (offer === undefined) {
        if (isLast) status.copied({ epoch, version }, offeredMs);
        return true;
      }
      const snapshot = parseSnapshot(offer.name);
      if (snapshot?.epoch !== active.epoch)
        throw copyFailed('the primary offered an invalid snapshot');
      const isNew = !this.#history.all.some(({ name }) => name === offer.name);
      if (isNew) await this.#receive(offer, this.#chunks(messages, offer, end), signal);
      await this.#adopt(snapshot, isNew);
      if (offer.ageMs === null) return false;
      // Nothing is written during the final transfer, so the replica is current however long it took.
      status.copied(snapshot, kind === 'final' ? this.#nowMs() : offeredMs - offer.ageMs);
      return true;
    } finally {
      this.isWaiting = false;
      status.progress = null;
      transfer.detach();
      if (end.isReusable && !signal.aborted) streams.keep(active.host, opened);
      else stream.abort('the transfer finished');
    }
  }

  #parents(): readonly string[] {
    if (this.#failedParents.size >= failedParentsMax) return [];
    const names = this.#history.trusted.map(({ name }) => name);
    return names.filter((name) => !this.#failedParents.has(name)).slice(-offeredMax);
  }

  async #receive(
    { name, parent }: SnapshotOffer,
    chunks: AsyncIterable<Uint8Array>,
    stop: AbortSignal,
  ): Promise<void> {
    const { status, pipes, flushes, context } = this.#parts;
    const { pool, directory } = this.#subvolumes;
    if (parent === null) await this.#subvolumes.reserve(status.newestBytes);
    const into = await this.#subvolumes.begin(name);
    try {
      await flushes.after(pool?.mountPoint ?? directory, async () => {
        await whileSpaceLasts(context.timers, into, stop, (signal) =>
          receiveSnapshot({ into, pipes, signal }, chunks),
        );
        if (!(await isSubvolume(`${into}/files`)))
          throw copyFailed('the data received from the primary contained no snapshot');
      });
      this.#failedParents.clear();
    } catch (error) {
      const isParentSuspect = error instanceof ReceiveError && !error.message.includes('No space');
      if (isParentSuspect && parent !== null) this.#failedParents.add(parent);
      await this.#subvolumes.discard(name);
      throw error;
    }
  }

  /**
   * Makes a snapshot the replica. The state is saved before the snapshot gets its final name; after a crash in between,
   * `recover` renames it.
   */
  async #adopt(snapshot: Snapshot, isNew: boolean): Promise<void> {
    const { status, layout } = this.#parts;
    const { epoch, version, name } = snapshot;
    const content = copied(status.state, { epoch, version, past: status.pastOf(epoch) });
    const state = { ...content, role: 'copy', snapshot: name } as const;
    try {
      await layout.write(state);
    } catch (error) {
      await this.#subvolumes.discard(name);
      throw error;
    }
    if (isNew) {
      await this.#subvolumes.commit(name);
      this.#history.add(snapshot);
    }
    this.#history.forgetLent();
    status.state = state;
    status.bytes = status.newestBytes;
  }

  /** Yields the bytes of the send stream until the primary confirms that it is complete. */
  async *#chunks(
    messages: AsyncIterator<Uint8Array>,
    { parent }: SnapshotOffer,
    end: { isReusable: boolean },
  ): AsyncIterable<Uint8Array> {
    const { status } = this.#parts;
    const startedMs = this.#nowMs();
    for (let bytes = 0; ;) {
      const part = await nextPart(messages);
      if (part.kind === 'json') {
        const last = readEnd(part.value);
        if (last?.exit !== 0) throw toCopyError(part.value);
        end.isReusable = last.isReusable === true;
        return;
      }
      bytes += part.bytes.length;
      if (this.#nowMs() - startedMs > progressAfterMs) {
        // Clear the previous failure, since this long transfer is making progress.
        status.fault = null;
        status.progress =
          parent === null
            ? `initial copy: ${formatBytes(bytes)} of about ${formatBytes(status.newestBytes)}`
            : `catching up: ${formatBytes(bytes)} received`;
      }
      yield part.bytes;
    }
  }

  #nowMs(): number {
    return this.#parts.context.clock.monotonicMs();
  }
}

/** Reads the primary's snapshot offer, or returns undefined if it has nothing newer. */
async function readOffer(messages: AsyncIterator<Uint8Array>): Promise<SnapshotOffer | undefined> {
  const part = await nextPart(messages);
  const value = part.kind === 'json' ? part.value : null;
  const answer = readAnswer(value);
  if (answer?.isOk !== true) throw toCopyError(value);
  return answer.snapshot;
}
