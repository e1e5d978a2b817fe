/**
 * Tests the Docker plugin against real engines, each in its own namespaces. Tests in a group share a host, but assume
 * only that its engine is running and has the images.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { type PluginHost, clusterId, instance, startPlugin, view } from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const prefix = `trellis-${clusterId.slice(0, 8)}`;
const fast = {
  reconcileWaitMs: 25_000,
  pingIntervalMs: 500,
  imageGraceMs: 1,
  lookIntervalMs: 1_000,
};

async function namesOn(host: TestHost): Promise<string[]> {
  const list = await host.docker.listContainers({ all: true });
  return list.map(({ Names }) => (Names[0] ?? '').slice(1)).toSorted();
}

describe('containers', { timeout: 60_000 }, () => {
  let host: TestHost;
  let plugin: PluginHost;
  const inspect = async (name: string) =>
    await host.docker.getContainer(`${prefix}-${name}`).inspect();
  const reconcile = async (
    ...args: Parameters<typeof view> extends [string, ...infer Rest] ? Rest : never
  ) => await plugin.call.reconcile(view(h1, ...args));

  beforeAll(async () => {
    host = await createTestHost('dc');
    await host.startEngine({ 'log-opts': { compress: 'true', 'max-size': '1m', 'max-file': '2' } });
    await importBusybox(host, 'base:1');
    plugin = await startPlugin(host, h1, { config: fast });
  });
  afterEach(async () => {
    const names = await namesOn(host);
    await Promise.all(
      names.map(async (name) => await host.docker.getContainer(name).remove({ force: true })),
    );
  });
  afterAll(async () => {
    await host?.destroy();
  });

  test('creates the desired containers and changes nothing on a second reconciliation', async () => {
    const wanted = [instance({ service: 'web' }), instance({ service: 'web', slot: '1' })];
    const first = await reconcile(wanted);
    expect(first.failures).toEqual([]);
    expect(first.changes).toHaveLength(3);
    expect(await namesOn(host)).toEqual([`${prefix}-web-0`, `${prefix}-web-1`]);
    expect(await reconcile(wanted)).toEqual({ changes: [], failures: [] });
    const fact = await eventually(
      async () => {
        const facts = await plugin.facts();
        return (
          facts.instances.every(({ state }) => state === 'running') &&
          facts.instances.length === 2 &&
          facts
        );
      },
      { withinMs: 5_000 },
    );
    expect(fact.engine).toMatchObject({ state: 'ok' });
    const [seen] = fact.instances;
    expect(seen).toMatchObject({
      service: 'web',
      slot: '0',
      instance: 'web-0',
      image: 'base:1',
      health: 'none',
      restarts: 0,
    });
    expect(seen?.address).toBe(
      (await inspect('web-0')).NetworkSettings.Networks[`${prefix}-1111`]?.IPAddress,
    );
  });

  test('adopts running containers unchanged after a daemon crash', async () => {
    const wanted = [instance({ service: 'web' }), instance({ service: 'web', slot: '1' })];
    await reconcile(wanted);
    const before = await Promise.all(['web-0', 'web-1'].map(inspect));
    await plugin.kill();
    plugin = await startPlugin(host, h1, { config: fast });
    expect(await reconcile(wanted)).toEqual({ changes: [], failures: [] });
    const after = await Promise.all(['web-0', 'web-1'].map(inspect));
    expect(after.map(({ Id, State }) => [Id, State.StartedAt])).toEqual(
      before.map(({ Id, State }) => [Id, State.StartedAt]),
    );
  });

  test('restores killed, stopped, paused and removed containers with the same address', async () => {
    const wanted = [instance({ service: 'web' })];
    await reconcile(wanted);
    const before = await inspect('web-0');
    const container = host.docker.getContainer(before.Id);
    for (const harm of [
      () => container.kill(),
      () => container.stop({ t: 0 }),
      () => container.pause(),
      () => container.remove({ force: true }),
    ]) {
      const { requested } = await plugin.call.counts();
      await harm();
      await eventually(async () => (await plugin.call.counts()).requested > requested, {
        withinMs: 5_000,
        what: 'the plugin asks for a reconcile',
      });
      const { changes, failures } = await reconcile(wanted);
      expect(failures).toEqual([]);
      expect(changes).toHaveLength(1);
      expect((await inspect('web-0')).State).toMatchObject({ Running: true, Paused: false });
    }
    const address = (info: typeof before): string | undefined =>
      info.NetworkSettings.Networks[`${prefix}-1111`]?.IPAddress;
    expect(address(await inspect('web-0'))).toBe(address(before));
    expect(address(before)).toMatch(/^\d/);
  });

  test('recreates a container only when its spec changes, and removes containers that are no longer needed', async () => {
    const other = instance({ service: 'other' });
    await reconcile([instance({ service: 'web' }), other]);
    const before = await Promise.all(['web-0', 'other-0'].map(inspect));
    const { changes } = await reconcile([
      instance({ service: 'web', env: { MODE: 'new' } }),
      other,
    ]);
    expect(changes).toEqual([`recreated ${prefix}-web-0 (its configuration changed)`]);
    const after = await Promise.all(['web-0', 'other-0'].map(inspect));
    expect(after[0]?.Id).not.toBe(before[0]?.Id);
    expect(after[0]?.Config.Env).toContain('MODE=new');
    expect(after[0]?.NetworkSettings.Networks).toMatchObject({
      [`${prefix}-1111`]: {
        IPAddress: before[0]?.NetworkSettings.Networks[`${prefix}-1111`]?.IPAddress,
      },
    });
    expect(after[1]?.Id).toBe(before[1]?.Id);
    expect((await reconcile([], { keep: ['other-0'] })).changes).toEqual([
      `removed ${prefix}-web-0 (not desired)`,
    ]);
    expect(await namesOn(host)).toEqual([`${prefix}-other-0`]);
    await reconcile([]);
    expect(await namesOn(host)).toEqual([]);
  });

  test('keeps unmanaged containers, even under a Trellis name, and copies of managed ones', async () => {
    const run = async (name: string, labels: Record<string, string> = {}): Promise<void> => {
      const container = await host.docker.createContainer({
        name,
        Image: 'base:1',
        Labels: labels,
        StopTimeout: 1,
      });
      await container.start();
    };
    const ours = { 'trellis.cluster': clusterId, 'trellis.host': h1 };
    await run(`${prefix}-web-0`);
    await run(`${prefix}-web-00`);
    await run('of-another-host', { ...ours, 'trellis.host': 'ffff', 'trellis.instance': 'web-0' });
    await run('of-another-instance', { ...ours, 'trellis.instance': 'not-ours-0' });
    await run('of-no-instance', ours);
    // Imitate `docker run` of an image that `docker commit` created from a managed container.
    await run('copy', { ...ours, 'trellis.instance': 'db-0' });
    const wanted = [instance({ service: 'web' }), instance({ service: 'db' })];
    const { failures } = await reconcile(wanted);
    expect(failures).toMatchObject([
      { item: 'web-0', code: 'CONTAINER_FOREIGN', isTransient: false },
    ]);
    const names = [
      'copy',
      'of-another-host',
      'of-another-instance',
      'of-no-instance',
      `${prefix}-db-0`,
      `${prefix}-web-0`,
      `${prefix}-web-00`,
    ];
    expect(await namesOn(host)).toEqual(names);
    await eventually(async () => (await plugin.fact('web-0')).state === 'failed', {
      withinMs: 10_000,
    });
    expect((await plugin.fact('web-0')).reason).toContain('CONTAINER_FOREIGN');
    await reconcile([]);
    expect(await namesOn(host)).toEqual(names.filter((name) => !name.endsWith('db-0')));
    for (const name of names) {
      if (!name.endsWith('db-0')) await host.docker.getContainer(name).remove({ force: true });
    }
    expect((await reconcile(wanted)).failures).toEqual([]);
  });

  test('uses a renamed container while it runs, and keeps it after its replacement is created', async () => {
    const web = instance({ service: 'web' });
    await reconcile([web]);
    const { Id } = await inspect('web-0');
    await host.docker.getContainer(Id).rename({ name: 'web-before' });
    expect(await reconcile([web])).toEqual({ changes: [], failures: [] });
    const changed = instance({ service: 'web', env: { MODE: 'new' } });
    expect((await reconcile([changed])).failures).toMatchObject([
      { item: 'web-0', code: 'CONFLICT', details: { todo: expect.stringContaining('stop it') } },
    ]);
    await host.docker.getContainer(Id).stop({ t: 0 });
    expect(await reconcile([changed])).toMatchObject({
      changes: [`created ${prefix}-web-0`],
      failures: [],
    });
    expect(await namesOn(host)).toEqual([`${prefix}-web-0`, 'web-before']);
    await reconcile([]);
    expect(await namesOn(host)).toEqual(['web-before']);
  });

  test('recreates a pruned network before it is needed', async () => {
    // Like a standby container, this one is created but never started.
    const ready = instance({ service: 'ready', isEnabled: false });
    await reconcile([ready]);
    const { requested } = await plugin.call.counts();
    await host.docker.pruneNetworks();
    await eventually(async () => (await plugin.call.counts()).requested > requested, {
      withinMs: 15_000,
    });
    expect((await reconcile([ready])).changes).toEqual([`network ${prefix}-1111 created`]);
    const { failures } = await reconcile([{ ...ready, isEnabled: true }]);
    expect(failures).toEqual([]);
  });

  test("publishes ports on the right addresses, and reports a port conflict with the port's owner", async () => {
    const port = { name: 'http', container: 80, protocol: 'tcp', expose: 'members' } as const;
    const serve = ['sh', '-c', 'echo hello > /tmp/index.html; exec httpd -f -p 80 -h /tmp'];
    const web = instance({ service: 'web', command: serve, ports: [{ ...port, host: 8080 }] });
    const open = instance({
      service: 'open',
      command: serve,
      ports: [{ ...port, host: 8081, expose: 'public' }],
    });
    expect((await reconcile([web, open])).failures).toEqual([]);
    const get = async (url: string): Promise<string> =>
      await host.run(
        process.execPath,
        '-e',
        `fetch('${url}').then(async (r) => process.stdout.write(await r.text()))`,
      );
    await eventually(async () => (await get('http://10.99.0.1:8080/')) === 'hello\n', {
      withinMs: 5_000,
    });
    await expect(get('http://127.0.0.1:8080/')).rejects.toThrow('ECONNREFUSED');
    await eventually(async () => (await get('http://127.0.0.1:8081/')) === 'hello\n', {
      withinMs: 5_000,
    });

    const third = instance({ service: 'third', ports: [{ ...port, host: 8080 }] });
    const byContainer = await reconcile([web, third]);
    expect(byContainer.failures).toMatchObject([
      {
        item: 'third-0',
        code: 'PORT_TAKEN',
        details: { port: 8080, owner: `container ${prefix}-web-0` },
      },
    ]);
    const listen =
      "require('net').createServer().listen(8082, '10.99.0.1'); process.on('disconnect', process.exit)";
    const listener = host.spawn(process.execPath, ['-e', listen], { ipc: true });
    await eventually(async () => (await host.run('cat', '/proc/net/tcp')).includes(':1F92'), {
      withinMs: 10_000,
    });
    const fourth = instance({ service: 'fourth', ports: [{ ...port, host: 8082 }] });
    const byProcess = await reconcile([web, fourth]);
    expect(byProcess.failures).toMatchObject([
      { item: 'fourth-0', code: 'PORT_TAKEN', details: { port: 8082, owner: 'another process' } },
    ]);
    listener.disconnect();
    expect((await reconcile([], { advertise: '10.99.0.1' })).failures).toEqual([]);
  });

  test("does not recreate containers when the host's address changes, because their files would be lost", async () => {
    const ports = [
      { name: 'http', container: 80, host: 8080, protocol: 'tcp', expose: 'members' } as const,
    ];
    const wanted = [instance({ service: 'web', ports }), instance({ service: 'db' })];
    await reconcile(wanted);
    const { Id } = await inspect('web-0');
    const { changes, failures } = await reconcile(wanted, { advertise: '127.0.0.1' });
    expect([changes, (await inspect('web-0')).Id]).toEqual([[], Id]);
    expect(failures).toMatchObject([
      { item: 'web-0', details: { todo: expect.stringContaining('service restart web') } },
    ]);
  });

  test('applies resource limits, log rotation and security options', async () => {
    await reconcile([
      instance({ service: 'small', resources: { cpu: 0.5, memoryBytes: 64 << 20 } }),
    ]);
    const { HostConfig, Config, State } = await inspect('small-0');
    expect(HostConfig).toMatchObject({
      Memory: 64 << 20,
      MemorySwap: 64 << 20,
      NanoCpus: 5e8,
      RestartPolicy: { Name: 'unless-stopped' },
      LogConfig: {
        Type: 'json-file',
        Config: { 'max-size': '10m', 'max-file': '3', compress: 'false' },
      },
      SecurityOpt: ['no-new-privileges'],
      Init: true,
    });
    expect(Config.Hostname).toBe('small-0');
    const path =
      /memory:(.*)/.exec(
        await host.run('cat', `/proc/${await pidInside(State.Pid)}/cgroup`),
      )?.[1] ?? '';
    expect(
      Number(await host.run('cat', `/sys/fs/cgroup/memory${path}/memory.limit_in_bytes`)),
    ).toBe(64 << 20);
  });
  // The engine reports PIDs from its own namespace, which `run` also uses, so no translation is needed.
  const pidInside = async (pid: number): Promise<number> => pid;

  test('updates service names in /etc/hosts while the container is running', async () => {
    const wanted = [instance({ service: 'web' })];
    const route = (service: string) => ({
      service,
      name: `${service}.default.internal`,
      ports: [],
    });
    await reconcile(wanted, { routes: [route('web')] });
    const { Id } = await inspect('web-0');
    const hosts = async (): Promise<string> =>
      (await plugin.call.exec(Id, { command: ['cat', '/etc/hosts'], isTty: false })).stdout;
    expect(await hosts()).toContain('169.254.71.12\tweb.default.internal');
    await reconcile(wanted, { routes: [route('db')] });
    expect(await hosts()).toContain('169.254.71.12\tdb.default.internal');
    expect(await hosts()).not.toContain('web.default.internal');
    expect(await hosts()).toContain('\tweb-0\n');
    await reconcile(wanted, { routes: [] });
    expect(await hosts()).not.toContain('internal');
    expect((await inspect('web-0')).Id).toBe(Id);
  });

  test('runs HTTP and TCP health checks from the host, and exec checks through the engine', async () => {
    const timing = { intervalMs: 300, timeoutMs: 500, retries: 2, startPeriodMs: 3_000 };
    const port = { name: 'http', container: 80, protocol: 'tcp', expose: 'members' } as const;
    const serve = ['sh', '-c', 'echo ok > /tmp/healthz; exec httpd -f -p 80 -h /tmp'];
    const wanted = [
      instance({
        service: 'http',
        command: serve,
        ports: [port],
        health: { kind: 'http', port: 'http', path: '/healthz', ...timing },
      }),
      instance({
        service: 'tcp',
        command: serve,
        ports: [port],
        health: { kind: 'tcp', port: 'http', ...timing },
      }),
      instance({
        service: 'deaf',
        ports: [port],
        health: { kind: 'tcp', port: 'http', ...timing, startPeriodMs: 1 },
      }),
      instance({
        service: 'exec',
        health: { kind: 'exec', command: ['test', '-e', '/tmp'], ...timing, timeoutMs: 5_000 },
      }),
      instance({
        service: 'ill',
        health: {
          kind: 'exec',
          command: ['sh', '-c', 'echo no such table; exit 3'],
          ...timing,
          timeoutMs: 5_000,
          startPeriodMs: 1,
        },
      }),
    ];
    const { published: before } = await plugin.call.counts();
    await reconcile(wanted);
    const health = async (): Promise<string> => {
      const facts = await plugin.facts();
      return facts.instances.map((fact) => `${fact.service} ${fact.health}`).join(', ');
    };
    const expected = 'deaf unhealthy, exec healthy, http healthy, ill unhealthy, tcp healthy';
    await eventually(async () => expect(await health()).toBe(expected), { withinMs: 8_000 });
    const answerOf = async (name: string) => (await plugin.fact(name)).healthAnswer;
    expect(await answerOf('deaf-0')).toMatch(/^connection refused at [\d.]+:80$/);
    expect(await answerOf('http-0')).toBeUndefined();
    expect(await answerOf('ill-0')).toBe('exit code 3: no such table');
    const { Id } = await inspect('http-0');
    await plugin.call.exec(Id, { command: ['rm', '/tmp/healthz'], isTty: false });
    await eventually(async () => (await plugin.fact('http-0')).health === 'unhealthy', {
      withinMs: 5_000,
    });
    expect(await answerOf('http-0')).toBe('HTTP 404 for /healthz');
    await plugin.call.exec(Id, { command: ['touch', '/tmp/healthz'], isTty: false });
    await eventually(async () => (await plugin.fact('http-0')).health === 'healthy', {
      withinMs: 5_000,
    });
    const { published } = await plugin.call.counts();
    expect(published - before).toBeLessThan(25);
    await plugin.kill();
    const restartedMs = performance.now();
    plugin = await startPlugin(host, h1, { config: fast });
    await reconcile(wanted);
    await eventually(async () => (await plugin.call.counts()).published > 0, { withinMs: 10_000 });
    const known =
      /^deaf (starting|unhealthy), exec healthy, http healthy, ill unhealthy, tcp healthy$/;
    // The first status report waits up to 1.5 s for the first health checks.
    const isInTime = performance.now() - restartedMs < 1_500;
    if (isInTime) expect(await health()).toMatch(known);
    await eventually(async () => known.test(await health()), { withinMs: 8_000 });
  });

  test('reports a crash loop and leaves restarts to the engine, without affecting other containers', async () => {
    const wanted = [
      instance({ service: 'crash', command: ['sh', '-c', 'echo dying; exit 7'] }),
      instance({ service: 'broken', command: ['/no/such/program'] }),
      instance({ service: 'fine' }),
    ];
    const { failures } = await reconcile(wanted);
    // With an init process, a missing executable is detected inside the container and also causes a crash loop.
    for (const { item } of failures) expect(item).toBe('broken-0');
    expect((await inspect('fine-0')).State.Running).toBe(true);
    const fact = await eventually(
      async () => {
        const seen = await plugin.fact('crash-0');
        return seen.restarts >= 2 && seen.state === 'failed' && seen;
      },
      { withinMs: 15_000 },
    );
    expect(fact.reason).toContain('CRASH_LOOP: exit code 7');
    expect(fact.lastEnd).toMatchObject({ exitCode: 7, text: 'exit code 7' });
    const { Id } = await inspect('crash-0');
    await reconcile(wanted);
    expect((await inspect('crash-0')).Id).toBe(Id);
  });

  test('reports why a container exited, even after a daemon restart', async () => {
    const wanted = [
      instance({ service: 'broken', command: ['/no/such/program'] }),
      instance({
        service: 'greedy',
        command: ['sh', '-c', 'x=0123456789; while :; do x=$x$x; done'],
        resources: { memoryBytes: 16 << 20 },
        restart: 'no',
      }),
    ];
    await reconcile(wanted);
    const ends = async (): Promise<string> => {
      const facts = await plugin.facts();
      return facts.instances.map(({ lastEnd }) => lastEnd?.text ?? '').join('\n');
    };
    const expected =
      /^executable not found: the image does not contain \/no\/such\/program.*\nout of memory \(limit 16 MiB\)$/;
    await eventually(async () => expect(await ends()).toMatch(expected), { withinMs: 15_000 });
    const reason = 'EXITED: out of memory (limit 16 MiB)';
    await eventually(async () => (await plugin.fact('greedy-0')).reason === reason, {
      withinMs: 15_000,
    });
    await plugin.kill();
    plugin = await startPlugin(host, h1, { config: fast });
    // Keep the instance from restarting, so that the report describes its previous run.
    await reconcile(wanted, { keep: ['greedy-0'] });
    await eventually(async () => expect(await ends()).toMatch(expected), { withinMs: 15_000 });
  });

  test('starts dependencies first, and keeps the container of a stopped service', async () => {
    const db = instance({ service: 'db' });
    const web = instance({ service: 'web', dependsOn: [{ service: 'db', onChange: 'none' }] });
    await reconcile([]);
    await reconcile([db, web]);
    const started = async (name: string): Promise<number> =>
      Date.parse((await inspect(name)).State.StartedAt);
    expect(await started('db-0')).toBeLessThan(await started('web-0'));
    const { Id } = await inspect('web-0');
    expect((await reconcile([db, { ...web, isEnabled: false }])).changes).toEqual([
      `stopped ${prefix}-web-0`,
    ]);
    expect(await reconcile([db, { ...web, isEnabled: false }])).toEqual({
      changes: [],
      failures: [],
    });
    expect((await inspect('web-0')).State).toMatchObject({ Running: false });
    expect((await reconcile([db, web])).changes).toEqual([`started ${prefix}-web-0`]);
    expect((await inspect('web-0')).Id).toBe(Id);
  });

  test('does not report an intentional stop as a failure, even after a daemon restart', async () => {
    const web = instance({ service: 'web', stopGraceMs: 200 });
    await reconcile([web]);
    await reconcile([{ ...web, isEnabled: false }]);
    expect((await inspect('web-0')).State).toMatchObject({ Running: false, ExitCode: 143 });
    await plugin.kill();
    plugin = await startPlugin(host, h1, { config: fast });
    await reconcile([web]);
    await eventually(async () => (await plugin.fact('web-0')).state === 'running', {
      withinMs: 10_000,
    });
    expect((await plugin.fact('web-0')).lastEnd).toBeUndefined();
  });

  test('supports logs and exec with both streams, tail, follow, a terminal, input and exit codes', async () => {
    const command = ['sh', '-c', 'echo one; echo two >&2; echo three; exec sleep 1000'];
    await reconcile([instance({ service: 'talk', command })]);
    const { Id } = await inspect('talk-0');
    expect(await plugin.call.follow(Id, 'three')).toContain('one\n');
    // The engine copies stdout and stderr independently, so they may arrive at different times.
    await eventually(
      async () => {
        const all = await plugin.call.logs(Id, {});
        expect(all.map(({ stream, text }) => `${stream} ${text}`).toSorted()).toEqual([
          'stderr two\n',
          'stdout one\n',
          'stdout three\n',
        ]);
        return true;
      },
      { withinMs: 10_000 },
    );
    expect(await plugin.call.logs(Id, { tail: 1 })).toHaveLength(1);
    expect((await plugin.call.logs(Id, { tail: 1, timestamps: true }))[0]?.text).toMatch(
      /^20\d\d-/,
    );

    const plain = await plugin.call.exec(Id, {
      command: ['sh', '-c', 'cat; echo bad >&2; exit 3'],
      isTty: false,
      input: 'in\n',
    });
    expect(plain).toEqual({ stdout: 'in\n', stderr: 'bad\n', exitCode: 3 });
    // A large input that the process reads only after a delay must arrive in full.
    const slow = await plugin.call.exec(Id, {
      command: ['sh', '-c', 'sleep 1; busybox wc -c'],
      isTty: false,
      inputMiB: 24,
    });
    expect(slow).toEqual({ stdout: `${24 << 20}\n`, stderr: '', exitCode: 0 });
    const terminal = await plugin.call.exec(Id, {
      command: ['sh', '-c', 'read x; stty size; exit 4'],
      isTty: true,
      input: 'go\n',
      columns: 99,
    });
    expect(terminal.stdout).toContain('24 99');
    expect(terminal.exitCode).toBe(4);
    // Closing the terminal must not leave its process running.
    const left = { command: ['sh', '-c', 'echo here; exec sleep 4242'], isTty: true };
    await plugin.call.exec(Id, { ...left, leaveAt: 'here' });
    await eventually(
      async () => {
        const { stdout } = await plugin.call.exec(Id, { command: ['busybox', 'ps'], isTty: false });
        return stdout.includes('sleep 1000') && !stdout.includes('sleep 4242');
      },
      { withinMs: 10_000 },
    );
    await expect(
      plugin.call.exec('no-such', { command: ['true'], isTty: false }),
    ).rejects.toMatchObject({ code: 'NOT_FOUND' });
  });

  test('starts many services at once even if reconciliations time out early', async () => {
    const wanted = Array.from({ length: 8 }, (_, i) => instance({ service: `s${i}` }));
    await plugin.kill();
    plugin = await startPlugin(host, h1, { config: { ...fast, reconcileWaitMs: 50 } });
    const created: string[] = [];
    await eventually(
      async () => {
        const { changes, failures, pending } = await reconcile(wanted);
        expect(failures).toEqual([]);
        created.push(...changes.filter((change) => change.startsWith('created')));
        return pending === undefined && changes.length === 0;
      },
      { withinMs: 50_000 },
    );
    const names = wanted.map(({ containerName }) => containerName).toSorted();
    expect(await namesOn(host)).toEqual(names);
    expect(created.toSorted()).toEqual(names.map((name) => `created ${name}`));
    const running = await host.docker.listContainers({ filters: { status: ['running'] } });
    expect(running).toHaveLength(8);
  });

  test('purges everything managed by Trellis and nothing else', async () => {
    await host.docker.createContainer({ name: `${prefix}-foreign`, Image: 'base:1' });
    await plugin.call.purge();
    expect(await namesOn(host)).toEqual([`${prefix}-foreign`]);
    const networks = await host.docker.listNetworks();
    expect(networks.map(({ Name }) => Name).toSorted()).toEqual(['bridge', 'host', 'none']);
    expect(await host.run('ls', `${host.dir}/state`)).toBe('');
  });
});

describe('container engine failures', () => {
  let host: TestHost;
  let plugin: PluginHost;
  const wanted = [instance({ service: 'web' })];

  beforeAll(async () => {
    host = await createTestHost('de');
    plugin = await startPlugin(host, h1, {
      config: { ...fast, pingTimeoutMs: 700, callTimeoutMs: 2_500 },
    });
  });
  afterAll(async () => {
    await host?.destroy();
  });

  test('reports a missing engine and uses it as soon as it starts', async () => {
    const { failures } = await plugin.call.reconcile(view(h1, wanted));
    expect(failures).toMatchObject([
      { item: 'engine', code: 'ENGINE_UNREACHABLE', isTransient: true },
    ]);
    expect(await plugin.call.engine()).toMatchObject({ state: 'absent' });
    await eventually(async () => (await plugin.facts()).engine.state === 'absent', {
      withinMs: 10_000,
    });
    await host.startEngine();
    await importBusybox(host, 'base:1');
    await eventually(async () => (await plugin.call.counts()).requested > 0, { withinMs: 5_000 });
    expect((await plugin.call.reconcile(view(h1, wanted))).failures).toEqual([]);
    const { Version: version } = await host.docker.version();
    expect(await plugin.call.engine()).toMatchObject({ state: 'ok', version });
    await eventually(async () => (await plugin.fact('web-0')).state === 'running', {
      withinMs: 10_000,
    });
  });

  test('reports instances as unknown while the engine is down, and recovers after it restarts', async () => {
    const { Id } = await host.docker.getContainer(`${prefix}-web-0`).inspect();
    const open = Promise.allSettled([
      plugin.call.follow(Id, 'never'),
      plugin.call.exec(Id, { command: ['sleep', '1000'], isTty: true }),
    ]);
    await eventually(async () => (await host.run('ps', 'ax')).includes('sleep 1000\n'), {
      withinMs: 5_000,
    });
    await host.killEngine();
    // Open streams end, and the plugin's process keeps running.
    await open;
    await eventually(async () => (await plugin.fact('web-0')).state === 'unknown', {
      withinMs: 5_000,
    });
    expect((await plugin.facts()).engine.state).toBe('absent');
    const { requested } = await plugin.call.counts();
    await host.startEngine();
    await eventually(async () => (await plugin.call.counts()).requested > requested, {
      withinMs: 10_000,
    });
    // A restarted engine stops containers that survived and treats that as intentional, so the next reconciliation may
    // have to start the container.
    await eventually(
      async () => {
        const { failures } = await plugin.call.reconcile(view(h1, wanted));
        expect(failures).toEqual([]);
        return (await plugin.fact('web-0')).state === 'running';
      },
      { withinMs: 15_000 },
    );
    expect((await plugin.facts()).engine.state).toBe('ok');
  });

  test('detects a hung engine, times out every call and recovers afterward', async () => {
    host.signalEngine('SIGSTOP');
    try {
      // The engine's threads stop one by one, so the first call may still succeed.
      await eventually(
        async () => {
          const startedMs = performance.now();
          const { failures } = await plugin.call.reconcile(view(h1, wanted));
          expect(performance.now() - startedMs).toBeLessThan(5_000);
          expect(failures).toMatchObject([{ item: 'engine', code: 'ENGINE_UNREACHABLE' }]);
          return true;
        },
        { withinMs: 5_000 },
      );
      await eventually(async () => (await plugin.facts()).engine.state === 'hung', {
        withinMs: 5_000,
      });
      expect((await plugin.fact('web-0')).state).toBe('unknown');
      expect(await plugin.call.engine()).toMatchObject({ state: 'hung' });
    } finally {
      host.signalEngine('SIGCONT');
    }
    await eventually(async () => (await plugin.fact('web-0')).state === 'running', {
      withinMs: 10_000,
    });
    await host.docker.getContainer(`${prefix}-web-0`).kill();
    await eventually(async () => (await plugin.fact('web-0')).state === 'exited', {
      withinMs: 5_000,
      what: 'engine events are received again',
    });
    expect((await plugin.call.reconcile(view(h1, wanted))).changes).toEqual([
      `started ${prefix}-web-0`,
    ]);
  });
});
