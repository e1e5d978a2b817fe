import { describe, expect, test } from 'vitest';
import type { DesiredView, ItemFailure, ReconcileOutcome } from '../../../plugins/api.ts';
import { makeConfig } from '../../../daemon/base/config.ts';
import { Reconciler } from '../../../daemon/process/reconcile/reconciler.ts';
import { ManualClock, settled } from './manual-clock.ts';

const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
const nothing: ReconcileOutcome = { changes: [], failures: [] };
const failure = (isTransient: boolean): ItemFailure => ({
  item: 'x',
  code: 'INTERNAL',
  message: '',
  isTransient,
});

class Fake {
  readonly name: string;
  runs = 0;
  atOnce = 0;
  mostAtOnce = 0;
  signal: AbortSignal | null = null;
  outcome: () => Promise<ReconcileOutcome> = () => Promise.resolve(nothing);

  constructor(name: string) {
    this.name = name;
  }

  readonly running = {
    reconcile: async (_: DesiredView, signal: AbortSignal): Promise<ReconcileOutcome> => {
      this.runs++;
      this.signal = signal;
      this.mostAtOnce = Math.max(this.mostAtOnce, ++this.atOnce);
      try {
        return await this.outcome();
      } finally {
        this.atOnce--;
      }
    },
    stop: () => Promise.resolve(),
    purge: () => Promise.resolve(),
  };
}

function world(...plugins: Fake[]) {
  const clock = new ManualClock();
  const state = { planKey: 'p1' as string | null, view: {} as DesiredView | null, views: 0 };
  const outcomes: string[] = [];
  const reconciler = new Reconciler(plugins, {
    clock,
    random: { next: () => 0.5, bytes: (count) => new Uint8Array(count) },
    log: silent,
    config: makeConfig({
      reconcileIntervalMs: 30_000,
      reconcileBackoffMsMin: 1_000,
      reconcileBackoffMsMax: 8_000,
    }),
    view: () => (state.views++, state.view),
    planKey: () => state.planKey,
    onOutcome: (plugin) => outcomes.push(plugin),
  });
  return { clock, state, outcomes, reconciler };
}

/** Creates a promise together with its resolve function. */
function open<T>(): { promise: Promise<T>; resolve: (value: T) => void } {
  let resolve!: (value: T) => void;
  const promise = new Promise<T>((end) => (resolve = end));
  return { promise, resolve };
}

