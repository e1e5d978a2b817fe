/** Tests the one-hour load history: retention, parsing of kernel files, and which hosts are queried. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { ClusterError } from '../../../daemon/base/errors.ts';
import {
  ContainerUsages,
  type ContainerUsage,
} from '../../../daemon/health/load/container-usage.ts';
import { readHostUsage, ticksIn } from '../../../daemon/health/load/host-usage.ts';
import { LoadHistory, type RunningInstance } from '../../../daemon/health/load/load-history.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { HostLoadAnswer, ServiceLoadAnswer } from '../../../daemon/answers/load.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { loadOperations } from '../../../daemon/operations/hosts/load.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { ManualClock, settled } from '../reconcile/manual-clock.ts';
import { hostLoad, serviceLoad } from '../../../daemon/commands/views/load.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';

const id = 'ab'.repeat(32);
const gib = 2 ** 30;
const site: RunningInstance = { instance: 'site-0', service: 'site', containerId: id };

/** Creates a fake host with 4 CPUs. Calling `next` advances its clock by 30 s. */
function createHost() {
  const now = { busy: 0, running: [site], asleepMs: 0 };
  const usage = new Map<string, ContainerUsage>([[id, { cpuMs: 0, memoryBytes: 1_000 }]]);
  const clock = new ManualClock();
  const history = new LoadHistory({
    stateDir: '/',
    running: () => now.running,
    clock: {
      monotonicMs: () => clock.nowMs + now.asleepMs,
      wallMs: () => clock.nowMs + now.asleepMs,
      setTimer: (delayMs, fire) => clock.setTimer(delayMs, fire),
    },
    log: silentLog,
    readHost: () => ({
      ticks: { all: clock.nowMs * 4, busy: now.busy },
      cores: 4,
      memory: { usedBytes: 2 * gib, totalBytes: 8 * gib },
      disk: { usedBytes: gib, totalBytes: 10 * gib },
    }),
    containers: { read: async (one) => usage.get(one) ?? null },
  });
  /** Waits for a sample to finish. Sampling yields after each container, and sets the next timer only at the end. */
  const rest = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) await settled();
  };
  const next = async (): Promise<void> => {
    await rest();
    await clock.advance(30_000);
    await rest();
  };
  return { now, usage, history, next };
}

const known = (series: readonly (number | null)[]): readonly (number | null)[] => {
  const first = series.findIndex((value) => value !== null);
  return first < 0 ? [] : series.slice(first);
};

describe('load history', () => {
  test("records average CPU usage, and continues an instance's series when its container is recreated", async () => {
    const { now, usage, history, next } = createHost();
    history.start();
    now.busy += 60_000;
    usage.set(id, { cpuMs: 15_000, memoryBytes: 2_000 });
    await next();
    expect(known(history.host().cores)).toEqual([2]);
    expect(known(history.host().disk)).toEqual([gib, gib]);
    now.running = [{ ...site, containerId: 'other' }];
    usage.set('other', { cpuMs: 900, memoryBytes: 500 });
    await next();
    usage.set('other', { cpuMs: 3_900, memoryBytes: 600 });
    await next();
    const [instance] = history.service('site');
    expect(known(instance?.cores ?? [])).toEqual([0.5, null, 0.1]);
    expect(known(instance?.memory ?? [])).toEqual([1_000, 2_000, 500, 600]);
    expect(history.startMs()).toBe(90_000 - 3_600_000);
    history.stop();
  });

  test('keeps exactly one hour, and drops a stopped service after that hour', async () => {
    const { now, history, next } = createHost();
    history.start();
    await next();
    now.running = [];
    for (let i = 0; i < 119; i++) await next();
    expect(history.host().memory).toEqual(Array(120).fill(2 * gib));
    expect(history.service('site')).toHaveLength(1);
    // Simulate the machine being suspended for 20 minutes.
    now.asleepMs = 1_200_000;
    await next();
    expect(history.service('site')).toEqual([]);
    const { memory } = history.host();
    expect([memory.length, memory.filter((value) => value === null).length]).toEqual([120, 40]);
    history.stop();
  });
});

