/** Tests how long a new container may take to become ready. */
import { expect, test } from 'vitest';
import type { DesiredInstance } from '../../../plugins/api.ts';
import type { Engine } from '../../../plugins/docker/engine/engine.ts';
import { checkReadiness } from '../../../plugins/docker/rollout/container-readiness.ts';
import { Trial, trialLimits } from '../../../plugins/docker/rollout/trial.ts';

const minuteMs = 60_000;

/** Returns the first minute at which a container that never becomes ready has failed, or null if it lasts a day. */
async function failsAt(
  more: object,
  engineHealth: (minute: number) => string | undefined,
): Promise<number | null> {
  const instance = {
    ports: [],
    replacement: { watchMs: 0 },
    ...more,
  } as unknown as DesiredInstance;
  const trial = new Trial(trialLimits(instance, 0));
  for (let minute = 0; minute <= 24 * 60; minute++) {
    const Health = { Status: engineHealth(minute), Log: [] };
    const info = { Id: 'c', RestartCount: 0, State: { Running: true, StartedAt: 'a', Health } };
    const engine = { call: () => Promise.resolve(info), masker: () => null } as unknown as Engine;
    const expected = { address: '', ports: [] };
    const check = await checkReadiness(engine, instance, { container: 'c', expected });
    if (typeof trial.judge({ ...check!, fault: 'not ready' }, minute * minuteMs) === 'object')
      return minute;
  }
  return null;
}

test("waits until the engine calls the image's health check unhealthy, and at least two minutes", async () => {
  expect(await failsAt({}, (minute) => (minute < 45 ? 'starting' : 'unhealthy'))).toBe(45);
  expect(await failsAt({}, () => 'unhealthy')).toBe(2);
});

test('waits for the start period and all retries of a check that the daemon runs', async () => {
  const times = { startPeriodMs: 5 * minuteMs, intervalMs: 50_000, timeoutMs: 10_000 };
  expect(await failsAt({ health: { kind: 'tcp', retries: 7, ...times } }, () => undefined)).toBe(
    12,
  );
});

test('gives a container without a health check half an hour to listen', async () => {
  expect(await failsAt({}, () => undefined)).toBe(30);
});

test.each(['starting', undefined])(
  'keeps a limit that the user set if the health is %s',
  async (health) => {
    const replacement = { watchMs: 0, healthTimeoutMs: minuteMs };
    expect(await failsAt({ replacement }, () => health)).toBe(1);
  },
);

test('tolerates one failed check of a container that became ready late', () => {
  const trial = new Trial(trialLimits({ replacement: { watchMs: 5_000 } as never }, 0));
  const check = { isRunning: true, isDone: false, isOver: false, restarts: 0, startedAt: 'a' };
  expect(trial.judge({ ...check, fault: null }, 10 * minuteMs)).toBe('watched');
  expect(trial.judge({ ...check, fault: 'busy' }, 10 * minuteMs + 200)).toBe('starting');
});
