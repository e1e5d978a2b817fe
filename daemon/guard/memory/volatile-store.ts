/**
 * Stores the state that the guard process needs if it is killed and restarted without a reboot. Writes alternate
 * between two checksummed regions (slots) of one file on tmpfs, and are never synced. A kill during a write corrupts
 * one region, but the other has the previous state. No peer has seen anything newer, because messages are sent only
 * after the write completes.
 */
import { hash } from 'node:crypto';
import { closeSync, openSync, readSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { privateFileMode } from '../../store/durable.ts';

const fileName = 'lease.state';
/** The size of each of the two regions of the state file. The file is sparse, so only the used part takes memory. */
const slotBytesDefault = 16 << 20;
/**
 * Each saved copy of the state starts with the header `sequence:f64 length:u32 sum:32`. The checksum is the SHA-256 of
 * the header and body with the checksum field zeroed.
 */
const headBytes = 8 + 4 + 32;

export class VolatileStore {
  readonly #path: string;
  #fd: number;
  readonly #slotBytesMax: number;
  #sequence = 0;
  #buffer = Buffer.alloc(0);

  /** `dir` must be on a file system that is cleared at boot. */
  constructor(dir: string, slotBytesMax = slotBytesDefault) {
    this.#slotBytesMax = slotBytesMax;
    this.#path = join(dir, fileName);
    this.#fd = openSlots(this.#path);
  }

  /** Recreates the file after it was deleted, so that later writes can be recovered. */
  reopen(): void {
    const before = this.#fd;
    this.#fd = openSlots(this.#path);
    closeSync(before);
  }

  /** Returns the newer of the two saved copies of the state, ignoring a corrupt one, or null if neither is intact. */
  read(): unknown {
    const slots = [0, 1].flatMap((slot) => readSlot(this.#fd, slot, this.#slotBytesMax) ?? []);
    const newest = slots.toSorted((a, b) => b.sequence - a.sequence)[0];
    if (newest === undefined) return null;
    this.#sequence = newest.sequence;
    return JSON.parse(newest.body.toString('utf8')) as unknown;
  }

  /**
   * Saves the state. Throws if the file system is full; the guard must then send no messages, because it would not
   * remember them after a restart.
   */
  write(value: unknown): void {
    const text = JSON.stringify(value);
    const length = this.#place(text);
    const slot = this.#buffer.subarray(0, headBytes + length);
    this.#sequence += 1;
    slot.writeDoubleLE(this.#sequence, 0);
    slot.writeUInt32LE(length, 8);
    // The checksum covers the sequence number and length before it and the body after it.
    slot.fill(0, 12, headBytes);
    checksum(slot).copy(slot, 12);
    writeAll(this.#fd, slot, (this.#sequence % 2) * this.#slotBytesMax);
  }

  /**
   * Writes the body after the header and returns its length in bytes. The buffer is reused, because this runs many
   * times a second.
   */
  #place(text: string): number {
    const bytesMax = text.length * 3;
    if (headBytes + text.length > this.#slotBytesMax)
      throw new Error(`the guard's state is too large (${text.length} characters)`);
    if (this.#buffer.length < headBytes + bytesMax)
      this.#buffer = Buffer.alloc(headBytes + bytesMax * 2);
    const length = this.#buffer.write(text, headBytes);
    if (headBytes + length > this.#slotBytesMax)
      throw new Error(`the guard's state is too large (${length} bytes)`);
    return length;
  }

  close(): void {
    closeSync(this.#fd);
  }
}

function openSlots(path: string): number {
  closeSync(openSync(path, 'a+', privateFileMode));
  return openSync(path, 'r+');
}

function readSlot(
  fd: number,
  slot: number,
  slotBytesMax: number,
): { sequence: number; body: Buffer } | null {
  const start = slot * slotBytesMax;
  const head = readAt(fd, start, headBytes);
  if (head === null) return null;
  const length = head.readUInt32LE(8);
  if (length > slotBytesMax - headBytes) return null;
  const whole = readAt(fd, start, headBytes + length);
  if (whole === null) return null;
  const sum = Buffer.from(whole.subarray(12, headBytes));
  whole.fill(0, 12, headBytes);
  if (!checksum(whole).equals(sum)) return null;
  return { sequence: head.readDoubleLE(0), body: whole.subarray(headBytes) };
}

/** Computes the checksum of a saved copy of the state. The checksum field in its header must be zeroed. */
function checksum(slot: Buffer): Buffer {
  return hash('sha256', slot, 'buffer');
}

function readAt(fd: number, position: number, length: number): Buffer | null {
  const out = Buffer.alloc(length);
  let done = 0;
  while (done < length) {
    const count = readSync(fd, out, done, length - done, position + done);
    if (count === 0) return null;
    done += count;
  }
  return out;
}

function writeAll(fd: number, bytes: Buffer, position: number): void {
  let done = 0;
  while (done < bytes.length) {
    done += writeSync(fd, bytes, done, bytes.length - done, position + done);
  }
}
