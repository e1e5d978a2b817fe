/**
 * Sends and receives length-prefixed messages on a libp2p stream. Each message is an unsigned LEB128 length followed by
 * the payload.
 *
 * The library's reader is not used because it keeps buffering while nothing is read, and aborts the stream at its
 * limit. This reader applies backpressure instead, so memory use stays within `bufferedBytesMax` plus the stream's
 * window.
 */
import type { Stream } from '@libp2p/interface';
import { settledOrAborted } from './timeout-signal.ts';

/** The stream is paused when unread messages exceed this size. */
const bufferedBytesMax = 1 << 20;
const resumeBelowBytes = 256 << 10;
/** The memory overhead counted for each unread message, so that a flood of empty messages also pauses the stream. */
const frameOverheadBytes = 64;
const lengthBytesMax = 5;

export class FramedStream {
  readonly #stream: Stream;
  readonly #frameBytesMax: number;
  readonly #ended = new AbortController();
  /** The part of the next message's length prefix that has arrived so far. */
  #prefix = { value: 0, bytes: 0 };
  /**
   * The message being assembled, or null while its length is being read. It is a copy, so keeping it does not retain
   * the network buffers.
   */
  #partial: Uint8Array | null = null;
  #filled = 0;

  #frames: Uint8Array[] = [];
  #frameBytes = 0;
  #handle: ((frame: Uint8Array) => void) | null = null;
  #waiting: PromiseWithResolvers<Uint8Array | null> | null = null;
  #isAtEnd = false;
  #error: Error | null = null;

