import { describe, expect, test } from 'vitest';
import type { CoreEffect, GateResult } from '../../../daemon/lease/core-api.ts';
import { Gate } from '../../../daemon/lease/holder/gate.ts';
import { profiles } from '../../../daemon/lease/profiles.ts';
import { EventContext } from '../../../daemon/lease/event-context.ts';
import { db, hostId } from './bench-world.ts';

type Desired = Parameters<Gate['settle']>[1];

class Bench {
  nowMs = 10_000;
  readonly turn = new EventContext(hostId(0), 0);
  readonly gate = new Gate(db, profiles.fast);
  effects: readonly CoreEffect[] = [];

  constructor(onLoss: Gate['onLoss'] = 'stop', fence: Gate['fence'] = 'none') {
    Object.assign(this.gate, { onLoss, fence, hasGate: true, hasTraffic: true });
  }

  #in(act: (turn: EventContext) => void): readonly string[] {
    this.turn.begin({ monoMs: this.nowMs, authorityMs: this.nowMs });
    act(this.turn);
    this.effects = this.turn.effects;
    return this.effects.flatMap((effect) =>
      effect.kind === 'gate' ? [effect.act] : effect.kind === 'fence' ? [effect.how] : [],
    );
  }

  settle(desired: Desired, epoch = 1, untilMs = 11_500, isResumable = false): readonly string[] {
    return this.#in((turn) => this.gate.settle(turn, desired, epoch, untilMs, isResumable));
  }

  answer(result: GateResult, token = this.turn.token): readonly string[] {
    return this.#in((turn) => this.gate.answered(turn, token, result));
  }

  notices(): readonly string[] {
    return this.effects.flatMap((effect) =>
      effect.kind === 'notice'
        ? [effect.notice.kind === 'event' ? effect.notice.event : effect.notice.kind]
        : [],
    );
  }

  /** Empties the gate and opens it in epoch 1 until time 11500. */
  opened(): this {
    this.settle('open');
    this.answer('empty');
    this.settle('open');
    this.answer('open');
    return this;
  }
}

describe('opening a gate', () => {
  test('requires that it was emptied for this epoch and that enough lease time remains', () => {
    const bench = new Bench();
    expect(bench.settle('open')).toEqual(['freeze', 'clear']);
    expect(bench.settle('open')).toEqual([]);
    bench.answer('empty');
    bench.nowMs = 11_200;
    expect(bench.settle('open')).toEqual([]);
    expect(bench.settle('open', 1, 11_600)).toEqual(['thaw']);
    expect(bench.gate.isOpen).toBe(false);
    bench.answer('open');
    expect(bench.gate.isOpen).toBe(true);
    expect(bench.notices()).toEqual(['open']);
  });

  test('kills processes that entered the closed gate after it was emptied', () => {
    const bench = new Bench().opened();
    bench.settle('empty', 1, 0);
    bench.answer('empty');
    expect(bench.settle('open', 2, 11_500)).toEqual(['clear']);
  });

  test('ignores the result of an earlier operation', () => {
    const bench = new Bench();
    bench.settle('open');
    expect(bench.answer('empty', bench.turn.token - 1)).toEqual([]);
    expect(bench.settle('open')).toEqual([]);
  });

  test('fails with an alarm if the gate cannot be emptied, and is retried later', () => {
    const bench = new Bench('stop', 'panic');
    bench.settle('open');
    bench.answer('populated');
    expect(bench.notices()).toEqual(['lease.gate-failed']);
    expect(bench.gate.state).toBe('failed');
    expect(bench.settle('open')).toEqual([]);
    bench.nowMs += 5_000;
    expect(bench.settle('open', 1, 20_000)).toEqual(['freeze', 'clear']);
  });

  test('is reverted immediately if the lease has expired in the meantime', () => {
    const bench = new Bench();
    bench.settle('open');
    bench.answer('empty');
    bench.settle('open');
    bench.nowMs = 11_600;
    expect(bench.settle('closed', 1, 0)).toEqual(['freeze', 'clear']);
  });
});