describe('kernel statistics', () => {
  test('reads the CPU, memory and disk usage of the local host', () => {
    const { cores, memory, disk, ticks } = readHostUsage(tmpdir());
    for (const { usedBytes, totalBytes } of [memory, disk]) {
      expect(usedBytes).toBeGreaterThan(0);
      expect(usedBytes).toBeLessThanOrEqual(totalBytes);
    }
    expect([cores > 0, ticks.busy > 0, ticks.busy <= ticks.all]).toEqual([true, true, true]);
    expect(ticksIn('cpu  10 1 5 100 20 2 2 7 3 0\ncpu0 1 1\n')).toEqual({ all: 147, busy: 20 });
  });

  test.each([
    ['v1', 'cpuacct', 'memory', { 'cpuacct.usage': '5000000000\n' }, 'total_inactive_file'],
    ['v2', '', '', { 'cpu.stat': 'usage_usec 5000000\nuser_usec 1\n' }, 'inactive_file'],
  ])(
    'reads container usage from cgroup %s in each directory layout that engines use',
    async (version, cpu, memory, files, inactive) => {
      const root = mkdtempSync(join(tmpdir(), 'trellis-cgroups-'));
      const put = (dir: string, all: Readonly<Record<string, string>>): void => {
        mkdirSync(join(root, dir), { recursive: true });
        for (const [name, text] of Object.entries(all)) writeFileSync(join(root, dir, name), text);
      };
      if (version === 'v2') put('', { 'cgroup.controllers': 'cpu memory' });
      const all = version === 'v2' ? 'memory.current' : 'memory.usage_in_bytes';
      const usages = new ContainerUsages(root);
      const places = ['docker/ID', 'a/b.slice/docker-ID.scope', 'a/b.slice/docker-ID.scope'];
      for (const [n, place] of places.entries()) {
        const one = `${n}`.repeat(64);
        const path = place.replace('ID', one);
        put(join(cpu, path), files);
        put(join(memory, path), { [all]: '3000\n', 'memory.stat': `x 1\n${inactive} 1000\n` });
        expect(await usages.read(one)).toEqual({ cpuMs: 5_000, memoryBytes: 2_000, io: {} });
        rmSync(join(root, cpu, path), { recursive: true });
        expect(await usages.read(one)).toBeNull();
      }
      expect(await usages.read('hidden')).toBeNull();
      rmSync(root, { recursive: true });
    },
  );
});

describe('host load and service load', () => {
  const style = makeStyle(false);

  async function runLoadOperation<T>(
    name: string,
    given: object,
    remote?: (host: string) => Promise<unknown>,
  ): Promise<T> {
    const { history, next } = createHost();
    history.start();
    await next();
    history.stop();
    const node = new FakeNode(['h1', 'h2', 'h3']);
    const tools = { load: () => history } as unknown as HostTools;
    const operations = [...loadOperations(tools), ...applyOperations];
    const text =
      'apiVersion: trellis/v1\nroles: { web: {} }\nservices: { site: { role: web, image: x } }\n';
    await runOperation(operations, 'desired/apply', { text, noPlan: true }, { node });
    node.setInstances('h1', [{ instance: 'site-0' }]);
    node.setInstances('h2', [{ instance: 'site-1' }]);
    const options = { node, ...(remote === undefined ? {} : { remote }) };
    return (await runOperation(operations, name, given, options)) as T;
  }

  test('show the local host immediately, as a data series and as bars', async () => {
    const data = await runLoadOperation<HostLoadAnswer>('host/load', {});
    expect(data).toMatchObject({ host: 'h1', stepMs: 30_000, total: { cores: 4 } });
    expect(data.memoryBytes).toHaveLength(120);
    const text = hostLoad(data, { style, params: {} });
    expect(text).toMatch(/memory +·{59}▃ +25 % of 8\.0 GiB/);
  });

  test('explain that a host with an older release has no load history', async () => {
    const remote = async (): Promise<never> => {
      throw new ClusterError('NOT_FOUND', { kind: 'operation', name: 'host load', list: 'help' });
    };
    await expect(runLoadOperation('host/load', { host: 'h2' }, remote)).rejects.toMatchObject({
      message:
        'h2 runs an older release that does not record resource usage; upgrade Trellis on that host',
    });
    const data = await runLoadOperation<ServiceLoadAnswer>(
      'service/load',
      { service: 'site' },
      remote,
    );
    expect(data).toMatchObject({
      instances: [{ instance: 'site-0', host: 'h1' }],
      unheard: [{ host: 'h2', reason: 'runs a release that does not support this request' }],
    });
    expect(serviceLoad(data, { style, params: {} })).toContain('h2 runs a release');
  });

  test('query only the hosts that run the service', async () => {
    const hosts: string[] = [];
    const remote = async (host: string): Promise<object> => {
      hosts.push(host);
      return { service: 'site', instances: [{ instance: 'site-1', host: 'h2' }], unheard: [] };
    };
    const data = await runLoadOperation<ServiceLoadAnswer>(
      'service/load',
      { service: 'site' },
      remote,
    );
    expect(data.instances.map(({ instance }) => instance)).toEqual(['site-0', 'site-1']);
    expect(hosts).toEqual(['2'.repeat(32)]);
  });
});