  constructor(stream: Stream, frameBytesMax: number) {
    this.#stream = stream;
    this.#frameBytesMax = frameBytesMax;
    stream.addEventListener('message', (event) => this.#feed(event.data.subarray()));
    stream.addEventListener('end', () => this.#finish(null));
    stream.addEventListener('close', (event) => this.#close(event.error));
    // The stream may have closed before the listeners were attached, and the library does not replay those events.
    if (stream.status !== 'open') this.#close(new Error(`the stream was ${stream.status}`));
    else if (stream.remoteWriteStatus === 'closed' && stream.readBufferLength === 0)
      this.#finish(null);
  }

  /** A signal that is aborted when the stream has closed in both directions. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** Whether the stream was aborted because the peer sent a malformed frame. */
  get isMalformed(): boolean {
    return this.#error instanceof MalformedFrame;
  }

  /** Delivers all buffered and future messages to `handle`. An exception from `handle` is a bug and crashes the process. */
  push(handle: (frame: Uint8Array) => void): void {
    this.#handle = handle;
    for (const frame of this.#frames.splice(0)) handle(frame);
    this.#frameBytes = 0;
    this.#resume();
  }

  /** Returns the next message, or null at the end of the stream. Throws if the stream was lost. Calls must not overlap. */
  async next(signal?: AbortSignal): Promise<Uint8Array | null> {
    const frame = this.#frames.shift();
    if (frame !== undefined) {
      this.#frameBytes -= frame.length + frameOverheadBytes;
      if (this.#frameBytes < resumeBelowBytes) this.#resume();
      return frame;
    }
    if (this.#error !== null) throw this.#error;
    if (this.#isAtEnd) return null;
    signal?.throwIfAborted();
    this.#waiting = Promise.withResolvers<Uint8Array | null>();
    return await settledOrAborted(this.#waiting, signal, () => (this.#waiting = null));
  }

  /** Sends frames and resolves when the stream can accept more. Throws if the stream closes or stalls for `stallMs`. */
  async send(frames: readonly Uint8Array[], stallMs: number): Promise<void> {
    if (this.#stream.send(encodeFrames(frames))) return;
    await this.#drained(stallMs);
  }

  /** Closes the sending side, and resolves when all queued data has been flushed. */
  async close(signal: AbortSignal): Promise<void> {
    await this.#stream.close({ signal });
  }

  abort(reason: Error): void {
    this.#stream.abort(reason);
  }

  /**
   * Waits until the write buffer is empty. The stream's `onDrain` cannot be used, because it reuses its first promise
   * and so waits only once. A single drain event is not enough either, because part of the data may still be queued.
   */
  async #drained(stallMs: number): Promise<void> {
    const stream = this.#stream;
    let stalled: Error | null = null;
    let wake = Promise.withResolvers<void>();
    const onEvent = (): void => wake.resolve();
    const timer = setTimeout(() => {
      stalled = new Error(`the peer accepted no data for ${stallMs} ms`);
      wake.resolve();
    }, stallMs);
    for (const event of ['drain', 'idle', 'close'] as const)
      stream.addEventListener(event, onEvent);
    try {
      while (
        stream.status === 'open' &&
        (stream.writableNeedsDrain || stream.writeBufferLength > 0)
      ) {
        await wake.promise;
        if (stalled !== null) throw stalled;
        timer.refresh();
        wake = Promise.withResolvers<void>();
        // The stream resumes sending in a microtask after its drain event.
        await Promise.resolve();
      }
      if (stream.status !== 'open' && stream.status !== 'closing')
        throw new Error(`the stream is ${stream.status}`);
    } finally {
      clearTimeout(timer);
      for (const event of ['drain', 'idle', 'close'] as const)
        stream.removeEventListener(event, onEvent);
    }
  }

  #feed(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length && this.#error === null;) {
      if (this.#partial === null) this.#readLength(bytes[at++] ?? 0);
      const frame = this.#partial;
      if (frame === null) continue;
      const part = bytes.subarray(at, at + frame.length - this.#filled);
      frame.set(part, this.#filled);
      at += part.length;
      this.#filled += part.length;
      if (this.#filled < frame.length) return;
      this.#partial = null;
      this.#filled = 0;
      this.#deliver(frame);
    }
  }

  #readLength(byte: number): void {
    const value = this.#prefix.value + (byte & 0x7f) * 2 ** (7 * this.#prefix.bytes);
    const isLast = (byte & 0x80) === 0;
    this.#prefix = isLast ? { value: 0, bytes: 0 } : { value, bytes: this.#prefix.bytes + 1 };
    if (value > this.#frameBytesMax || this.#prefix.bytes === lengthBytesMax) {
      const error = new MalformedFrame(`message exceeds the limit of ${this.#frameBytesMax} bytes`);
      this.#finish(error);
      this.#stream.abort(error);
    } else if (isLast) this.#partial = new Uint8Array(value);
  }

  #deliver(frame: Uint8Array): void {
    if (this.#handle !== null) {
      this.#handle(frame);
    } else if (this.#waiting !== null) {
      this.#waiting.resolve(frame);
      this.#waiting = null;
    } else {
      this.#frames.push(frame);
      this.#frameBytes += frame.length + frameOverheadBytes;
      if (this.#frameBytes > bufferedBytesMax && this.#stream.readStatus === 'readable')
        this.#stream.pause();
    }
  }

  #resume(): void {
    if (this.#stream.readStatus !== 'paused') return;
    try {
      this.#stream.resume();
    } catch (error) {
      // Resuming first delivers the buffered data. If the connection closes meanwhile, the flow-control update that
      // follows throws, which is harmless.
      if (this.#stream.status === 'open') throw error;
    }
  }

  #close(error: Error | undefined): void {
    // A paused stream may close with unread bytes. In that case the 'end' event follows once they have been read.
    if (error !== undefined || this.#stream.readBufferLength === 0) this.#finish(error ?? null);
    this.#ended.abort(error);
  }

  #finish(error: Error | null): void {
    if (this.#isAtEnd) return;
    this.#isAtEnd = true;
    const isCutOff = this.#prefix.bytes > 0 || this.#partial !== null;
    this.#error =
      error ?? (isCutOff ? new Error('the stream ended in the middle of a message') : null);
    if (this.#error !== null) this.#waiting?.reject(this.#error);
    else this.#waiting?.resolve(null);
    this.#waiting = null;
  }
}

class MalformedFrame extends Error {}

function encodeFrames(frames: readonly Uint8Array[]): Uint8Array {
  const total = frames.reduce((sum, frame) => sum + lengthBytesMax + frame.length, 0);
  const out = new Uint8Array(total);
  let at = 0;
  for (const frame of frames) {
    let rest = frame.length;
    while (rest >= 0x80) {
      out[at++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    out[at++] = rest;
    out.set(frame, at);
    at += frame.length;
  }
  return out.subarray(0, at);
}

/** Returns a copy of the bytes with `tag` as an additional first byte. */
export function tagged(tag: number, bytes: Uint8Array): Uint8Array {
  const out = new Uint8Array(1 + bytes.length);
  out[0] = tag;
  out.set(bytes, 1);
  return out;
}
