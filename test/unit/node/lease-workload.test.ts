import { describe, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import type { HeldGate } from '../../../daemon/exclusive/link.ts';
import {
  LeaseWorkload,
  type StorageControl,
  type DriverOf,
} from '../../../daemon/exclusive/workload.ts';
import { storageControl } from '../../../daemon/exclusive/storage-readiness.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import { eventually } from '../../await.ts';

const quiet = (): void => undefined;
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet } as never;
const host = '1'.repeat(32) as HostId;
const lease = 'storage/prod/abcdefabcdefabcd';

const driver =
  (storage: Partial<StorageControl>): DriverOf =>
  () => ({
    activate: () => Promise.resolve(),
    settle: () => Promise.resolve({ isFit: true, why: '' }),
    ended: quiet,
    problemOf: () => null,
    fitness: () => ({ isFit: true, why: '' }),
    ...storage,
  });

function rig(storage: Partial<StorageControl>, driverOf = driver(storage)) {
  const gates = new Map<string, HeldGate>([[lease, { epoch: 3, mayStart: true }]]);
  const commands: unknown[] = [];
  let nowMs = 0;
  const setTimer = (afterMs: number, fire: () => void) => {
    nowMs += afterMs;
    queueMicrotask(fire);
    return { cancel: () => {} };
  };
  const workload = new LeaseWorkload({
    self: 'h1',
    clock: { monotonicMs: () => nowMs, setTimer } as unknown as Clock,
    log,
    guard: {
      command: (command) => {
        commands.push(command);
        return Promise.resolve({ isOk: true as const });
      },
    },
    gates: () => gates,
    onGates: quiet,
    requestReconcile: quiet,
    later: () => new Map(),
  });
  workload.attach(null, driverOf);
  return { workload, gates, told: commands };
}

const nextTick = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('the lease of storage without a service also counts as held once its files are in place', async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const { workload } = rig({ activate: () => promise });
  expect(workload.startable().size).toBe(0);
  // Until then, the ports of services under the lease are left unchanged.
  expect(workload.isSettled).toBe(false);
  resolve();
  await nextTick();
  expect([...workload.startable()]).toEqual([[lease, 3]]);
  expect(workload.isSettled).toBe(true);
});

test('a volume is mounted before its services start, even if the storage plugin starts late', () => {
  const control = (isVolume: boolean) =>
    storageControl(null, { has: () => isVolume, activate: () => new Promise(quiet) } as never);
  expect(rig({}, control(true)).workload.startable().size).toBe(0);
  expect(rig({}, control(false)).workload.startable().size).toBe(1);
});

test('services stay stopped after failed work on their storage, until it is active again', async () => {
  const mounted = Promise.withResolvers<void>();
  const { workload } = rig({});
  await nextTick();
  const control = { setGates: quiet, askLater: quiet, startNow: quiet, stopAll: quiet };
  workload.attach(control as never, driver({ activate: () => mounted.promise }));
  await expect(
    workload.whileStopped(lease, () => Promise.reject(new Error('unmounted'))),
  ).rejects.toThrow('unmounted');
  expect(workload.startable().size).toBe(0);
  mounted.resolve();
  await nextTick();
  expect(workload.startable().size).toBe(1);
});

test('a host releases the lease if it cannot activate the storage', async () => {
  const { workload, told: commands } = rig({
    activate: () => Promise.reject(new Error('no room')),
  });
  await nextTick();
  expect(workload.startable().size).toBe(0);
  expect(commands).toEqual([{ kind: 'start-failed', name: lease, epoch: 3, why: 'no room' }]);
});

test('a lease is not ready while its storage directory is missing, and becomes ready when it returns', () => {
  let problem: string | null = 'path /srv/db is gone';
  const { workload } = rig({ problemOf: () => problem });
  const control = {
    setGates: quiet,
    askLater: quiet,
    startNow: quiet,
    unpreparedReason: () => null,
  };
  workload.attach(
    { ...control, isReadyButForFaults: () => true } as never,
    driver({ problemOf: () => problem }),
  );
  expect(workload.unpreparedReason(lease)?.text).toBe('path /srv/db is gone');
  expect(workload.isNearlyReady(lease, false)).toBe(false);
  problem = null;
  expect(workload.unpreparedReason(lease)).toBeNull();
  expect(workload.isNearlyReady(lease, false)).toBe(true);
});

describe('a host that is asked to take over a lease', () => {
  const control = {
    setGates: quiet,
    startNow: quiet,
    askLater: quiet,
    unpreparedReason: () => null,
  };
  const prepared = async (behindOf: () => string | null): Promise<unknown> => {
    const { workload, told: commands } = rig({});
    const fitness = () => {
      const why = behindOf();
      return { isFit: why === null, why: why ?? '' };
    };
    workload.attach(control as never, driver({ fitness }));
    workload.onNotice({ kind: 'prepare', name: lease, id: 'a', from: host });
    return await eventually(() => commands[0], { withinMs: 5_000 });
  };

  test('is not ready while its replica is out of sync, so the holder keeps running', async () => {
    const why = 'its replica is 40064 ms behind';
    expect(await prepared(() => why)).toEqual({
      kind: 'prepared',
      name: lease,
      id: 'a',
      isReady: false,
      why,
    });
  });

  test('is ready as soon as its replica has caught up', async () => {
    let looks = 0;
    const answer = await prepared(() => (++looks < 3 ? 'its replica is 11000 ms behind' : null));
    expect(answer).toMatchObject({ kind: 'prepared', isReady: true });
    expect(looks).toBe(3);
  });
});

