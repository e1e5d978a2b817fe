/** The use of one volume under one epoch: starting its array, reporting to its pool hosts, and adding copies back. */
import { listed } from '../../crdt/listed.ts';
import { oneAtATime } from '../../daemon/base/one-at-a-time.ts';
import { chooseCopies } from './choose-copies.ts';
import type { ArrayStatus, Portal, RaidArray } from './host/raid-array.ts';
import type { CopyReply, CopyRequest, History, Volume, VolumeCopy } from './records.ts';

export type OpenCopy = CopyReply & Portal;

export interface AttachmentParts {
  readonly array: Pick<RaidArray, keyof RaidArray>;
  /** Survives a restart of the daemon, but not of the host. Its generation is 0 until the array has been started. */
  readonly history: { readonly now: History; save(next: History): Promise<void> };
  /** For how long writes wait for a lost copy. It is 0 without a lease, so that no copy is confirmed. */
  readonly confirmMs: number;
  volume(): Volume;
  /** Sends a request to a copy's pool host. Returns the reason if that fails. */
  ask(
    copy: VolumeCopy,
    request: Pick<CopyRequest, 'history' | 'confirm' | 'wipe'>,
  ): Promise<OpenCopy | string>;
  /** Rejects unless this host holds the lease right now. */
  assertHeld(): Promise<void>;
  monotonicMs(): number;
}

export class Attachment {
  /** The array as of the last report, or null if it has stopped. Undefined before the first report. */
  status: ArrayStatus | null | undefined;
  readonly #parts: AttachmentParts;
  readonly #sinceMs: number;
  readonly #replies = new Map<string, OpenCopy | string>();
  readonly #asking = new Set<string>();
  readonly #serialized = oneAtATime();
  /** The copy that is about to be added to the array. */
  #joining: string | null = null;

  constructor(parts: AttachmentParts) {
    this.#parts = parts;
    this.#sinceMs = parts.monotonicMs();
  }

