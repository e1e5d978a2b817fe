/**
 * Low-level encoding for frames between guards: varints (7 bits per byte, least significant first, shortest form only)
 * and length-prefixed strings. Input is untrusted. `ByteReader` throws `Malformed` for any invalid input, and no other
 * error.
 */
import { hex } from '../../../crdt/ids.ts';
import { invariant } from '../../base/errors.ts';
import { Malformed } from './fields.ts';
import { leaseLimits } from '../model.ts';

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** A byte buffer that grows as needed and is reused for each frame. */
export class ByteWriter {
  #bytes = new Uint8Array(512);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  clear(): void {
    this.#length = 0;
  }

  /** Writes an integer between 0 and `counterMax` as a varint. */
  number(value: number): void {
    const isFit = Number.isInteger(value) && value >= 0 && value <= leaseLimits.counterMax;
    invariant(
      isFit,
      "a number in a lease message must be an integer between 0 and the protocol's maximum",
    );
    this.#reserve(8);
    let rest = value;
    while (rest >= 128) {
      this.#bytes[this.#length++] = 128 + (rest % 128);
      rest = Math.floor(rest / 128);
    }
    this.#bytes[this.#length++] = rest;
  }

  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  text(text: string): void {
    const bytes = encoder.encode(text);
    this.number(bytes.length);
    this.raw(bytes);
  }

  /** Writes the contents of another writer, prefixed with their length. */
  part(other: ByteWriter): void {
    this.number(other.length);
    this.raw(other.#bytes.subarray(0, other.length));
  }

  /** Returns a copy of the bytes between `from` and `to`. */
  slice(from: number, to: number): Uint8Array {
    return this.#bytes.slice(from, to);
  }

  #reserve(count: number): void {
    const wanted = this.#length + count;
    if (wanted <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(wanted, 2 * this.#bytes.length));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

/**
 * Thrown when a peer that runs a newer release sends an enum value that this release does not know. The message is
 * skipped, like a message of an unknown kind.
 */
export class UnknownEnumValue extends Malformed {}

/** Reads values from a network frame, and never past the end of the length-prefixed section that is being read. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  #at = 0;
  #end: number;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#end = bytes.length;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#end;
  }

  number(max: number): number {
    let value = this.#byte();
    if (value >= 128) {
      value -= 128;
      for (let scale = 128; ; scale *= 128) {
        const byte = this.#byte();
        value += (byte & 127) * scale;
        if (byte === 0 || scale > leaseLimits.counterMax)
          throw new Malformed('invalid number encoding');
        if (byte < 128) break;
      }
    }
    if (value > max) throw new Malformed('number out of range');
    return value;
  }

  /** Reads an enum index or a set of flags. Throws `UnknownEnumValue` if the value is higher than this release knows. */
  word(max: number): number {
    const value = this.number(leaseLimits.counterMax);
    if (value > max) throw new UnknownEnumValue('unknown enum value or flag');
    return value;
  }

  /** Reads `count` bytes and returns them as lowercase hex digits. */
  hex(count: number): string {
    return hex(this.raw(count));
  }

  text(bytesMax: number): string {
    return decoder.decode(this.raw(this.number(bytesMax)));
  }

  raw(count: number): Uint8Array {
    const from = this.#at;
    if (count > this.#end - from) throw new Malformed('unexpected end of frame');
    this.#at += count;
    return this.#bytes.subarray(from, this.#at);
  }

  /**
   * Reads a length-prefixed part. The callback cannot read past its end, and any bytes that it leaves unread are
   * skipped.
   */
  part<T>(read: () => T): T {
    const length = this.number(this.#bytes.length);
    const outer = this.#end;
    if (length > outer - this.#at) throw new Malformed('unexpected end of frame');
    this.#end = this.#at + length;
    try {
      return read();
    } finally {
      this.#at = this.#end;
      this.#end = outer;
    }
  }

  #byte(): number {
    if (this.#at >= this.#end) throw new Malformed('unexpected end of frame');
    return this.#bytes[this.#at++] as number;
  }
}