test('services are restarted after their directory is replaced, unless the lease is handed over meanwhile', async () => {
  const { workload, told: commands } = rig({});
  await nextTick();
  const stopped: PromiseWithResolvers<void>[] = [];
  const started: string[] = [];
  const stopAll = (): Promise<void> => {
    stopped.push(Promise.withResolvers<void>());
    return stopped.at(-1)?.promise ?? Promise.resolve();
  };
  const startNow = (name: string): void => void started.push(name);
  const control = { setGates: quiet, askLater: quiet, startNow, stopAll };
  workload.attach(control as never, null);
  workload.restart(lease);
  workload.restart(lease);
  expect([stopped.length, workload.startable().size]).toEqual([1, 0]);
  stopped[0]?.resolve();
  await nextTick();
  expect([started, workload.startable().size]).toEqual([[lease], 1]);
  workload.restart(lease);
  workload.onNotice({ kind: 'stop', name: lease, id: 'b', to: host });
  for (const { resolve } of stopped) resolve();
  await nextTick();
  expect(commands).toMatchObject([{ kind: 'stopped', isStopped: true }]);
  expect(workload.startable().size).toBe(0);
});

test('the storage plugin is notified when nothing runs under its lease anymore', async () => {
  const ended: string[] = [];
  const { workload, gates } = rig({ ended: (name) => void ended.push(name) });
  await nextTick();
  expect(ended).toEqual([]);
  gates.clear();
  workload.gatesChanged();
  expect(ended).toEqual(['abcdefabcdefabcd']);
});

test.each([
  ['released', true],
  ['resumed', false],
])('the storage plugin learns whether a %s workload ran after the flush', async (how, expected) => {
  const { workload, gates } = rig({});
  const ended: boolean[] = [];
  const control = { startNow: quiet, setGates: quiet, askLater: quiet, stopAll: quiet };
  const storage = {
    activate: () => Promise.resolve(),
    flush: () => Promise.resolve([host]),
    ended: (_name: string, isFlushed = false) => void ended.push(isFlushed),
  };
  workload.attach(control as never, driver(storage));
  await nextTick();
  workload.onNotice({ kind: 'stop', name: lease, id: 'a', to: 'h1' as never });
  await nextTick();
  if (how === 'resumed') workload.onNotice({ kind: 'resume', name: lease } as never);
  gates.clear();
  workload.gatesChanged();
  expect(ended).toEqual([expected]);
});

test('a hung container engine does not block the handover of a lock', async () => {
  const { workload, told: commands } = rig({});
  const asked: string[] = [];
  const stopAll = (name: string): Promise<void> => {
    asked.push(name);
    return new Promise(() => {});
  };
  workload.attach({ startNow: quiet, setGates: quiet, askLater: quiet, stopAll } as never, null);
  workload.onNotice({ kind: 'stop', name: 'lock/backup', id: 'a', to: host });
  workload.onNotice({ kind: 'stop', name: lease, id: 'b', to: host });
  await nextTick();
  expect(asked).toEqual([lease]);
  expect(commands).toEqual([
    { kind: 'stopped', name: 'lock/backup', id: 'a', isStopped: true, why: '', copies: [] },
  ]);
});

describe('the release of replicated storage', () => {
  const cancelled = [
    { kind: 'park', name: lease },
    { kind: 'unpark', name: lease },
  ];

  async function release(storage: Partial<StorageControl>, stop = () => Promise.resolve()) {
    const { workload, told: commands } = rig({});
    let stops = 0;
    const stopAll = (): Promise<void> => (stops++, stop());
    workload.attach(
      { startNow: quiet, setGates: quiet, askLater: quiet, stopAll } as never,
      driver(storage),
    );
    workload.onNotice({ kind: 'stop', name: lease, id: 'a', to: 'h1' as HostId });
    await nextTick();
    return { commands, stops };
  }

  test('names the standbys that have the last writes', async () => {
    const { commands } = await release({ flush: () => Promise.resolve([host]) });
    expect(commands).toMatchObject([{ kind: 'stopped', isStopped: true, copies: [host] }]);
  });

  test('is canceled before the services stop if no standby is in sync', async () => {
    expect(await release({ lacksCurrentStandby: () => true })).toEqual({
      commands: cancelled,
      stops: 0,
    });
  });

  test('is canceled if no standby confirms the last writes', async () => {
    const { commands } = await release({ flush: () => Promise.reject(new Error('timed out')) });
    expect(commands).toEqual(cancelled);
  });

  test('is canceled if a container may still be writing', async () => {
    const stop = () => Promise.reject(new Error('the engine hangs'));
    const { commands } = await release({ flush: () => Promise.resolve([host]) }, stop);
    expect(commands).toEqual(cancelled);
  });
});
