/**
 * Tests exclusive containers with a real engine and a real cgroup freezer. The test plays the guard process, so it can
 * open and close the gate at any point around the plugin's calls.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { label } from '../../../plugins/docker/labels.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { TestGate } from './gate.ts';
import {
  type InstanceChanges,
  type PluginHost,
  clusterId,
  instance,
  startPlugin,
  view,
} from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const name = `trellis-${clusterId.slice(0, 8)}-db-0`;
const lease = 'service/default/00000000000000aa';
const config = {
  reconcileWaitMs: 10_000,
  pingIntervalMs: 500,
  callTimeoutMs: 3_000,
  startTimeoutMs: 15_000,
  // Use a long polling interval, so that the plugin must learn of changes from events.
  lookIntervalMs: 60_000,
};

describe('exclusive containers', () => {
  let host: TestHost;
  let plugin: PluginHost;
  let gate: TestGate;
  let leaseDir: string;

  const db = (changes: Partial<InstanceChanges> = {}): DesiredInstance =>
    instance({
      service: 'db',
      restart: 'no',
      exclusive: { lease, gate: gate.name, leaseDir, epoch: null },
      ...changes,
    });
  const reconcile = (...instances: DesiredInstance[]) => plugin.call.reconcile(view(h1, instances));
  const tell = (epoch: number | null, mayStart = true): Promise<void> =>
    plugin.call.setGates(new Map(epoch === null ? [] : [[lease, { epoch, mayStart }]]));
  const stateOf = async (): Promise<string> => {
    const all = await host.docker.listContainers({ all: true });
    return all.find(({ Names }) => Names.includes(`/${name}`))?.State ?? 'absent';
  };
  const idOf = async (): Promise<string> => {
    const all = await host.docker.listContainers({ all: true });
    return all.find(({ Names }) => Names.includes(`/${name}`))?.Id ?? 'absent';
  };
  const whenState = (state: string) =>
    eventually(async () => (await stateOf()) === state, { withinMs: 10_000, everyMs: 20 });
  const whenFact = (state: string) =>
    eventually(async () => (await plugin.fact('db-0')).state === state, { withinMs: 10_000 });
  /** Retries the start, because the plugin leaves a container that it has not seen yet to the next reconciliation. */
  const startNow = () =>
    eventually(
      async () => {
        await plugin.call.startNow(lease);
        return gate.processes().length > 0;
      },
      { withinMs: 10_000, everyMs: 100 },
    );
  /** Opens the gate as the guard process would, and notifies the plugin. */
  const acquire = async (epoch: number): Promise<void> => {
    writeFileSync(join(leaseDir, 'epoch'), `${epoch}\n`);
    await gate.clear();
    gate.open();
    await tell(epoch);
  };

  beforeAll(async () => {
    host = await createTestHost('dx');
    await host.startEngine();
    await importBusybox(host, 'base:1');
    plugin = await startPlugin(host, h1, { config });
  });
  beforeEach(async () => {
    gate = new TestGate(`trellis-x-t${process.pid}-db`);
    leaseDir = join(host.dir, 'lease');
    mkdirSync(leaseDir, { recursive: true });
    await tell(null);
  });
  afterEach(async () => {
    await gate.clear();
    const list = await host.docker.listContainers({ all: true });
    await Promise.all(list.map(({ Id }) => host.docker.getContainer(Id).remove({ force: true })));
    await gate.dispose();
  });
  afterAll(async () => {
    await host?.destroy();
  });

  test('are created but not started while their gate is closed', async () => {
    const first = await reconcile(db());
    expect(first.failures).toEqual([]);
    expect(first.changes).toContain(`created ${name}`);
    expect(await reconcile(db())).toEqual({ changes: [], failures: [] });
    expect(await stateOf()).toBe('created');
    const made = await host.docker.getContainer(name).inspect();
    expect(made.HostConfig).toMatchObject({
      CgroupParent: `/${gate.name}`,
      RestartPolicy: { Name: 'no' },
    });
    expect(made.Config.Labels[label.lease]).toBe(lease);
    expect(await plugin.call.unprepared(lease)).toBeNull();
    await whenFact('created');
    await plugin.call.startNow(lease);
    expect(gate.processes()).toEqual([]);
  });

  test('start as soon as their gate opens, and are left alone after it closes', async () => {
    await reconcile(db());
    await acquire(7);
    const beganMs = performance.now();
    await startNow();
    await whenState('running');
    console.log(`running ${Math.round(performance.now() - beganMs)} ms after the gate opened`);
    expect(await reconcile(db())).toEqual({ changes: [`started ${name}`], failures: [] });
    expect(await reconcile(db())).toEqual({ changes: [], failures: [] });
    const inside = await plugin.call.exec(name, {
      command: ['cat', '/run/trellis/lease/epoch'],
      isTty: false,
    });
    expect(inside).toMatchObject({ stdout: '7\n', exitCode: 0 });
    // While the container is frozen, the plugin stays responsive and sends the container no requests.
    await gate.close();
    await tell(null);
    const changed = db({ env: { NEW: '1' } });
    const frozenMs = performance.now();
    expect(await reconcile(changed)).toMatchObject({ changes: [], failures: [] });
    expect(performance.now() - frozenMs).toBeLessThan(2_000);
    await expect(plugin.call.exec(name, { command: ['true'], isTty: false })).rejects.toMatchObject(
      { code: 'CONFLICT' },
    );
    expect(await stateOf()).toBe('running');
    await gate.clear();
    await whenState('exited');
    await whenFact('exited');
    // Being killed by the guard process does not count as a failure.
    expect((await plugin.fact('db-0')).lastEnd).toBeUndefined();
    expect((await reconcile(changed)).changes).toEqual([
      `recreated ${name} (its configuration changed)`,
    ]);
    expect(await stateOf()).toBe('created');
  });

  test('do not block other containers or start later if their gate closes during the start', async () => {
    await reconcile(db());
    // The gate was reported open too early or has closed again, so the engine's start call blocks.
    await tell(8);
    await startNow();
    await eventually(() => gate.processes().length > 0, { withinMs: 5_000 });
    const other = instance({ service: 'web' });
    const beganMs = performance.now();
    const working = reconcile(db(), other);
    await eventually(
      async () =>
        (await plugin.facts()).instances.find((one) => one.service === 'web')?.state === 'running',
      { withinMs: 8_000, everyMs: 20 },
    );
    console.log(`another ran ${Math.round(performance.now() - beganMs)} ms after it was wanted`);
    expect(await plugin.call.engine()).toMatchObject({ state: 'ok' });
    await tell(null);
    await gate.clear();
    await working;
    expect(['created', 'exited']).toContain(await stateOf());
    // Under the next lease, the container starts normally.
    await acquire(9);
    await eventually(
      async () => {
        await reconcile(db(), other);
        return (await stateOf()) === 'running';
      },
      { withinMs: 10_000, everyMs: 50 },
    );
  });

  test('are not modified by a restarted daemon before it knows the state of their gate', async () => {
    await reconcile(db());
    await acquire(3);
    await reconcile(db());
    await whenState('running');
    const before = await idOf();
    await plugin.kill();
    plugin = await startPlugin(host, h1, { config });
    expect(await reconcile(db({ env: { NEW: '1' } }))).toMatchObject({ failures: [] });
    expect([await idOf(), await stateOf()]).toEqual([before, 'running']);
    await tell(3);
    expect((await reconcile(db())).changes).toEqual([]);
    expect([await idOf(), await stateOf()]).toEqual([before, 'running']);
    // When the spec changes while the lease is held, the container is replaced in place and the gate stays open.
    const { changes, failures } = await reconcile(db({ env: { NEW: '1' } }));
    expect([changes, failures]).toEqual([[`recreated ${name} (its configuration changed)`], []]);
    expect(await stateOf()).toBe('running');
  });

  test('are restarted with delays after they exit, without counting against the host', async () => {
    const broken = db({ command: ['false'] });
    await reconcile(broken);
    await acquire(4);
    await eventually(
      async () => {
        expect((await reconcile(broken)).failures).toEqual([]);
        return (await plugin.fact('db-0')).restarts >= 4;
      },
      { withinMs: 20_000, everyMs: 50, what: 'the container has exited four times' },
    );
    await whenFact('exited');
  });

  test('never start outside a gate, even if the guard and the engine disagree on its name', async () => {
    const lost = db({
      exclusive: { lease, gate: 'trellis-x-00000000-nowhere', leaseDir, epoch: null },
    });
    await tell(4);
    const { failures } = await reconcile(lost);
    expect(failures).toMatchObject([{ item: 'db-0', code: 'GATE_FAULT' }]);
    expect((await reconcile(lost)).failures).toMatchObject([{ code: 'START_FAILED' }]);
    expect(await stateOf()).toBe('created');
  });

  const inSubnet = (range: string): DesiredInstance =>
    db({ settings: { networks: { 'shop.n': ['db'] }, subnets: { 'shop.n': range } } });

  test("are not created on a host that already uses their network's subnet", async () => {
    await host.run('ip', 'route', 'add', 'blackhole', '172.30.9.0/24');
    const { failures } = await reconcile(inSubnet('172.30.9.0/24'));
    expect(failures).toMatchObject([{ message: expect.stringContaining('has a route for') }]);
    expect(await stateOf()).toBe('absent');
  });

  test('count as a failed start if their deleted network cannot be recreated', async () => {
    const wanted = inSubnet('172.30.10.0/24');
    await reconcile(wanted);
    const networks = await host.docker.listNetworks();
    const network = host.docker.getNetwork(networks.find(({ Name }) => /shop/.test(Name))!.Name);
    await network.disconnect({ Container: name });
    await network.remove();
    await host.run('ip', 'route', 'add', 'blackhole', '172.30.10.0/24');
    await acquire(5);
    await reconcile(wanted);
    expect((await reconcile(wanted)).failures).toContainEqual(
      expect.objectContaining({
        code: 'START_FAILED',
        details: expect.objectContaining({ isNoneUp: true }),
      }),
    );
  });

  test('are recreated without a failure if the engine refuses to start them', async () => {
    const wanted = inSubnet('172.30.11.0/24');
    await reconcile(wanted);
    await acquire(6);
    await reconcile(wanted);
    const { Id: before } = await host.docker.getContainer(name).inspect();
    await plugin.call.stopAll(lease);
    await host.docker.pruneNetworks();
    await eventually(
      async () => {
        expect((await reconcile(wanted)).failures).toEqual([]);
        return (await stateOf()) === 'running';
      },
      { withinMs: 20_000, everyMs: 200 },
    );
    expect((await host.docker.getContainer(name).inspect()).Id).not.toBe(before);
  });

  test('get their full grace period in a planned stop, and are not restarted meanwhile', async () => {
    const slow = db({
      command: [
        'sh',
        '-c',
        'trap "sleep 0.3; echo bye; exit 0" TERM; while :; do sleep 0.05; done',
      ],
      stopGraceMs: 10_000,
    });
    await reconcile(slow);
    await acquire(6);
    await startNow();
    await whenState('running');
    await tell(6, false);
    await plugin.call.stopAll(lease);
    expect(gate.processes()).toEqual([]);
    expect((await reconcile(slow)).changes).toEqual([`started ${name}`, `stopped ${name}`]);
    expect((await reconcile(slow)).changes).toEqual([]);
    const output = await plugin.call.logs(name, {});
    expect(output.map(({ text }) => text).join('')).toContain('bye');
    await whenFact('exited');
    expect((await plugin.fact('db-0')).lastEnd).toBeUndefined();
    // The handover is aborted, so the container starts again on this host.
    await tell(6, true);
    await reconcile(slow);
    await whenState('running');
  });

  describe('with a dependency', () => {
    const slowly = 'trap "sleep 0.5; exit 0" TERM; sleep 600 & wait';
    const server = (changes: Partial<InstanceChanges> = {}) =>
      db({
        command: [
          'sh',
          '-c',
          'trap "rm /ready; exit 0" TERM; sleep 1; touch /ready; while :; do sleep 0.05; done',
        ],
        health: {
          kind: 'exec',
          command: ['ls', '/ready'],
          intervalMs: 200,
          timeoutMs: 1_000,
          retries: 100,
          startPeriodMs: 0,
        },
        ...changes,
      });
    const client = (changes: Partial<InstanceChanges> = {}) =>
      db({
        service: 'app',
        command: ['sh', '-c', slowly],
        stopGraceMs: 10_000,
        waitFor: { db: 'healthy' },
        whenEnded: 'on-error:3',
        ...changes,
      });
    const inspect = async (service: string) =>
      (await host.docker.getContainer(name.replace('db', service)).inspect()).State;
    /** Returns how long after the server the client reached this point. */
    const lagMs = async (field: 'StartedAt' | 'FinishedAt'): Promise<number> =>
      Date.parse((await inspect('app'))[field]) - Date.parse((await inspect('db'))[field]);
    const takeOver = async (epoch: number, all = [client(), server()]): Promise<void> => {
      await acquire(epoch);
      await startNow();
      const isRunning = async (): Promise<boolean> => {
        await reconcile(...all);
        // The client starts its first child process once it handles SIGTERM.
        const commands = gate
          .processes()
          .map((pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8'));
        return commands.includes('sleep\u0000600\u0000') && (await inspect('app')).Running;
      };
      await eventually(isRunning, { withinMs: 20_000, everyMs: 100 });
    };

    test('stop before it in a move, and wait for it afterward if their restarts are limited', async () => {
      await reconcile(client(), server());
      for (const epoch of [7, 8]) {
        await takeOver(epoch);
        expect(await lagMs('StartedAt')).toBeGreaterThan(1_000);
        await tell(epoch, false);
        await plugin.call.stopAll(lease);
        expect(await lagMs('FinishedAt')).toBeLessThan(0);
        await whenFact('exited');
      }
    });

    test('wait for it through a job that has already run', async () => {
      const job = db({
        service: 'job',
        command: ['true'],
        whenEnded: 'never',
        work: 'w',
        waitFor: { db: 'healthy' },
      });
      const all = [client({ waitFor: { job: 'done' } }), job, server()];
      await reconcile(...all);
      for (const epoch of [1, 2]) {
        await takeOver(epoch, all);
        expect(await lagMs('StartedAt')).toBeGreaterThan(1_000);
        await tell(epoch, false);
        await plugin.call.stopAll(lease);
        await whenFact('exited');
      }
    });

    test('stop before it when both are stopped', async () => {
      await reconcile(client(), server());
      await takeOver(9);
      const isStopped = async (): Promise<boolean> => {
        await reconcile(server({ isEnabled: false }), client({ isEnabled: false }));
        return gate.processes().length === 0 && (await stateOf()) === 'exited';
      };
      await eventually(isStopped, { withinMs: 20_000, everyMs: 100 });
      expect(await lagMs('FinishedAt')).toBeLessThan(0);
    });
  });

  test('are rolled back when a new revision fails to start', async () => {
    const replacement = {
      mayBegin: true,
      isNewFirst: false,
      healthTimeoutMs: 60_000,
      watchMs: 2_000,
      drainMs: 1_000,
    };
    const good = { ...db(), revision: '1' };
    const command = ['sh', '-c', 'echo no database; exit 3'];
    const bad = { ...db({ command }), revision: '2', replacement };
    await acquire(1);
    await plugin.call.keep(view(h1, [good]));
    await whenState('running');
    await plugin.call.keep(view(h1, [bad]));
    await eventually(async () => (await plugin.fact('db-0')).refused, { withinMs: 40_000 });
    expect((await plugin.fact('db-0')).refused).toEqual({
      revision: '2',
      reason: 'exit code 3: no database',
    });
    const waits = { ...replacement, mayBegin: false };
    await plugin.call.keep(view(h1, [{ ...good, replacement: waits, isFormer: true }]));
    await eventually(
      async () => {
        const { state, revision } = await plugin.fact('db-0');
        return state === 'running' && revision === '1';
      },
      { withinMs: 30_000 },
    );
    await plugin.call.keep(view(h1, []));
  });
});
