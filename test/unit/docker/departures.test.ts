import { expect, test } from 'vitest';
import type { DesiredInstance, DesiredView } from '../../../plugins/api.ts';
import { IncomingInstances } from '../../../plugins/docker/rollout/incoming-instances.ts';
import { Departures } from '../../../plugins/docker/rollout/departures.ts';
import type { Observed } from '../../../plugins/docker/containers/diff.ts';
import { containerNameOf } from '../../../plugins/docker/labels.ts';
import { eventually } from '../../await.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const self = { clusterId: 'ab'.repeat(16), hostId: 'cd'.repeat(16), env: 'prod' };
const quiet = () => undefined;
const soon = { withinMs: 10_000 };
const context = {
  timers: new Timers(systemClock),
  self,
  clock: { monotonicMs: () => performance.now() },
  log: { debug: quiet, info: quiet, warn: quiet, error: quiet },
};

type DepartureParts = ConstructorParameters<typeof Departures>[0];
type ArrivalParts = ConstructorParameters<typeof IncomingInstances>[0];

function leaver(ends: Promise<void> = Promise.resolve()) {
  const retired: string[] = [];
  const requests: string[] = [];
  let said = 0;
  const gone: (() => void)[] = [];
  const departures = new Departures({
    context: { ...context, requestReconcile: (reason: string) => void requests.push(reason) },
    traffic: {
      isGone: (_container: unknown, _limits: unknown, signal: AbortSignal) =>
        new Promise<void>((resolve, reject) => {
          gone.push(resolve);
          signal.addEventListener('abort', () => reject(new Error('aborted')));
        }),
    },
    lifecycle: { retire: (instance: string) => (retired.push(instance), ends) },
    onChange: () => {
      said++;
    },
  } as unknown as DepartureParts);
  const container = { names: [containerNameOf(self as never, 'site-0')] } as unknown as Observed;
  const follow = (view: Partial<DesiredView>): void =>
    departures.follow(view as DesiredView, [container]);
  return { departures, retired, requests, gone, follow, said: () => said };
}

const leaving = [{ instance: 'site-0', drainMs: 1_000 }];

test('reports an instance as draining, and stops it once it has no traffic', async () => {
  const { departures, retired, gone, follow, said } = leaver();
  follow({ leaving, isEarly: true });
  expect(departures.isLeaving('site-0')).toBe(false);
  follow({ leaving });
  follow({ leaving });
  expect([departures.isLeaving('site-0'), said(), gone.length]).toEqual([true, 1, 1]);
  expect(retired).toEqual([]);
  gone[0]?.();
  await eventually(() => retired.length === 1, soon);
  expect([retired, departures.isLeaving('site-0')]).toEqual([['site-0'], true]);
  follow({});
  expect(departures.isLeaving('site-0')).toBe(false);
});

test('keeps a draining instance that is needed again', async () => {
  const { departures, retired, gone, follow } = leaver();
  follow({ leaving });
  follow({});
  expect(departures.isLeaving('site-0')).toBe(false);
  follow({ leaving });
  gone[1]?.();
  await eventually(() => retired.length === 1, soon);
});

test('recreates an instance that is needed again while it is stopping, and sends it no traffic until then', async () => {
  const { promise, resolve: end } = Promise.withResolvers<void>();
  const { departures, retired, requests, gone, follow } = leaver(promise);
  follow({ leaving });
  expect(departures.ending()).toEqual([]);
  gone[0]?.();
  await eventually(() => retired.length === 1, soon);
  const container = containerNameOf(self as never, 'site-0');
  follow({});
  expect([departures.isLeaving('site-0'), departures.ending()]).toEqual([true, [container]]);
  expect(requests).toEqual([]);
  end();
  await eventually(() => requests.length === 1, soon);
  expect([departures.isLeaving('site-0'), departures.ending()]).toEqual([false, []]);
});

test('reports an instance moving in from another host as starting until it is ready', async () => {
  let isRunning = false;
  const incoming = new IncomingInstances({
    context,
    engine: {
      masker: () => null,
      call: (_what: string, run: (signal: AbortSignal) => unknown) =>
        run(new AbortController().signal),
      docker: {
        getContainer: () => ({
          inspect: () =>
            Promise.resolve({
              Id: 'c',
              State: { Running: isRunning, StartedAt: '2026-01-01T00:00:00Z', ExitCode: 0 },
              HostConfig: {},
              RestartCount: 0,
            }),
        }),
      },
    },
    onChange: quiet,
  } as unknown as ArrivalParts);
  const coming = { instance: 'site-0', containerName: 'c', ports: [], isComing: true };
  const expectOne = (more: object): void =>
    incoming.expect({ ...coming, ...more } as unknown as DesiredInstance, '172.16.0.2');
  expectOne({ isComing: undefined });
  expect(incoming.isStarting('site-0')).toBe(false);
  expectOne({});
  expect(incoming.isStarting('site-0')).toBe(true);
  isRunning = true;
  await eventually(() => !incoming.isStarting('site-0'), soon);
  isRunning = false;
  expectOne({});
  // Once no other host serves the instance, it no longer counts as starting.
  incoming.follow([]);
  await eventually(() => !incoming.isStarting('site-0'), soon);
});
