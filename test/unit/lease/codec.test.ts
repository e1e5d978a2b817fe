/**
 * The fixture contains the frames that the first release wrote, which guards of adjacent versions must still
 * understand. Run `node test/unit/lease/golden.ts` to print what this version writes.
 */
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { unhex } from '../../../crdt/ids.ts';
import { ByteWriter } from '../../../daemon/lease/wire/codec-bytes.ts';
import { codecLimits, definitions, kinds } from '../../../daemon/lease/wire/codec-constants.ts';
import {
  FrameDecoder,
  FrameEncoder,
  commonVersion,
  wireVersions,
} from '../../../daemon/lease/wire/codec.ts';
import type { Message } from '../../../daemon/lease/wire/messages.ts';
import { leaseLimits } from '../../../daemon/lease/model.ts';
import { goldenFrames } from './golden.ts';
import { sampleChosen, sampleMessages } from './messages.ts';

const golden = JSON.parse(
  readFileSync(new URL('../../fixtures/golden/lease-wire-v2.json', import.meta.url), 'utf8'),
) as { frames: Record<string, string> };

const all: Message[] = Object.values(sampleMessages);

/** Builds a frame from parts, each given as a kind followed by numbers, strings or bytes. */
function frameOf(...parts: readonly (readonly [number, ...(number | string | Uint8Array)[]])[]) {
  const frame = new ByteWriter();
  for (const [kind, ...fields] of parts) {
    const part = new ByteWriter();
    for (const field of fields) {
      if (typeof field === 'number') part.number(field);
      else if (typeof field === 'string') part.text(field);
      else part.raw(field);
    }
    frame.number(kind);
    frame.part(part);
  }
  return frame.slice(0, frame.length);
}

const env = [definitions.env, 'prod'] as const;
const lock = [definitions.name, 'lock/x'] as const;
const link = [definitions.link, 0, 2, 8] as const;
const owner = [definitions.owner, new Uint8Array(28)] as const;
const expired = [kinds.expired, 0, 0, 1] as const;
const expiredMessage = { kind: 'expired', env: 'prod', name: 'lock/x', epoch: 1 };

function decoded(...frames: readonly Uint8Array[]): readonly Message[] {
  const decoder = new FrameDecoder();
  return frames.flatMap((frame) => {
    const read = decoder.decode(frame);
    if ('rejected' in read) throw new Error(read.rejected);
    return read;
  });
}

describe('golden bytes of version 2', () => {
  test('match what this version writes', () => {
    expect(wireVersions).toEqual([2, 2]);
    expect(goldenFrames()).toEqual(golden.frames);
  });

  test.each(Object.keys(sampleMessages))('decode to the sample %s message', (name) => {
    const message = sampleMessages[name as keyof typeof sampleMessages];
    expect(decoded(unhex(golden.frames[name] ?? '')!)).toEqual([message]);
  });

  test('decode a renewal that refers to earlier definitions', () => {
    const [first, again] = ['accept', 'accept again'].map((name) => unhex(golden.frames[name]!)!);
    const { accept } = sampleMessages;
    expect(decoded(first!, again!)).toEqual([accept, accept]);
    expect(again!.length).toBeLessThan(first!.length / 4);
  });
});

describe('wire version negotiation', () => {
  test('selects the highest version that both guards support', () => {
    expect(commonVersion([2, 2])).toBe(2);
    expect(commonVersion([2, 9])).toBe(2);
    expect(commonVersion([2, 3], [2, 4])).toBe(3);
    expect(commonVersion([4, 6], [2, 4])).toBe(4);
    expect(commonVersion([5, 6], [2, 4])).toBe(null);
  });

  test('treats a missing or invalid range as the unsupported version 1', () => {
    for (const theirs of [undefined, null, 2, [], [2], ['2', '2'], [3, 2], [2, 2.5], {}])
      expect(commonVersion(theirs)).toBe(null);
  });
});