describe('reconciler', () => {
  test("delays a heavy plugin's next run only after a slow run", async () => {
    const plugins = [new Fake('heavy'), new Fake('light')] as const;
    Object.assign(plugins[0].running, { isHeavy: true });
    const { clock, reconciler } = world(...plugins);
    const runs = (): number[] => plugins.map((plugin) => plugin.runs);
    const work = async (ms: number): Promise<void> => {
      const ends = plugins.map((plugin) => {
        const run = open<ReconcileOutcome>();
        plugin.outcome = () => run.promise;
        return run;
      });
      reconciler.request();
      await settled();
      await clock.advance(ms);
      for (const { resolve } of ends) resolve(nothing);
      await settled();
    };
    await work(100);
    await work(350);
    reconciler.request();
    await settled();
    expect(runs()).toEqual([2, 3]);
    await clock.advance(399);
    await settled();
    expect(runs()).toEqual([2, 3]);
    await clock.advance(1);
    await settled();
    expect(runs()).toEqual([3, 3]);
  });

  test('merges requests made during a run into one later run, and never runs a plugin concurrently', async () => {
    const plugin = new Fake('a');
    const { reconciler } = world(plugin);
    const first = open<ReconcileOutcome>();
    plugin.outcome = () => first.promise;
    reconciler.request();
    for (let count = 0; count < 10; count++) reconciler.request();
    expect(plugin.runs).toBe(1);
    plugin.outcome = () => Promise.resolve(nothing);
    first.resolve(nothing);
    await settled();
    expect(plugin.runs).toBe(2);
    expect(plugin.mostAtOnce).toBe(1);
  });

  test('retries transient failures with capped exponential backoff, and returns to the normal interval after a success', async () => {
    const plugin = new Fake('a');
    const { reconciler, clock } = world(plugin);
    plugin.outcome = () => Promise.resolve({ changes: [], failures: [failure(true)] });
    reconciler.request();
    const delays: number[] = [];
    for (let count = 0; count < 6; count++) {
      await settled();
      const [delay] = clock.pending();
      delays.push(delay ?? 0);
      await clock.advance(delay ?? 0);
    }
    expect(delays).toEqual([1_000, 2_000, 4_000, 8_000, 8_000, 8_000]);
    expect(reconciler.isBusy()).toBe(true);
    plugin.outcome = () => Promise.resolve(nothing);
    await clock.advance(8_000);
    expect(reconciler.isBusy()).toBe(false);
    expect(clock.pending()).toEqual([30_000]);
  });

  test('retries permanent failures only on the next change or at the normal interval', async () => {
    const plugin = new Fake('a');
    const { reconciler, clock } = world(plugin);
    plugin.outcome = () => Promise.resolve({ changes: [], failures: [failure(false)] });
    reconciler.request();
    await settled();
    expect(clock.pending()).toEqual([30_000]);
    expect(reconciler.isBusy()).toBe(false);
    expect(reconciler.failures()).toMatchObject([{ plugin: 'a', item: 'x' }]);
    reconciler.request('a');
    await settled();
    expect(plugin.runs).toBe(2);
  });

  test('treats an exception as a transient failure, and eventually aborts a plugin that hangs', async () => {
    const [hung, thrower, good] = [new Fake('hung'), new Fake('thrower'), new Fake('good')];
    const { reconciler, clock, outcomes } = world(hung, thrower, good);
    const never = open<ReconcileOutcome>();
    hung.outcome = () => never.promise;
    thrower.outcome = () => Promise.reject(new Error('broken'));
    reconciler.request();
    await settled();
    expect(outcomes.toSorted()).toEqual(['good', 'thrower']);
    expect(reconciler.failures()).toMatchObject([{ plugin: 'thrower', code: 'PLUGIN_FAILED' }]);
    expect(reconciler.hasRun()).toBe(false);
    await clock.advance(14 * 60_000);
    expect(hung.signal?.aborted).toBe(false);
    await clock.advance(60_000);
    expect(hung.signal?.aborted).toBe(true);
    expect(good.runs).toBeGreaterThan(20);
  });

  test('reports a plan as settled once every plugin has finished a run that started under that plan', async () => {
    const [one, two] = [new Fake('one'), new Fake('two')];
    const { reconciler, state } = world(one, two);
    expect(reconciler.settledPlan()).toBeNull();
    const slow = open<ReconcileOutcome>();
    two.outcome = () => slow.promise;
    reconciler.request();
    await settled();
    expect(reconciler.settledPlan()).toBeNull();
    state.planKey = 'p2';
    two.outcome = () => Promise.resolve(nothing);
    slow.resolve(nothing);
    await settled();
    expect(reconciler.settledPlan()).toBe('p1');
    reconciler.request();
    await settled();
    expect(reconciler.settledPlan()).toBe('p2');
  });

  test('counts background work as busy, and runs no plugin without a view', async () => {
    const plugin = new Fake('a');
    const { reconciler, state } = world(plugin);
    plugin.outcome = () => Promise.resolve({ ...nothing, pending: ['image'] });
    reconciler.request();
    await settled();
    expect(reconciler.isBusy()).toBe(true);
    state.view = null;
    reconciler.request();
    await settled();
    expect(plugin.runs).toBe(1);
    expect(reconciler.hasRun()).toBe(true);
  });

  test('aborts runs in progress when it stops, and waits for them with a timeout', async () => {
    const [kind, rude] = [new Fake('kind'), new Fake('rude')];
    const { reconciler, clock } = world(kind, rude);
    kind.outcome = () =>
      new Promise((resolve) => kind.signal?.addEventListener('abort', () => resolve(nothing)));
    rude.outcome = () => open<ReconcileOutcome>().promise;
    reconciler.request();
    let isStopped = false;
    const stopped = reconciler.stop().then(() => (isStopped = true));
    await clock.advance(4_000);
    expect(kind.atOnce).toBe(0);
    expect(isStopped).toBe(false);
    await clock.advance(2_000);
    await stopped;
    reconciler.request();
    await clock.advance(100_000);
    expect([kind.runs, rude.runs]).toEqual([1, 1]);
  });
});

test('plugins that run together, on request or periodically, share one desired state', async () => {
  const [a, b] = [new Fake('a'), new Fake('b')];
  const { reconciler, clock, state } = world(a, b);
  reconciler.request();
  await settled();
  expect(state.views).toBe(1);
  await clock.advance(5_000);
  reconciler.request('b');
  await settled();
  await clock.advance(35_000);
  expect([a.runs, b.runs, state.views]).toEqual([2, 3, 3]);
});