  /** Fences the previous holder, and starts the array. Rejects with the reason to wait. */
  async start(): Promise<void> {
    const { array, history, confirmMs } = this.#parts;
    const { copies, sizeBytes } = this.#parts.volume();
    const found = new Map(
      await Promise.all(copies.map(async (copy) => [copy.id, await this.#connect(copy)] as const)),
    );
    const choice = chooseCopies(found);
    if ('missing' in choice) {
      const reasons = choice.missing.map((id) => found.get(id) ?? 'a copy was removed');
      throw new Error(
        `no copy is known to be up to date${reasons.length > 0 ? `: ${listed(reasons as string[])}` : ''}`,
      );
    }
    // A later holder that reaches only the missing copy must not find it still confirmed.
    if (choice.leavesBehind && this.#parts.monotonicMs() < this.#sinceMs + confirmMs)
      throw new Error('waiting a few seconds for a missing copy');
    const { sources, generation } = choice;
    await array.stop();
    if (choice.isFresh) await array.format(sources, sizeBytes);
    await this.#parts.assertHeld();
    const next = { generation, attached: [...sources] };
    await this.#tellAll(sources, next);
    if (!choice.isFresh) await array.assemble(sources);
    await history.save(next);
  }

  /** Tells each pool host which copies are in the array, and confirms the complete ones. It does not wait for replies. */
  async report(): Promise<void> {
    const tickets = new Map(this.#replies);
    const { history, complete } = await this.#observe();
    for (const copy of this.#parts.volume().copies) {
      if (this.#asking.has(copy.id)) continue;
      const last = tickets.get(copy.id);
      const confirm = typeof last === 'object' &&
        complete.includes(copy.id) && {
          confirm: { ticket: last.ticket, forMs: this.#parts.confirmMs },
        };
      this.#asking.add(copy.id);
      void this.#parts.ask(copy, { history, ...confirm }).then((reply) => {
        this.#asking.delete(copy.id);
        this.#replies.set(copy.id, reply);
      });
    }
  }

  /** Makes the array match the volume's copies and size. Rejects with the reason why it cannot. */
  async repair(): Promise<void> {
    const { array } = this.#parts;
    const { copies, sizeBytes } = this.#parts.volume();
    const isDone = ({ members, slots, ...size }: ArrayStatus): boolean =>
      size.sizeBytes >= sizeBytes &&
      slots === copies.length &&
      members.length === slots &&
      members.every(({ id, state }) => state !== 'failed' && copies.some((one) => one.id === id));
    if (this.status && isDone(this.status)) return;
    const { status } = await this.#observe();
    const isWanted = (id: string): boolean => copies.some((copy) => copy.id === id);
    const isSafe = status.members.some(({ id, state }) => state === 'complete' && isWanted(id));
    const leaving = status.members.filter(
      ({ id, state }) => state === 'failed' || (isSafe && !isWanted(id)),
    );
    for (const { id } of leaving) await array.remove(id);
    const staying = status.members.filter((one) => !leaving.includes(one));
    const absent = copies.filter(({ id }) => staying.every((one) => one.id !== id));
    const slots = staying.length + absent.length;
    if (slots !== status.slots) await array.setSlots(slots);
    const reasons: string[] = [];
    for (const copy of absent) {
      const reply = this.#replies.get(copy.id);
      if (typeof reply === 'string') reasons.push(reply);
      else if (reply !== undefined && reply.sizeBytes >= status.sizeBytes)
        await this.#add(copy, reply);
    }
    if (reasons.length > 0) throw new Error(listed(reasons));
    const hasRoom = copies.every(({ id }) => {
      const reply = this.#replies.get(id);
      return typeof reply === 'object' && reply.sizeBytes >= sizeBytes;
    });
    if (sizeBytes > status.sizeBytes && hasRoom && absent.length === 0 && !status.isSyncing)
      await array.grow(sizeBytes);
  }

  async #add(copy: VolumeCopy, reply: OpenCopy): Promise<void> {
    const { array } = this.#parts;
    // A copy from another epoch may have writes that the array's bitmap does not know of.
    const wiped = reply.wasAttached ? reply : await this.#parts.ask(copy, { wipe: true });
    if (typeof wiped === 'string') throw new Error(wiped);
    await array.disconnect(copy.id);
    await array.connect(copy.id, wiped);
    try {
      this.#joining = copy.id;
      // The others must know of this copy before it can get writes that they miss.
      const { history } = await this.#observe();
      await this.#tellAll(
        history.attached.filter((id) => id !== copy.id),
        history,
      );
      await this.#tellAll([copy.id], history);
      await array.add(copy.id);
    } finally {
      await this.#serialized(() => Promise.resolve((this.#joining = null)));
    }
  }

  /** Reads the array, and starts a new generation if its copies have changed. */
  #observe(): Promise<{ status: ArrayStatus; history: History; complete: readonly string[] }> {
    return this.#serialized(async () => {
      const { array, history } = this.#parts;
      const status = (this.status = array.status());
      if (status === null) throw new Error('the array has stopped');
      const working = status.members.filter(({ state }) => state !== 'failed');
      const attached = [
        ...new Set([...working.map(({ id }) => id), ...(this.#joining ? [this.#joining] : [])]),
      ].toSorted();
      if (attached.join() !== history.now.attached.toSorted().join()) {
        // A holder without its lease may drop a copy that its successor uses.
        await this.#parts.assertHeld();
        await history.save({ generation: history.now.generation + 1, attached });
      }
      const complete = working.flatMap(({ id, state, isConnected }) =>
        state === 'complete' && isConnected ? id : [],
      );
      const { generation } = history.now;
      return { status, history: { generation, attached }, complete };
    });
  }

  async #connect(copy: VolumeCopy): Promise<OpenCopy | string> {
    const reply = await this.#parts.ask(copy, {});
    if (typeof reply === 'string') return reply;
    return await this.#parts.array.connect(copy.id, reply).then(
      () => reply,
      (error: Error) => `pool ${copy.pool}: ${error.message}`,
    );
  }

  async #tellAll(ids: readonly string[], history: History): Promise<void> {
    const { copies } = this.#parts.volume();
    await Promise.all(
      ids.map(async (id) => {
        const copy = copies.find((one) => one.id === id);
        const reply = copy ? await this.#parts.ask(copy, { history }) : 'a copy was removed';
        if (typeof reply === 'string') throw new Error(reply);
      }),
    );
  }
}
