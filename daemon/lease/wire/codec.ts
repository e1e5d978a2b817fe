/**
 * The frame format between guards. A frame is a sequence of parts, each with a kind, a length and fields in a fixed
 * order. Numbers are varints with 7 bits per byte.
 *
 * Values that repeat across renewals (environments, voter configurations, owners and lease names) are defined once per
 * connection, in a part before the first message that needs them, and then referenced by index. A renewal therefore
 * takes 12 to 16 bytes and its response 9 to 11, regardless of frame size. Both sides keep identical tables because a
 * connection never loses, duplicates or reorders data. A new connection starts with empty tables, and an invalid frame
 * closes it.
 *
 * Compatibility: each side sends its supported versions with its certificate, and the highest common one is used
 * (`wireVersions`). Within a version, fields may be appended and kinds added. A receiver skips those that it does not
 * know, as well as any message with an unknown enum value or flag. Numbers for kinds and enum values are never reused.
 * Reference encodings are in `test/fixtures/golden/lease-wire-v2.json`.
 *
 * Every field from a peer is validated before use, and all state kept for a peer is bounded.
 */
import { invariant } from '../../base/errors.ts';
import { ByteReader } from './codec-bytes.ts';
import { MessageReader } from './codec-reader.ts';
import { codecLimits } from './codec-constants.ts';
import { MessageWriter } from './codec-writer.ts';
import { Malformed } from './fields.ts';
import type { Message } from './messages.ts';
import { leaseLimits } from '../model.ts';

/** The oldest and newest supported wire versions. Version 1 (JSON lists) was never released. */
export const wireVersions: readonly [number, number] = Object.freeze([2, 2]);

/**
 * Returns the highest wire version that both guards support, or null if there is none. `theirs` is the peer's
 * unvalidated range.
 */
export function commonVersion(theirs: unknown, ours = wireVersions): number | null {
  const [oldest, newest] = rangeOf(theirs);
  const version = Math.min(newest, ours[1]);
  return version >= Math.max(oldest, ours[0]) ? version : null;
}

/** Parses a peer's version range. A missing or invalid range means version 1. */
export function rangeOf(theirs: unknown): readonly [number, number] {
  const [oldest, newest] = Array.isArray(theirs) ? (theirs as unknown[]) : [];
  const isRange =
    Number.isInteger(oldest) && Number.isInteger(newest) && Number(oldest) <= Number(newest);
  return isRange ? [Number(oldest), Number(newest)] : [1, 1];
}

/** The size at which a new frame is started. It leaves enough space below the hard limit for the largest message. */
const frameBytesSoft = 32 << 10;

/** The sending side of a connection. Frames must be sent in the order in which they were encoded. */
export class FrameEncoder {
  readonly #writer = new MessageWriter();

  /**
   * Encodes messages into as many frames as the limits require, splitting long `watch` messages. Every frame must be
   * sent, in order.
   */
  encode(messages: readonly Message[]): Uint8Array[] {
    const { frame } = this.#writer;
    const frames: Uint8Array[] = [];
    let start = 0;
    let count = 0;
    const end = (at: number): void => {
      invariant(
        at - start <= leaseLimits.frameBytesMax,
        'a lease message must not exceed the maximum frame size',
      );
      if (at > start) frames.push(frame.slice(start, at));
      start = at;
      count = 0;
    };
    frame.clear();
    for (const message of messages.flatMap(parts)) {
      const before = frame.length;
      this.#writer.message(message);
      // A message that does not fit in the current frame starts the next one, together with the values that it
      // introduces.
      if (frame.length - start > frameBytesSoft) end(before);
      if (++count === leaseLimits.messagesPerFrameMax) end(frame.length);
    }
    end(frame.length);
    return frames;
  }
}

function parts(message: Message): Message[] {
  const { watchNamesMax } = codecLimits;
  if (message.kind !== 'watch' || message.names.length <= watchNamesMax) return [message];
  const count = Math.ceil(message.names.length / watchNamesMax);
  return Array.from({ length: count }, (_, part) => ({
    ...message,
    names: message.names.slice(part * watchNamesMax, (part + 1) * watchNamesMax),
  }));
}

/** The receiving side of a connection. Frames must be decoded in the order in which they were sent. */
export class FrameDecoder {
  readonly #reader = new MessageReader();
  #fault: string | null = null;

  /**
   * Decodes a frame, skipping messages of unknown kinds. Never throws on invalid input. After one frame is rejected,
   * all later ones are too, because the tables of values referenced by index may no longer match the sender's.
   */
  decode(bytes: Uint8Array): readonly Message[] | { readonly rejected: string } {
    if (this.#fault === null && bytes.length > leaseLimits.frameBytesMax)
      this.#fault = 'frame too long';
    if (this.#fault !== null) return { rejected: this.#fault };
    try {
      return this.#messages(new ByteReader(bytes));
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
      this.#fault = error.message;
      return { rejected: this.#fault };
    }
  }

  #messages(from: ByteReader): Message[] {
    const messages: Message[] = [];
    this.#reader.begin();
    while (!from.isAtEnd) {
      const message = this.#reader.part(from);
      if (message === null) continue;
      if (messages.length >= leaseLimits.messagesPerFrameMax)
        throw new Malformed('too many messages in one frame');
      messages.push(message);
    }
    return messages;
  }
}