describe('frames between guards', () => {
  test('can carry every kind of message', () => {
    const frames = new FrameEncoder().encode(all);
    expect(frames.length).toBe(1);
    expect(decoded(...frames)).toEqual(all);
    expect(new FrameEncoder().encode([])).toEqual([]);
  });

  test('may be empty', () => {
    expect(decoded(new Uint8Array(0))).toEqual([]);
  });

  test('are small for a renewal and its response, both alone and in a batch', () => {
    const encoder = new FrameEncoder();
    const { accept, accepted } = sampleMessages;
    encoder.encode([accept, accepted]);
    const counter = 1_000_000;
    const next = { ...accept, ballot: { ...accept.ballot, counter }, epoch: 100_000 };
    expect(encoder.encode([next])[0]?.length).toBeLessThanOrEqual(16);
    const answer = { ...accepted, ballot: next.ballot };
    expect(encoder.encode([answer])[0]?.length).toBeLessThanOrEqual(11);
    const many = Array.from({ length: 500 }, (_, i) => ({ ...next, name: `${accept.name}${i}` }));
    encoder.encode(many);
    const [frame] = encoder.encode(many);
    expect(frame!.length / many.length).toBeLessThan(17);
  });

  test('carry the list of unfenced hosts at the end of a part', () => {
    const { accept, promise } = sampleMessages;
    const unfenced = [accept.ballot.host];
    for (const message of [
      { ...accept, unfenced },
      { ...promise, unfenced },
      { ...promise, unfenced: [] },
    ])
      expect(decoded(...new FrameEncoder().encode([message]))).toEqual([message]);
  });

  test('may contain additions from a newer version, which are skipped', () => {
    const frames = [
      frameOf([...env, 7], [...lock, 7], [...expired, 5, 'new'], [99, 1, 2, 'what'], [50], expired),
      frameOf([definitions.name, 'lock/y'], [40, 5], expired),
    ];
    expect(decoded(...frames)).toEqual([expiredMessage, expiredMessage, expiredMessage]);
    const chosen = { ...sampleChosen, config: { ...sampleChosen.config, extra: 1 } };
    const config = frameOf([kinds.config, JSON.stringify(chosen)]);
    expect(decoded(config)).toEqual([sampleMessages.config]);
  });

  test.each([
    ['a purpose', [kinds.accepted, 0, 0, 0, 1, 8]],
    ['a prepare flag', [kinds.prepare, 0, 0, 0, 1, 2]],
    ['a sixth flag of a promise', [kinds.promise, 0, 0, 0, 1, 32, 0, 0]],
    ['a state', [kinds.learn, 0, 0, 1, 0, 5, 3]],
    ['a step', [kinds.handover, 0, 0, 1, 9, new Uint8Array(22), '']],
    ['a reject reason', [kinds.reject, 0, 0, 0, 1, 7, 0, 0, 0]],
  ] as const)(
    'may contain %s from a newer release, which skips that message but keeps the connection',
    (_, part) => {
      const decoder = new FrameDecoder();
      expect(decoder.decode(frameOf(env, lock, link, owner, part, expired))).toEqual([
        expiredMessage,
      ]);
      expect(decoder.decode(frameOf(expired))).toEqual([expiredMessage]);
    },
  );

  test.each([
    ['a kind without a length', Uint8Array.of(11)],
    ['a kind too high', Uint8Array.of(128, 1, 0)],
    ['a part longer than the frame', Uint8Array.of(11, 5, 1)],
    ['a field past the end of its part', frameOf(env, lock, [kinds.expired, 0, 0])],
    ['a number in a longer form than needed', Uint8Array.of(11, 128, 0)],
    ['an unterminated number', new Uint8Array(20).fill(255)],
    ['a reference to an empty table', frameOf([kinds.expired, 0, 0, 1])],
    ['a reference past the end of a table', frameOf(env, lock, [kinds.expired, 0, 1, 1])],
    ['a reference from before a table reset', frameOf(env, lock, [definitions.forget], expired)],
    ['a configuration of an undefined environment', frameOf([definitions.link, 0, 1, 1])],
    ['an uppercase environment name', frameOf([definitions.env, 'Prod'])],
    ['a lease with a space', frameOf([definitions.name, 'lock x'])],
    ['a lease without a name', frameOf([definitions.name, ''])],
    ['a lease with a long name', frameOf([definitions.name, 'x'.repeat(161)])],
    ['a name that is not UTF-8', frameOf([definitions.name, Uint8Array.of(2, 0xff, 0xfe)])],
    ['a truncated owner', frameOf([definitions.owner, new Uint8Array(27)])],
    ['an epoch too high', frameOf(env, lock, [kinds.expired, 0, 0, hexBytes('81808080808040')])],
    [
      'an epoch far too high',
      frameOf(env, lock, [kinds.expired, 0, 0, hexBytes('ffffffffffff7f')]),
    ],
    ['a duration too long', frameOf(env, lock, owner, [kinds.learn, 0, 0, 1, 0, 86_400_001, 0])],
    ['a generation too high', frameOf(env, [definitions.link, 0, 2 ** 31 + 1, 1])],
    ['a configuration that is not JSON', frameOf([kinds.config, '{'])],
    ['an invalid configuration', frameOf([kinds.config, '{"config":{}}'])],
    ['a frame too long', new Uint8Array(leaseLimits.frameBytesMax + 1)],
    ['deeply nested open brackets', frameOf([kinds.config, '['.repeat(400_000)])],
    ['deeply nested arrays', frameOf([kinds.config, `${'['.repeat(40_000)}${']'.repeat(40_000)}`])],
    ['many small values', frameOf([kinds.config, `[${'1,'.repeat(codecLimits.marksMax)}1]`])],
    ['too many messages', frameOf(env, lock, ...Array.from({ length: 1_025 }, () => expired))],
    ['too many name definitions', frameOf(...Array.from({ length: 8_193 }, () => lock))],
    ['too many owner definitions', frameOf(...Array.from({ length: 1_025 }, () => owner))],
    ['too many environment definitions', frameOf(...Array.from({ length: 65 }, () => env))],
    [
      'too many configuration definitions',
      frameOf(env, ...Array.from({ length: 257 }, () => link)),
    ],
    [
      'too many names in one watch',
      frameOf(env, lock, [kinds.watch, 0, 1_025, new Uint8Array(1_025)]),
    ],
    [
      'too many watched names in total',
      frameOf(
        env,
        lock,
        ...Array.from(
          { length: 49 },
          () => [kinds.watch, 0, 1_024, new Uint8Array(1_024)] as const,
        ),
      ),
    ],
  ])('with %s are rejected', (_, bytes) => {
    const decoder = new FrameDecoder();
    expect(decoder.decode(bytes)).toMatchObject({ rejected: expect.any(String) });
    // All later frames are rejected too, because the definition tables may no longer match.
    expect(decoder.decode(frameOf())).toMatchObject({ rejected: expect.any(String) });
  });

  test('can carry the maximum counter value', () => {
    const epoch = leaseLimits.counterMax;
    expect(decoded(frameOf(env, lock, [kinds.expired, 0, 0, epoch]))).toEqual([
      { ...expiredMessage, epoch },
    ]);
  });

  test('round durations up to whole milliseconds', () => {
    const sent = { ...sampleMessages.reject, remainMs: 0.2 };
    expect(decoded(...new FrameEncoder().encode([sent]))).toEqual([{ ...sent, remainMs: 1 }]);
    const endless = { ...sampleMessages.reject, remainMs: Infinity };
    const read = decoded(...new FrameEncoder().encode([endless]));
    expect(read).toEqual([{ ...endless, remainMs: 86_400_000 }]);
  });

  test('are split to stay within the limits when there are many messages', () => {
    const floors = Array.from({ length: 512 }, (_, i) => ({
      name: `lock/${i}${'"'.repeat(150)}`,
      epoch: i,
      owner: { host: sampleChosen.config.voters[0]!, session: 'e'.repeat(24) },
    }));
    const config = { ...sampleChosen.config, floors };
    const big = {
      ...sampleMessages['chain-promise'],
      floors,
      accepted: { ballot: sampleMessages.prepare.ballot, config },
    };
    const names = Array.from({ length: 2_500 }, (_, i) => `lock/${i}`);
    const messages: Message[] = [
      ...Array.from({ length: 2_000 }, () => sampleMessages.promise),
      big,
      big,
      big,
      { ...sampleMessages.watch, names },
    ];
    const frames = new FrameEncoder().encode(messages);
    for (const frame of frames) expect(frame.length).toBeLessThanOrEqual(leaseLimits.frameBytesMax);
    const read = decoded(...frames);
    expect(read.slice(0, 2_003)).toEqual(messages.slice(0, 2_003));
    const watched = read.slice(2_003);
    expect(watched.length).toBe(3);
    expect(watched.flatMap((one) => (one.kind === 'watch' ? one.names : []))).toEqual(names);
  });

  test('reset the definition tables when they are full, and continue', () => {
    const encoder = new FrameEncoder();
    const decoder = new FrameDecoder();
    for (let round = 0; round < 3 * codecLimits.namesMax; round += 100) {
      const messages = Array.from({ length: 100 }, (_, i): Message => ({
        ...sampleMessages.accept,
        name: `lock/${round + i}`,
        ballot: {
          ...sampleMessages.accept.ballot,
          session: String(round + i).padStart(24, '0'),
        },
      }));
      expect(encoder.encode(messages).map((frame) => decoder.decode(frame))).toEqual([messages]);
    }
  });
});

function hexBytes(text: string): Uint8Array {
  return unhex(text) ?? new Uint8Array(0);
}
