/**
 * Tests replacing a running container under traffic that passes through the host's forwarding rules. Clients must not
 * notice, and a container that is not ready must never receive traffic.
 */
import type { ChildProcess } from 'node:child_process';
import { cp, mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, Replacement } from '../../../plugins/api.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { type PluginHost, clusterId, instance, startPlugin, view } from './plugin-host.ts';
import { firstNumber } from './minimal-daemon.ts';

const h1 = '11112222333344445555666677778888';
const web = `trellis-${clusterId.slice(0, 8)}-web-0`;
/** A generous timeout for busy machines. Successful waits return immediately. */
const withinMs = 150_000;
const fast = { pingIntervalMs: 500, lookIntervalMs: 1_000, reconcileWaitMs: 1_000 };
const newFirst: Replacement = {
  mayBegin: true,
  isNewFirst: true,
  healthTimeoutMs: 20_000,
  watchMs: 1_000,
  drainMs: 8_000,
};

const program = (name: string): string => join(import.meta.dirname, '../../testbed', name);

interface Answers {
  readonly fresh: Readonly<Record<string, number>>;
  readonly kept: Readonly<Record<string, number>>;
  readonly slow: Readonly<Record<string, number>>;
}

describe('container replacement', { timeout: 600_000 }, () => {
  let host: TestHost;
  let plugin: PluginHost;
  let client: ChildProcess | null = null;

  /** Builds a web server instance that responds with `revision` as its version. */
  const site = (revision: string, changes: Partial<DesiredInstance> = {}): DesiredInstance => {
    const { env, replacement = newFirst, ...others } = changes;
    return {
      ...instance({
        service: 'web',
        command: ['/node/node', '/web/web-server.mjs'],
        ports: [{ name: 'http', container: 80, protocol: 'tcp', expose: 'members' }],
        mounts: [
          { source: '/usr/lib', target: '/lib', isReadOnly: true },
          { source: '/usr/lib64', target: '/lib64', isReadOnly: true },
          { source: dirname(process.execPath), target: '/node', isReadOnly: true },
          { source: join(host.dir, 'web'), target: '/web', isReadOnly: true },
        ],
        env: { VERSION: revision, ...env },
        stopGraceMs: 6_000,
        ...others,
      }),
      revision,
      replacement,
    };
  };
  const keep = (one: DesiredInstance): Promise<void> => plugin.call.keep(view(h1, [one]));
  const names = async (): Promise<string[]> => {
    const list = await host.docker.listContainers({ all: true });
    return list.map(({ Names }) => (Names[0] ?? '').slice(1)).toSorted();
  };
  const serves = async (revision: string, name = 'web-0'): Promise<void> => {
    await eventually(
      async () => {
        const fact = await plugin.fact(name);
        return fact.state === 'running' && fact.isDue !== true && fact.revision === revision;
      },
      { withinMs, what: `${name} serves as ${revision}` },
    );
  };
  const ask = async (): Promise<void> => {
    const url = `http://169.254.71.12:${firstNumber}`;
    const once = `fetch('${url}').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))`;
    await eventually(async () => await host.run(process.execPath, '-e', once).then(() => true), {
      withinMs,
    });
    client = host.spawn(process.execPath, [program('web-client.mjs'), url], { ipc: true });
    await new Promise((resolve) => client?.once('message', resolve));
  };
  const answers = async (): Promise<Answers> => {
    const reported = new Promise<Answers>((resolve) => client?.once('message', resolve as never));
    client?.send('end');
    const all = await reported;
    client = null;
    return all;
  };
  const failedOf = (all: Answers): string[] =>
    Object.values(all).flatMap((kind) => Object.keys(kind).filter((one) => one.startsWith('fail')));

  beforeAll(async () => {
    host = await createTestHost('replace');
    await mkdir(join(host.dir, 'web'));
    for (const file of ['web-server.mjs', 'web-client.mjs'])
      await cp(program(file), join(host.dir, 'web', file));
    await host.startEngine();
    await importBusybox(host, 'base:1');
    plugin = await startPlugin(host, h1, { config: fast });
  });
  afterEach(async () => {
    client?.disconnect();
    client = null;
  });
  afterAll(async () => {
    await host?.destroy();
  });

  test('requests monitoring of a new container that is started later than it was created', async () => {
    const restart = async (config: object): Promise<void> => {
      await plugin.kill();
      plugin = await startPlugin(host, h1, { config });
    };
    // Avoid `keep` and short reconciliation timeouts, because both trigger another reconciliation anyway.
    await restart({ ...fast, reconcileWaitMs: 50_000 });
    onTestFinished(() => restart(fast));
    const replacement = { ...newFirst, isNewFirst: false };
    const later = site('later', { replacement });
    const reconcile = (one: DesiredInstance, isOver: (fact: InstanceFact) => boolean) =>
      eventually(
        async () => {
          const { changes, pending } = await plugin.call.reconcile(view(h1, [one]));
          return (
            changes.length === 0 && pending === undefined && isOver(await plugin.fact('web-0'))
          );
        },
        { withinMs },
      );
    await reconcile(site('first', { replacement }), ({ state }) => state === 'running');
    await reconcile({ ...later, isEnabled: false }, ({ spec }) => spec === later.spec);
    const { requested } = await plugin.call.counts();
    await plugin.call.reconcile(view(h1, [later]));
    await eventually(async () => (await plugin.call.counts()).requested > requested, {
      withinMs: 30_000,
      what: 'another reconciliation is requested',
    });
    await reconcile(later, ({ state, health }) => state === 'running' && health === 'none');
  });

  test('loses no request in a start-first update, on new, keep-alive or slow connections', async () => {
    await keep(site('1'));
    await serves('1');
    const before = await plugin.fact('web-0');
    await ask();
    await keep(site('2'));
    await serves('2');
    const after = await plugin.fact('web-0');
    expect(after.address).not.toBe(before.address);
    expect((await host.docker.getContainer(web).inspect()).Id).toBe(after.containerId);
    await eventually(async () => (await names()).length === 1, { withinMs });
    expect(await names()).toEqual([web]);
    const seen = await answers();
    expect(failedOf(seen)).toEqual([]);
    for (const kind of Object.values(seen)) expect(kind).toMatchObject({ 1: expect.any(Number) });
    expect(seen.fresh).toMatchObject({ 2: expect.any(Number) });
    expect(seen.kept).toMatchObject({ 2: expect.any(Number) });
  });

  test('waits for the rollout step before replacing a running container, without reporting pending work, but creates a missing one immediately', async () => {
    const waits = { ...newFirst, mayBegin: false };
    await keep(site('1'));
    await serves('1');
    // Wait until the previous test's container has been replaced, because that is reported only once it completes.
    await eventually(async () => (await names()).length === 1, { withinMs });
    const { containerId } = await plugin.fact('web-0');
    await keep(site('2', { replacement: waits }));
    const outcome = await plugin.call.reconcile(view(h1, [site('2', { replacement: waits })]));
    expect(outcome).toEqual({ changes: [], failures: [] });
    await eventually(async () => (await plugin.fact('web-0')).isDue, { withinMs });
    expect(await plugin.fact('web-0')).toMatchObject({
      containerId,
      state: 'running',
      revision: '1',
      reason: 'is waiting for its rollout step',
    });
    await host.docker.getContainer(containerId).remove({ force: true });
    await keep(site('2', { replacement: waits }));
    await serves('2');
  });

  test.each([
    ['its process exits', 'ends', { EXIT: '1' }, 'exit code 1: cannot find config'],
    ['it starts returning errors', 'bad', { BAD_AFTER_MS: '700' }, 'HTTP 500 for /'],
    ['it never becomes ready', 'mute', { START_MS: '600000' }, /^connection refused at /],
  ])(
    'sends no traffic to a failing new container and does not retry it: %s',
    async (_, revision, env, reason) => {
      const health = {
        kind: 'http',
        path: '/',
        intervalMs: 1_000,
        timeoutMs: 1_000,
        retries: 3,
        startPeriodMs: 0,
      } as const;
      await keep(site('1', { health }));
      await serves('1');
      // The previous test's container may still be draining.
      await eventually(async () => (await names()).length === 1, { withinMs });
      const { containerId } = await plugin.fact('web-0');
      await ask();
      const healthTimeoutMs = revision === 'mute' ? 3_000 : 30_000;
      const replacement = { ...newFirst, watchMs: 3_000, healthTimeoutMs };
      const bad = site(revision, { health, env, replacement });
      await keep(bad);
      const { refused } = await eventually(
        async () => {
          const fact = await plugin.fact('web-0');
          return fact.refused?.revision === revision && fact;
        },
        { withinMs, what: 'the new container is rejected' },
      );
      expect(refused).toEqual({
        revision,
        reason: typeof reason === 'string' ? reason : expect.stringMatching(reason),
      });
      await keep(bad);
      expect(await plugin.call.reconcile(view(h1, [bad]))).toEqual({ changes: [], failures: [] });
      expect(await names()).toEqual([web]);
      const fact = await plugin.fact('web-0');
      expect(fact).toMatchObject({ containerId, state: 'running', health: 'healthy', isDue: true });
      expect(failedOf(await answers())).toEqual([]);
      await keep(site('1', { health }));
      expect((await plugin.fact('web-0')).containerId).toBe(containerId);
    },
  );

  test('keeps the old container when a new spec of the same revision fails, until the spec is corrected', async () => {
    await keep(site('same'));
    await serves('same');
    const { containerId } = await plugin.fact('web-0');
    const bad = site('same', { command: ['/bin/false'] });
    await keep(bad);
    await eventually(
      async () => (await plugin.fact('web-0')).reason?.includes('did not become ready') === true,
      { withinMs, what: 'the failed replacement is reported' },
    );
    expect(await plugin.fact('web-0')).toMatchObject({ containerId, state: 'running' });
    await keep(site('same', { env: { CORRECTED: 'yes' } }));
    await serves('same');
    expect((await plugin.fact('web-0')).refused).toBe(undefined);
    expect((await plugin.fact('web-0')).containerId).not.toBe(containerId);
  });

  test('moves traffic to other instances before stopping a container in a stop-first update', async () => {
    const oldFirst = { ...newFirst, isNewFirst: false };
    const waits = { ...oldFirst, mayBegin: false };
    const other = { slot: '1', instance: 'web-1', containerName: web.replace(/0$/, '1') };
    const both = (first: DesiredInstance, second: DesiredInstance): Promise<void> =>
      plugin.call.keep(view(h1, [first, { ...second, ...other }]));
    await both(site('1'), site('1'));
    await serves('1');
    await serves('1', 'web-1');
    await ask();
    // Watch concurrently, because on a busy machine the old container finishes draining before the plugins become idle.
    await Promise.all([
      both(site('2', { replacement: oldFirst }), site('2', { replacement: waits })),
      eventually(async () => (await plugin.fact('web-0')).isLeaving, { withinMs }),
    ]);
    await serves('2');
    expect(await plugin.fact('web-1')).toMatchObject({ revision: '1', isDue: true });
    await both(site('2', { replacement: waits }), site('2', { replacement: oldFirst }));
    await serves('2', 'web-1');
    const seen = await answers();
    expect(failedOf(seen)).toEqual([]);
    expect(seen.fresh).toMatchObject({ 1: expect.any(Number), 2: expect.any(Number) });
    // In a stop-first update, the new container must become ready too.
    await both(site('ends', { replacement: oldFirst, env: { EXIT: '7' } }), site('2'));
    const { refused } = await eventually(
      async () => {
        const fact = await plugin.fact('web-0');
        return fact.refused !== undefined && fact;
      },
      { withinMs, what: 'the new container is rejected' },
    );
    expect(refused).toEqual({ revision: 'ends', reason: 'exit code 7: cannot find config' });
    await both(site('2', { replacement: oldFirst }), site('2'));
    await serves('2');
  });

  test.each(['was removed', 'has exited'])(
    'puts an unproven version on trial even without a rollout step, if the previous container %s',
    async (previousState) => {
      const waits = { ...newFirst, isNewFirst: false, mayBegin: false };
      const once = { whenEnded: 'never', restart: 'no' } as const;
      const job = { ...once, command: ['/bin/true'], ports: [] };
      await plugin.call.keep(view(h1, previousState === 'was removed' ? [] : [site('job', job)]));
      await eventually(
        async () =>
          previousState === 'was removed'
            ? (await names()).length === 0
            : (await plugin.fact('web-0')).isDone,
        { withinMs },
      );
      const replacement = { ...waits, isUnproven: true } as const;
      await keep(site(previousState, { ...once, replacement, env: { EXIT: '7' } }));
      const refused = await eventually(async () => (await plugin.fact('web-0')).refused, {
        withinMs: 60_000,
        what: 'the new container is rejected',
      });
      expect(refused).toEqual({
        revision: previousState,
        reason: 'exit code 7: cannot find config',
      });
    },
  );

  test('replaces a crash-looping container while it waits for its next restart', async () => {
    await plugin.call.keep(view(h1, []));
    await eventually(async () => (await names()).length === 0, { withinMs });
    await keep(site('looping', { command: ['/bin/false'] }));
    // The engine doubles its restart delay after each exit, so by now the delay is longer than a replacement takes.
    await eventually(async () => (await host.docker.getContainer(web).inspect()).RestartCount > 7, {
      withinMs,
    });
    const failures: unknown[] = [];
    const corrected = site('corrected');
    await keep(corrected);
    await eventually(
      async () => {
        const { state, reason, revision } = await plugin.fact('web-0');
        if (reason?.startsWith('ENGINE_REFUSED') === true) failures.push(reason);
        return (
          failures.length > 0 ||
          (state === 'running' && revision === 'corrected' && (await names()).join() === web)
        );
      },
      { withinMs },
    );
    expect(failures).toEqual([]);
  });

  test("removes the old container's closed connections from conntrack before stopping it", async () => {
    // The shell ignores the stop signal, which leaves time for the check.
    const command = ['/bin/sh', '-c', 'trap "" TERM; /node/node /web/web-server.mjs; true'];
    await keep(site('deaf', { command, stopGraceMs: 15_000 }));
    await serves('deaf');
    const { address, containerId } = await plugin.fact('web-0');
    const closed = (): Promise<string> =>
      host.run('conntrack', '-L', '-p', 'tcp', '--reply-src', `${address}`, '--state', 'TIME_WAIT');
    await ask();
    await eventually(async () => (await closed()).includes('TIME_WAIT'), { withinMs });
    expect(failedOf(await answers())).toEqual([]);
    const isRunningOnceForgotten = async (): Promise<boolean> => {
      await eventually(async () => !(await closed()).includes('TIME_WAIT'), { withinMs });
      return (await host.docker.getContainer(containerId).inspect()).State.Running;
    };
    // Check concurrently, because on a busy machine `keep` returns only after the old container has stopped.
    const [isRunning] = await Promise.all([isRunningOnceForgotten(), keep(site('1'))]);
    expect(isRunning).toBe(true);
    await eventually(async () => (await names()).length === 1, { withinMs });
  });

  test('does not reject a version because its service was stopped during the trial', async () => {
    await keep(site('1'));
    await serves('1');
    const replacement = { ...newFirst, isNewFirst: false, watchMs: 600_000 };
    const tried = site('stopped', { replacement });
    await keep(tried);
    await serves('stopped');
    await eventually(async () => (await plugin.fact('web-0')).health === 'none', { withinMs });
    await keep({ ...tried, isEnabled: false });
    await eventually(async () => (await plugin.fact('web-0')).state === 'exited', { withinMs });
    await keep(tried);
    await serves('stopped');
    await eventually(async () => (await plugin.fact('web-0')).health === 'none', { withinMs });
    expect((await plugin.fact('web-0')).refused).toBe(undefined);
  });

  test('skips the rest of the monitoring period once the old container stops serving', async () => {
    await keep(site('1'));
    await serves('1');
    const { containerId } = await plugin.fact('web-0');
    await keep(site('2', { replacement: { ...newFirst, watchMs: 600_000 } }));
    await eventually(
      async () => (await host.docker.getContainer(`${web}.next`).inspect()).State.Running,
      { withinMs },
    );
    await host.docker.getContainer(containerId).stop({ t: 1 });
    await serves('2');
  });

  test('resumes a replacement after a daemon restart at any step', async () => {
    const inspect = (name: string) => host.docker.getContainer(name).inspect();
    const restart = async (): Promise<void> => {
      await plugin.kill();
      plugin = await startPlugin(host, h1, { config: fast });
    };
    await keep(site('1'));
    await serves('1');
    await ask();
    // Restart the daemon while the new container is on trial.
    void keep(site('2', { replacement: { ...newFirst, watchMs: 600_000 } })).catch(() => undefined);
    const next = await eventually(
      async () => {
        const found = await inspect(`${web}.next`);
        return found.State.Running && found;
      },
      { withinMs },
    );
    await restart();
    await keep(site('2'));
    await serves('2');
    expect((await plugin.fact('web-0')).containerId).toBe(next.Id);
    // Restart the daemon while the old container is draining, between the two renames.
    await restart();
    void keep(site('3', { replacement: { ...newFirst, watchMs: 600_000 } })).catch(() => undefined);
    const third = await eventually(
      async () => {
        const found = await inspect(`${web}.next`);
        return found.State.Running && found;
      },
      { withinMs },
    );
    await plugin.kill();
    await host.docker.getContainer(next.Id).rename({ name: `${web}.old.${next.Id.slice(0, 8)}` });
    plugin = await startPlugin(host, h1, { config: fast });
    await keep(site('3'));
    await serves('3');
    expect((await plugin.fact('web-0')).containerId).toBe(third.Id);
    await eventually(async () => (await names()).length === 1, { withinMs });
    expect(failedOf(await answers())).toEqual([]);
  });

  test('loses no request from containers that connect through a network alias', async () => {
    const settings = { networks: { shop: ['web'] } };
    const neighbor: DesiredInstance = {
      ...site('client', { settings: { networks: { shop: ['client'] } } }),
      ...instance({
        service: 'client',
        command: ['/node/node', '/web/web-client.mjs', 'http://web'],
        mounts: site('1').mounts ?? [],
        settings: { networks: { shop: ['client'] } },
        stopGraceMs: 10_000,
      }),
    };
    await plugin.call.keep(view(h1, [site('1', { settings })]));
    await serves('1');
    await plugin.call.keep(view(h1, [site('1', { settings }), neighbor]));
    await eventually(async () => (await plugin.fact('client-0')).state === 'running', {
      withinMs,
    });
    const slow = { START_MS: '1500' };
    await plugin.call.keep(view(h1, [site('2', { settings, env: slow }), neighbor]));
    await serves('2');
    await eventually(async () => (await names()).length === 2, { withinMs });
    const { containerId } = await plugin.fact('client-0');
    await host.docker.getContainer(containerId).stop({ t: 10 });
    const [output] = await plugin.call.logs(containerId, { tail: 1 });
    const seen = JSON.parse(output?.text ?? '') as Answers;
    expect(failedOf(seen)).toEqual([]);
    expect(seen.fresh).toMatchObject({ 1: expect.any(Number), 2: expect.any(Number) });
  });
});
