import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { definitions } from '../../../daemon/lease/wire/codec-constants.ts';
import { FrameDecoder, FrameEncoder } from '../../../daemon/lease/wire/codec.ts';
import type { Message } from '../../../daemon/lease/wire/messages.ts';
import { message } from './arbitraries.ts';

const messages = fc.array(message, { maxLength: 6 });
/** Generates successive batches of messages for one connection. */
const turns = fc.array(messages, { minLength: 1, maxLength: 6 });
const where = fc.double({ min: 0, max: 1, noNaN: true });

type Read = ReturnType<FrameDecoder['decode']>;

function isResult(read: Read): boolean {
  return Array.isArray(read) || typeof (read as { rejected: string }).rejected === 'string';
}

function framesOf(all: readonly (readonly Message[])[]): Uint8Array[] {
  const encoder = new FrameEncoder();
  return all.flatMap((each) => encoder.encode(each));
}

test('all kinds of messages survive a round trip across successive batches on a connection', async () => {
  await fc.assert(
    fc.property(turns, (all) => {
      const encoder = new FrameEncoder();
      const decoder = new FrameDecoder();
      for (const each of all)
        expect(encoder.encode(each).map((frame) => decoder.decode(frame))).toEqual(
          each.length > 0 ? [each] : [],
        );
    }),
    { numRuns: 500 },
  );
});

test('reencoding a decoded message produces the same bytes', async () => {
  await fc.assert(
    fc.property(turns, (all) => {
      const decoder = new FrameDecoder();
      const frames = framesOf(all);
      const read = frames.map((frame) => decoder.decode(frame));
      const again = read.map((each) => ('rejected' in each ? [] : each));
      expect(framesOf(again)).toEqual(frames);
    }),
  );
});

test('a truncated frame yields a prefix of its messages or is rejected', async () => {
  await fc.assert(
    fc.property(messages, where, (all, at) => {
      for (const frame of framesOf([all])) {
        const cut = frame.subarray(0, Math.floor(at * frame.length));
        const read = new FrameDecoder().decode(cut);
        if (!('rejected' in read)) expect(read).toEqual(all.slice(0, read.length));
        expect(isResult(read)).toBe(true);
      }
    }),
  );
});

test('decoding never throws when a frame of the connection is missing', async () => {
  await fc.assert(
    fc.property(turns, fc.nat(), (all, missing) => {
      const frames = framesOf(all);
      const decoder = new FrameDecoder();
      for (const [at, frame] of frames.entries())
        if (at !== missing % frames.length) expect(isResult(decoder.decode(frame))).toBe(true);
    }),
  );
});

test('decoding never throws on corrupted bytes', async () => {
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(turns, changes, (all, list) => {
      const decoder = new FrameDecoder();
      for (const frame of framesOf(all)) {
        for (const [at, byte] of list) frame[at % frame.length] = byte;
        expect(isResult(decoder.decode(frame))).toBe(true);
      }
    }),
    { numRuns: 500 },
  );
});

test('decoding never throws on arbitrary bytes', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
      expect(isResult(new FrameDecoder().decode(bytes))).toBe(true);
    }),
    { numRuns: 1_000 },
  );
});

test('decoding never throws on parts with valid kinds and arbitrary fields', async () => {
  const kind = fc.oneof(
    fc.integer({ min: 1, max: 17 }),
    fc.constantFrom(...Object.values(definitions)),
  );
  const fields = fc.oneof(
    fc.uint8Array({ maxLength: 40 }),
    fc.array(fc.nat(5), { maxLength: 14 }).map((all) => Uint8Array.from(all)),
    fc.json({ maxDepth: 5 }).map((json) => {
      const bytes = new TextEncoder().encode(json).subarray(0, 100);
      return Uint8Array.of(bytes.length, ...bytes);
    }),
  );
  const part = fc.tuple(kind, fields).map(([of, bytes]) => [of, bytes.length, ...bytes]);
  await fc.assert(
    fc.property(messages, fc.array(part, { maxLength: 5 }), (all, parts) => {
      const decoder = new FrameDecoder();
      // Give the decoder some definitions first, so that random references can be valid.
      for (const frame of framesOf([all])) decoder.decode(frame);
      expect(isResult(decoder.decode(Uint8Array.from(parts.flat())))).toBe(true);
    }),
    { numRuns: 1_000 },
  );
});