describe('when a lease expires', () => {
  test('with onLoss: stop, the workload is frozen and killed, and the host is fenced if the gate is not empty in time', () => {
    const bench = new Bench('stop', 'panic').opened();
    bench.nowMs = 11_199;
    expect(bench.settle('open')).toEqual([]);
    bench.nowMs = 11_200;
    expect(bench.settle('open')).toEqual(['freeze']);
    expect(bench.effects).toContainEqual({ kind: 'traffic', name: db, untilMs: null });
    bench.nowMs = 11_350;
    expect(bench.settle('open')).toEqual(['clear']);
    bench.nowMs = 11_449;
    expect(bench.settle('open')).toEqual([]);
    bench.nowMs = 11_450;
    expect(bench.settle('open')).toEqual(['panic']);
    expect(bench.settle('open')).toEqual([]);
  });

  test('with onLoss: stop, a renewal between the freeze and the kill thaws the workload', () => {
    const bench = new Bench().opened();
    bench.nowMs = 11_250;
    bench.settle('open');
    bench.answer('frozen');
    expect(bench.settle('open', 1, 12_600)).toEqual(['thaw']);
    bench.answer('open');
    expect(bench.effects).toContainEqual({
      kind: 'notice',
      notice: { kind: 'open', name: db, epoch: 1, isResumed: true },
    });
  });

  test('with onLoss: freeze, the workload resumes later if no other host held the lease, and is killed otherwise', () => {
    for (const isResumable of [true, false]) {
      const bench = new Bench('freeze').opened();
      bench.nowMs = 11_300;
      bench.settle('open');
      bench.answer('frozen');
      bench.nowMs = 15_000;
      expect(bench.settle('closed', 1, 0)).toEqual([]);
      expect(bench.settle('open', 2, 16_500, isResumable)).toEqual([
        isResumable ? 'thaw' : 'clear',
      ]);
    }
  });

  test('with onLoss: keep, the workload keeps running with an alarm until the gate must be emptied', () => {
    const bench = new Bench('keep').opened();
    bench.nowMs = 11_500;
    expect(bench.settle('closed', 1, 0)).toEqual([]);
    expect(bench.notices()).toEqual(['lease.unsafe-keep']);
    expect(bench.settle('empty', 1, 0)).toEqual(['freeze', 'clear']);
  });

  test('after a system-wide stall, the kill still gets its time before the host panics', () => {
    const bench = new Bench('stop', 'panic').opened();
    bench.nowMs = 20_000;
    expect(bench.settle('closed', 1, 0)).toEqual(['freeze', 'clear']);
    bench.nowMs += 99;
    expect(bench.settle('closed', 1, 0)).toEqual([]);
    bench.nowMs += 1;
    expect(bench.settle('closed', 1, 0)).toEqual(['panic']);
    expect(bench.gate.isVacant).toBe(false);
    bench.answer('empty');
    expect(bench.gate.isVacant).toBe(true);
  });

  test('with onLoss: freeze, a freeze gets extra time after a stall, but not when it started on time', () => {
    const late = new Bench('freeze', 'panic').opened();
    late.nowMs = 20_000;
    expect(late.settle('closed', 1, 0)).toEqual(['freeze']);
    expect(late.notices()).toEqual([]);
    late.nowMs += 100;
    expect(late.settle('closed', 1, 0)).toEqual(['panic']);
    const inTime = new Bench('freeze', 'panic').opened();
    inTime.nowMs = 11_200;
    expect(inTime.settle('open')).toEqual(['freeze']);
    inTime.nowMs = 11_449;
    expect(inTime.settle('open')).toEqual([]);
    inTime.nowMs = 11_450;
    expect(inTime.settle('open')).toEqual(['panic']);
  });

  test('a guard that restarts late gets the full time for the operation that it repeats', () => {
    for (const onLoss of ['stop', 'freeze'] as const) {
      const before = new Bench(onLoss, 'panic').opened();
      before.nowMs = 11_400;
      before.settle('open');
      expect(before.gate.state).toBe(onLoss === 'stop' ? 'clearing' : 'freezing');
      const bench = new Bench(onLoss, 'panic');
      bench.gate.resume(before.gate.volatile());
      bench.nowMs = 12_000;
      expect(bench.settle('closed', 1, 0)).not.toContain('panic');
      bench.nowMs += 99;
      expect(bench.settle('closed', 1, 0)).toEqual([]);
      bench.nowMs += 1;
      expect(bench.settle('closed', 1, 0)).toEqual(['panic']);
    }
  });

  test('a gate that does not freeze is emptied', () => {
    const bench = new Bench().opened();
    bench.nowMs = 11_200;
    bench.settle('open');
    expect(bench.answer('failed')).toEqual(['clear']);
  });
});

