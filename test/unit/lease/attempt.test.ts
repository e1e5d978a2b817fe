import { describe, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import { recordLastOwner, unfencedBefore, victimOf } from '../../../daemon/lease/holder/attempt.ts';
import type { Attempt } from '../../../daemon/lease/holder/attempt.ts';
import type { PromiseReply } from '../../../daemon/lease/wire/messages.ts';
import { sampleMessages } from './messages.ts';

const host = (digit: string): HostId => digit.repeat(32) as HostId;
const [a, b, dead, self] = ['a', 'b', 'd', 'e'].map(host) as [HostId, HostId, HostId, HostId];

/** A voter's report about the last owner, as `[epoch, owner, isReleased, unfenced]`. */
type VoterReport = readonly [number, HostId | null, boolean, readonly HostId[] | null];

function after(...all: readonly VoterReport[]): Pick<Attempt, 'lasts'> {
  const attempt = { epochSeen: 0, lasts: [] } as unknown as Attempt;
  for (const [maxEpoch, owner, isReleased, unfenced] of all) {
    const maxEpochOwner = owner === null ? null : { host: owner, session: '1'.repeat(24) };
    const promise: PromiseReply = {
      ...sampleMessages.promise,
      maxEpoch,
      maxEpochOwner,
      isReleased,
      unfenced,
    };
    recordLastOwner(attempt, promise);
  }
  return attempt;
}

const toFence = (...all: readonly VoterReport[]): readonly HostId[] =>
  unfencedBefore(after(...all), self);

describe('the hosts that must be fenced before the workload starts', () => {
  test('include the last owner, unless a voter knows that it released the lease', () => {
    expect(toFence([3, a, false, []])).toEqual([a]);
    expect(toFence([3, a, false, []], [3, a, true, []])).toEqual([]);
    expect(toFence([2, b, false, []], [3, a, true, []])).toEqual([]);
    expect(toFence([3, self, false, []])).toEqual([]);
  });

  test('include those that the last owner had not fenced, unless a voter knows that they were fenced', () => {
    expect(toFence([3, a, true, [dead]])).toEqual([dead]);
    expect(toFence([3, a, true, [dead]], [3, a, true, []])).toEqual([]);
    expect(toFence([3, a, true, [dead]], [3, a, true, null])).toEqual([dead]);
  });

  test('account for both owners of the same epoch, in any order', () => {
    const gaveBack: VoterReport = [3, a, true, []];
    const holds: VoterReport = [3, b, false, [dead]];
    for (const order of [
      [gaveBack, holds],
      [holds, gaveBack],
      [gaveBack, holds, gaveBack],
    ]) {
      expect(toFence(...order)).toEqual([dead, b]);
      expect(victimOf(after(...order))?.host).toBe(b);
    }
  });

  test('are not affected by a voter that learned the epoch indirectly', () => {
    for (const order of [
      [
        [3, a, false, [dead]],
        [3, null, true, null],
      ],
      [
        [3, null, true, null],
        [3, a, false, [dead]],
      ],
    ] as readonly (readonly VoterReport[])[])
      expect(toFence(...order)).toEqual([dead, a]);
  });
});
