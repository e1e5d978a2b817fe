import { describe, expect, test } from 'vitest';
import type { Blobs, Plugin, RunningPlugin } from '../../../plugins/api.ts';
import type { ClusterId, HostId } from '../../../crdt/ids.ts';
import { PluginHost } from '../../../daemon/process/reconcile/plugin-host.ts';
import { Timers } from '../../../plugins/timers.ts';
import { ManualClock, settled } from './manual-clock.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

interface PluginOverrides extends Partial<Plugin> {
  readonly name: string;
  readonly running?: Partial<RunningPlugin>;
}

function world() {
  const clock = new ManualClock();
  const calls: string[] = [];
  const host = new PluginHost({
    self: { clusterId: '' as ClusterId, hostId: '' as HostId, env: 'prod' },
    clock,
    log: silent,
    timersOf: () => new Timers(clock),
    blobs: {} as Blobs,
    stateDir: (plugin) => `/state/${plugin}`,
    requestReconcile: (plugin, reason) => calls.push(`${plugin} asks: ${reason}`),
    publish: (topic) => calls.push(`${topic} publishes`),
    reportDamage: (copy) => calls.push(`${copy} is damaged`),
    onLateStart: ({ name }) => calls.push(`${name} is there`),
  });
  const plugin = ({ name, running, ...changes }: PluginOverrides): Plugin => ({
    name,
    start: () => {
      calls.push(`${name} starts`);
      return Promise.resolve(runningOf(name, running));
    },
    ...changes,
  });
  const runningOf = (name: string, changes: Partial<RunningPlugin> = {}): RunningPlugin => ({
    reconcile: () => Promise.resolve({ changes: [], failures: [] }),
    stop: () => {
      calls.push(`${name} stops`);
      return Promise.resolve();
    },
    purge: () => {
      calls.push(`${name} purges`);
      return Promise.resolve();
    },
    ...changes,
  });
  return { clock, host, said: calls, plugin, runningOf };
}

describe('plugin host', () => {
  test('starts plugins in the given order, and stops them in reverse order', async () => {
    const { host, said: calls, plugin } = world();
    await host.start(['a', 'b', 'c'].map((name) => plugin({ name })));
    await host.stop();
    await host.stop();
    const order = ['a starts', 'b starts', 'c starts', 'c stops', 'b stops', 'a stops'];
    expect(calls).toEqual(order);
  });

  test('disables a plugin that fails to start, records the reason, and runs the others', async () => {
    const { host, plugin } = world();
    const started = await host.start([
      plugin({ name: 'bad', start: () => Promise.reject(new Error('no engine')) }),
      plugin({
        name: 'worse',
        start: () => {
          throw new Error('at once');
        },
      }),
      plugin({ name: 'good' }),
    ]);
    expect(started.map((one) => one.name)).toEqual(['good']);
    expect([...host.disabled]).toEqual([
      ['bad', 'no engine'],
      ['worse', 'at once'],
    ]);
  });

  test('does not wait for a slow plugin, and enables it once it has started', async () => {
    const { host, clock, plugin, runningOf, said: calls } = world();
    let finish!: (running: RunningPlugin) => void;
    const start = (): Promise<RunningPlugin> => new Promise((resolve) => (finish = resolve));
    const starting = host.start([plugin({ name: 'late', start }), plugin({ name: 'good' })]);
    await clock.advance(10_000);
    expect((await starting).map((one) => one.name)).toEqual(['good']);
    expect([...host.disabled]).toEqual([['late', 'startup is taking more than 10 s']]);
    finish(runningOf('late'));
    await settled();
    expect([[...host.disabled], calls]).toEqual([[], ['good starts', 'late is there']]);
    await host.stop();
    expect(calls.slice(2)).toEqual(['late stops', 'good stops']);
  });

  test('retries a failed plugin with exponential backoff until it starts or the host stops', async () => {
    const { host, clock, plugin, runningOf, said: calls } = world();
    const triedMs: number[] = [];
    const start = (): Promise<RunningPlugin> => {
      triedMs.push(clock.monotonicMs());
      return triedMs.length < 4
        ? Promise.reject(new Error('busy'))
        : Promise.resolve(runningOf('a'));
    };
    const never = () => Promise.reject(new Error('broken'));
    await host.start([plugin({ name: 'a', start }), plugin({ name: 'b', start: never })]);
    for (let second = 0; second < 40; second++) await clock.advance(1_000);
    expect(triedMs.map((ms) => ms - (triedMs[0] ?? 0))).toEqual([0, 5_000, 15_000, 35_000]);
    expect([[...host.disabled], calls]).toEqual([[['b', 'broken']], ['a is there']]);
    await host.stop();
    expect(clock.pending()).toEqual([]);
  });

  test('is not blocked by a plugin that throws or hangs on stop, and reports purge failures', async () => {
    const { host, clock, plugin, said: calls } = world();
    await host.start([
      plugin({ name: 'a' }),
      plugin({ name: 'hung', running: { stop: () => new Promise<void>(() => {}) } }),
      plugin({
        name: 'bad',
        running: {
          stop: () => Promise.reject(new Error('x')),
          purge: () => Promise.reject(new Error('still in use')),
        },
      }),
    ]);
    expect(await host.purge(new AbortController().signal)).toEqual(['bad: still in use']);
    expect(calls).toContain('a purges');
    const stopping = host.stop();
    await clock.advance(6_000);
    await stopping;
    expect(calls).toContain('a stops');
  });

  test('reports that it cannot purge a plugin that failed to start', async () => {
    const { host, plugin } = world();
    await host.start([plugin({ name: 'bad', start: () => Promise.reject(new Error('no disk')) })]);
    expect(await host.purge(new AbortController().signal)).toEqual([
      'bad: the plugin has not started (no disk)',
    ]);
  });

  test("scopes reconcile requests and the state directory to the plugin's name", async () => {
    const { host, plugin, said: calls } = world();
    await host.start([
      plugin({
        name: 'a',
        start: (context) => {
          context.requestReconcile('changed');
          context.publish('a' as Topic, 1);
          calls.push(context.stateDir);
          return Promise.reject(new Error('enough'));
        },
      }),
    ]);
    expect(calls).toEqual(['a asks: changed', 'a publishes', '/state/a']);
  });
});