test('a parked gate has no deadline', () => {
  const bench = new Bench().opened();
  bench.settle('parked', 1, 0);
  bench.nowMs = 1e9;
  expect(bench.settle('parked', 1, 0)).toEqual([]);
  expect(bench.gate.nextMs()).toBe(Infinity);
});

test('after a restart, the guard repeats pending gate operations and rewrites the lease file', () => {
  const bench = new Bench().opened();
  const after = new Bench();
  after.gate.resume(bench.gate.volatile());
  expect(after.settle('open')).toEqual([]);
  expect(after.effects).toContainEqual({
    kind: 'lease-file',
    name: db,
    epoch: 1,
    authorityUntilMs: 11_500,
    profile: 'fast',
  });
  bench.nowMs = 11_200;
  bench.settle('open');
  const closing = new Bench();
  closing.nowMs = 11_201;
  closing.gate.resume(bench.gate.volatile());
  expect(closing.settle('open')).toEqual(['freeze']);
});

describe('a guard that was killed while opening a gate', () => {
  const resumed = (nowMs: number): Bench => {
    const bench = new Bench();
    bench.settle('open');
    bench.answer('empty');
    expect(bench.settle('open')).toEqual(['thaw']);
    const after = new Bench();
    after.nowMs = nowMs;
    after.gate.resume(bench.gate.volatile());
    return after;
  };

  test('opens it once if it restarts in time', () => {
    const bench = resumed(10_500);
    expect(bench.settle('open')).toEqual(['thaw']);
    expect(bench.settle('open')).toEqual([]);
  });

  test('never opens it, even briefly, if the lease has expired', () => {
    expect(resumed(11_300).settle('open')).toEqual(['freeze']);
    expect(resumed(14_000).settle('closed', 1, 11_500)).toEqual(['freeze', 'clear']);
    expect(resumed(14_000).settle('empty', 0, 0)).toEqual(['freeze', 'clear']);
    // Another host held the lease in between in the first case, but not in the second.
    expect(resumed(14_000).settle('open', 3, 15_500)).toEqual(['freeze', 'clear']);
    expect(resumed(14_000).settle('open', 3, 15_500, true)).toEqual(['thaw']);
  });

  test('opens it if the lease was parked', () => {
    expect(resumed(14_000).settle('parked', 1, 0)).toEqual(['thaw']);
  });
});

test('a lease without a gate changes state immediately', () => {
  const bench = new Bench();
  Object.assign(bench.gate, { hasGate: false, hasTraffic: false });
  bench.settle('empty', 0, 0);
  bench.settle('open');
  expect(bench.notices()).toEqual(['open']);
  bench.nowMs = 11_200;
  bench.settle('open');
  expect(bench.notices()).toEqual(['closed']);
  expect(bench.effects.some(({ kind }) => kind === 'gate' || kind === 'lease-file')).toBe(false);
});
