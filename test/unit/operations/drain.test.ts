import { beforeEach, describe, expect, test } from 'vitest';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import type { DrainAnswer } from '../../../daemon/answers/host.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import type { PlanAnswer } from '../../../daemon/answers/edit.ts';
import { adviceOperations } from '../../../daemon/operations/planning/advice.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';
import { activeRollouts } from '../../../daemon/health/services/rollout-progress.ts';

const all = [
  ...hostOperations({} as HostTools),
  ...applyOperations,
  ...envOperations,
  ...adviceOperations,
];
const dayMs = 86_400_000;

/** A fake clock that jumps ahead whenever a timer is set. It starts on a Monday. */
let nowMs = 0;
const clock: Clock = {
  monotonicMs: () => nowMs,
  wallMs: () => Date.parse('2026-12-21T00:00:00Z') + nowMs,
  setTimer: (delayMs, fire) => {
    const timer = setImmediate(() => {
      nowMs += delayMs;
      fire();
    });
    return { cancel: () => clearImmediate(timer) };
  },
};

let node: FakeNode;
beforeEach(() => {
  nowMs = 0;
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['web'];
});

function run<T>(name: string, given: object = {}, options: RunOptions = {}): Promise<T> {
  return runOperation(all, name, given, { node, clock, ...options }) as Promise<T>;
}

const drain = (given: object = {}, options: RunOptions = {}): Promise<DrainAnswer> =>
  run('host/drain', { host: 'h2', ...given }, options);

/** Applies a service with one instance on each host. */
async function applySite(fields = ''): Promise<void> {
  const text = `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n  site: { role: web, image: x, count: { perRole: 3 }${fields} }\n`;
  await run('desired/apply', { text });
  node.runEverything();
}

const slotOnH2 = (): string => {
  const { id } = node.host('h2');
  const { slot } = node.committed?.plan.placements.find(({ host }) => host === id) ?? {};
  return `site-${slot}`;
};

/** Returns the drain settings of h2 from the configuration document. */
const drainSettings = () => node.envView().hosts.get(node.host('h2').id);
const remarks = (nowMs = 0) => {
  node.host('h2').isDrained = true;
  return statusOf(node, nowMs).drains;
};

describe('draining a host', () => {
  test('finishes when no instances are left on it', async () => {
    await applySite();
    const onChange = node.onChange.bind(node);
    // With --follow, the drain rechecks on every change, so trigger one as soon as it subscribes.
    node.onChange = (listener) => {
      queueMicrotask(() => node.runEverything());
      return onChange(listener);
    };
    expect((await drain({ follow: true })).left).toEqual([]);
  });

  test('lists the instances that are still moving, and their targets, when it times out', async () => {
    await applySite();
    const instance = slotOnH2();
    const reported: string[] = [];
    const onProgress = (text: string): void => void reported.push(text);
    const { left } = await drain({ follow: true, timeoutMs: 10_000 }, { onProgress });
    expect(left).toEqual([
      {
        instance,
        stays: false,
        reason: expect.stringMatching(
          /^keeps running until its replacement on h[13] is ready$/,
        ) as string,
      },
    ]);
    expect(reported).toEqual([
      expect.stringMatching(
        /^1 remaining on h2: site-\d keeps running until its replacement on h[13] is ready$/,
      ),
    ]);
  });

  test.each([
    ['the instance drains its connections', ['h2'], { isLeaving: true as const }],
    ['the replacement waits for an image', ['h1', 'h3'], { state: 'pulling' as const }],
    ['the replacement is starting', ['h1', 'h3'], { health: 'starting' as const }],
  ])('keeps waiting while %s', async (_, hosts, more) => {
    await applySite();
    const instance = slotOnH2();
    for (const host of hosts) node.setInstances(host, [{ instance, ...more }]);
    const endsMs = 100_000;
    const setTimer: Clock['setTimer'] = (delayMs, fire) =>
      clock.setTimer(delayMs, () => {
        if (nowMs >= endsMs) node.runEverything();
        fire();
      });
    const options = { clock: { ...clock, setTimer } };
    expect((await drain({ follow: true, timeoutMs: 200_000 }, options)).left).toEqual([]);
    expect(nowMs).toBeGreaterThanOrEqual(endsMs);
  });

  test('reports immediately which instances stay, and why', async () => {
    await applySite(', relocatable: no');
    const stays = [{ instance: slotOnH2(), stays: true, reason: 'stays: it is not relocatable' }];
    expect((await drain({ follow: true })).left).toEqual(stays);
    expect(remarks()).toEqual([
      `host h2 is drained, but ${slotOnH2()} stays: it is not relocatable`,
    ]);
  });

  test('waits for the maintenance window of `relocatable: careful` services, unless --now is given', async () => {
    await applySite(', relocatable: careful');
    const instance = slotOnH2();
    await run('env/set', { key: 'window', value: 'Sun 02:00-05:00' });
    const { left } = await drain({ follow: true });
    expect(left).toEqual([
      { instance, stays: true, code: 'window', reason: 'is waiting for Sun 02:00 UTC (--now)' },
    ]);
    await drain({ now: true });
    expect(drainSettings()?.drain?.isNow).toBe(true);
    await run('host/undrain', { host: 'h2' });
    expect(drainSettings()).toBeUndefined();
  });

  test('until its next boot is rejected if the host is dead, because the reboot could not be detected', async () => {
    node.setHostFact('h2', { bootId: 'boot-1' });
    await drain({ untilBoot: true });
    expect(drainSettings()).toMatchObject({ isDrained: true, drain: { boot: 'boot-1' } });
    node.host('h2').liveness = 'dead';
    await expect(drain({ untilBoot: true })).rejects.toMatchObject({ code: 'CONFLICT' });
  });
});

