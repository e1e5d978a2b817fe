/**
 * Writes one series of this host's log in batches. Each batch ends with a checkpoint: a JSON object with the cursors of
 * the sources that it advanced. Lines and cursors therefore survive a crash together or not at all.
 */
import { randomBytes } from 'node:crypto';
import { Segments } from './segments.ts';
import { jsonOrNull } from '../../../crdt/json.ts';

/** A source's key, and its position after the lines. A null position forgets the source. */
export type Cursor = readonly [key: string, position: string | null];

const batchCharsMax = 128 << 10;
const queuedCharsMax = 4 << 20;
const openMsMax = 86_400_000;

export class SeriesWriter {
  readonly segments = new Segments();
  /** The cursors that are on disk. */
  readonly cursors = new Map<string, string>();
  readonly #queue: { text: string; cursors: Record<string, string | null>; isTaken?: true }[] = [];
  #queuedChars = 0;
  #open = { id: '', sinceMs: 0 };

  get isFull(): boolean {
    return this.#queuedChars > queuedCharsMax;
  }

  /** Reads the cursors from the newest intact segment, and drops a batch that a crash has torn. */
  async load(dir: string): Promise<void> {
    await this.segments.load(dir);
    for (const segment of this.segments.all().toReversed()) {
      // Searches report a damaged segment.
      const data = await this.segments.read(segment.id).catch(() => Buffer.alloc(0));
      let end = 0;
      for (const { 0: json, index } of data.toString('latin1').matchAll(/^\{.*\}\n/gm)) {
        this.#advance((jsonOrNull(json) ?? {}) as Record<string, unknown>);
        end = index + json.length;
      }
      if (segment.isOpen) this.segments.shorten(segment, end);
      if (end > 0) return;
    }
  }

  /** Queues encoded lines. */
  add(text: string, cursor?: Cursor): void {
    let batch = this.#queue.at(-1);
    if (batch === undefined || batch.isTaken || batch.text.length > batchCharsMax)
      this.#queue.push((batch = { text: '', cursors: {} }));
    batch.text += text;
    this.#queuedChars += text.length;
    if (cursor !== undefined) batch.cursors[cursor[0]] = cursor[1];
  }

  /** Writes the queue. After a failure, the rest stays queued. Calls must not overlap. */
  async flush(nowMs: number, segmentBytes: number): Promise<void> {
    if (Math.abs(nowMs - this.#open.sinceMs) > openMsMax) this.#open.id = '';
    for (const batch of this.#queue.slice()) {
      const isRetry = batch.isTaken === true;
      batch.isTaken = true;
      const encode = (cursors: object) => Buffer.from(`${batch.text}${JSON.stringify(cursors)}\n`);
      let data = encode(batch.cursors);
      if ((this.segments.get(this.#open.id)?.bytes ?? Infinity) + data.length > segmentBytes) {
        // Reuse the file of a failed attempt.
        if (!isRetry || this.#open.id === '' || this.segments.get(this.#open.id))
          this.#startSegment(nowMs);
        data = encode({ ...Object.fromEntries(this.cursors), ...batch.cursors });
      }
      await this.segments.append(this.#open.id, data, nowMs, true);
      this.#advance(batch.cursors);
      this.#queuedChars -= batch.text.length;
      this.#queue.shift();
    }
    for (const segment of this.segments.all())
      if (segment.isOpen && segment.id !== this.#open.id) await this.segments.close(segment);
  }

  #startSegment(nowMs: number): void {
    // IDs increase even if the clock goes back.
    const time = Math.max(nowMs, Number.parseInt(this.segments.all().at(-1)?.id ?? '0') + 1);
    const id = `${String(Math.floor(time)).padStart(13, '0')}-${randomBytes(4).toString('hex')}`;
    this.#open = { id, sinceMs: nowMs };
  }

  #advance(cursors: Readonly<Record<string, unknown>>): void {
    for (const [key, position] of Object.entries(cursors))
      if (typeof position === 'string') this.cursors.set(key, position);
      else this.cursors.delete(key);
  }
}