describe('draining with --wait after a service was rolled back', () => {
  beforeEach(async () => {
    await applySite();
    await applySite(', env: { MODE: broken }');
    const { committed } = node;
    if (committed === null) throw new Error('nothing is committed');
    const changes = (committed.inputs.changes ?? []).map((one) => ({
      ...one,
      isBack: true as const,
    }));
    node.committed = { ...committed, inputs: { ...committed.inputs, changes } };
    expect(activeRollouts(node).get('site')?.state).toBe('back');
  });

  const drainAnd = (move: () => void): Promise<DrainAnswer> => {
    const onProgress = (text: string): void => {
      if (text === 'h2 is draining') queueMicrotask(move);
    };
    return drain({ wait: true, timeoutMs: 10_000 }, { onProgress });
  };

  test('succeeds once the instances run elsewhere', async () => {
    expect((await drainAnd(() => node.runEverything())).left).toEqual([]);
    expect(activeRollouts(node).get('site')?.state).toBe('back');
  });

  test('still fails if a replacement does not start', async () => {
    await expect(drainAnd(() => node.setInstances('h2', []))).rejects.toThrow(
      'waiting for site (2/3 healthy)',
    );
  });
});

test('status mentions a host that has been drained for more than a day', async () => {
  await drain();
  const sinceMs = drainSettings()?.drain?.sinceMs ?? Number.NaN;
  expect(remarks(sinceMs + dayMs - 1)).toBeUndefined();
  const [line] = remarks(sinceMs + 3 * dayMs) ?? [];
  expect(line).toContain('host h2 has been drained for 3 days; run `trellis host undrain h2`');
  // Draining the host again does not reset the start time.
  await drain();
  expect(drainSettings()?.drain?.sinceMs).toBe(sinceMs);
});

test('status reports an unplanned instance, unless it is draining', async () => {
  await applySite();
  const extra = (more: object): readonly string[] => {
    node.setInstances('h1', [{ instance: 'site-9', ...more }]);
    return statusOf(node, 0).differences.filter((text) => text.includes('site-9'));
  };
  expect(extra({})).toEqual(['site-9 on h1 is running but is not part of the plan']);
  expect(extra({ isLeaving: true })).toEqual([]);
});

test('moves instances back to an undrained host only when `plan spread` is run', async () => {
  await applySite();
  node.host('h2').isDrained = true;
  await drain();
  node.runEverything();
  node.host('h2').isDrained = false;
  await run('host/undrain', { host: 'h2' });
  const hosts = () => new Set(node.committed?.plan.placements.map(({ host }) => host)).size;
  expect(hosts()).toBe(2);
  const { recommendations } = await run<PlanAnswer>('plan/show');
  expect(recommendations).toEqual([
    {
      text: expect.stringMatching(/^rebalance instances: site-\d from h[13] to h2$/) as string,
      command: 'trellis plan spread',
    },
  ]);
  const look = await run<PlanAnswer>('plan/spread', { dryRun: true });
  expect([look.steps.length, hosts()]).toEqual([1, 2]);
  const other = run('plan/spread', { seenPlan: '0'.repeat(12) });
  await expect(other).rejects.toMatchObject({ code: 'STALE' });
  expect((await run<PlanAnswer>('plan/spread', { seenPlan: look.id })).steps).toHaveLength(1);
  expect(hosts()).toBe(3);
  expect((await run<PlanAnswer>('plan/show')).recommendations).toEqual([]);
  expect((await run<PlanAnswer>('plan/spread')).steps).toEqual([]);
});
