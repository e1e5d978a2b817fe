/**
 * Tests Compose files that depend on implicit Docker Compose behavior: jobs, restarts, names, networks and access to
 * the host. Unmodified public projects are tested in compose-projects.test.ts.
 */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { HostRow } from '../../daemon/answers/host.ts';
import type { InstanceRow } from '../../daemon/answers/service.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { TestCluster, type CliResult } from '../testbed/cluster.ts';
import { areReplicasCurrent } from '../testbed/replicas.ts';
import { makeImage } from '../testbed/image.ts';
import { loadStandIns, trapNames } from '../testbed/stand-in/images.ts';

/** `prepare` is a job. Like many applications, `app` exits if its database is not responding yet. */
const shop = `
services:
  prepare:
    image: demo/tools:1
    command: sh -c 'echo ran >>/data/prepared'
    volumes: ['data:/data']
  db:
    image: demo/tools:1
    command: sh -c 'echo started >>/data/database; sleep 8; exec httpd -f -p 5432 -h /data'
    volumes: ['data:/data']
    depends_on: { prepare: { condition: service_completed_successfully } }
    restart: always
  app:
    image: demo/tools:1
    command: sh -c 'wget -qO- http://db:5432/prepared || exit 1; exec httpd -f -p 80 -h /data'
    volumes: ['data:/data:ro']
    depends_on: [db]
    ports: ['8080:80']
    restart: always
volumes: { data: }
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3 });
}, 240_000);

afterAll(() => cluster?.destroy());

/** Returns the index of the only host on which the service runs. */
async function runsOn(service: string, from = 0): Promise<number> {
  const rows = await cluster.ps(from, service);
  const [row, ...others] = rows.filter(({ state }) => state === 'running');
  expect(others).toEqual([]);
  return cluster.bed.hosts.findIndex(({ name }) => name === row?.host);
}

/** Compose files by project name. All are applied at the same time on the first host. */
const files = {
  blog: `
services: { db: { image: "demo/store:1", volumes: ["data:/data"] } }
volumes: { data: }
`,
  news: `
services: { db: { image: "demo/store:2", volumes: ["data:/data"] } }
volumes: { data: }
`,
  forum: `
services:
  app: { image: demo/impatient, restart: always, depends_on: [db], volumes: ["files:/files"] }
  db: { image: demo/slow-store, restart: always, volumes: ["data:/data"] }
volumes: { files: , data: }
`,
  broken: `
services:
  app: { image: demo/impatient, command: [never], restart: always, depends_on: [db], volumes: ["files:/files"] }
  db: { image: "demo/store:1", restart: always, volumes: ["data:/data"] }
volumes: { files: , data: }
`,
  search: `
services:
  setup: { image: demo/job, volumes: ["certs:/certs"], healthcheck: { test: "test -f /certs/ready", interval: 1s } }
  node: { image: demo/node, volumes: ["certs:/certs"], depends_on: { setup: { condition: service_healthy } } }
volumes: { certs: }
`,
  mail: `
services:
  names: { image: demo/dns, networks: { n: { ipv4_address: 172.30.9.53 } } }
  app: { image: demo/app, environment: { PEER: "172.30.9.53:53" }, dns: [172.30.9.53], networks: [n] }
networks: { n: { ipam: { config: [{ subnet: 172.30.9.0/24 }] } } }
`,
  home: `
services: { hub: { image: demo/only-as-pid-1, network_mode: host, restart: unless-stopped } }
`,
  office: `
services: { hub: { image: demo/only-as-pid-1, network_mode: host, restart: unless-stopped } }
`,
  media: `
services:
  vpn: { image: demo/vpn, container_name: my-vpn, ports: ["8080:8080"] }
  client: { image: demo/web, network_mode: "container:my-vpn", depends_on: [vpn] }
`,
  base: `
services:
  db: { image: "demo/store:1", container_name: main.store, volumes: ["./db/init.sql:/init.sql:Z", "./db/data:/data:Z"] }
  api: { image: demo/app, environment: { PEER: "main.store:5432" } }
`,
} as const;
type Name = keyof typeof files;
const names = Object.keys(files) as Name[];

const login = `
services:
  agent:
    image: demo/agent
    environment: { KEY: "\${KEY:?choose a key}" }
    volumes: ["/var/run/docker.sock:/var/run/docker.sock"]
`;

describe('Compose projects with unusual requirements', { timeout: 240_000 }, () => {
  const output = new Map<Name, Promise<CliResult>>();

  beforeAll(async () => {
    const host = cluster.bed.host(0);
    await loadStandIns(host, trapNames);
    await cluster.bed.host(1).mustExec('ip route add blackhole 172.30.9.0/24');
    host.writeFile('/root/base/db/init.sql', 'select 1;\n');
    for (const name of names) {
      host.writeFile(`/root/${name}/compose.yaml`, files[name]);
      // The last test disconnects h1, which must run this project.
      const first = name === 'base' ? ['--init-on', 'h1'] : [];
      output.set(name, cluster.trellis(0, ['apply', '-f', `/root/${name}`, ...first]));
    }
    await Promise.all(output.values());
  }, 240_000);

  const applied = async (name: Name): Promise<string> => {
    const { code, stdout, stderr } = (await output.get(name)) as CliResult;
    expect(code, stdout + stderr).toBe(0);
    return stdout + stderr;
  };
  const running = async (service: string, from = 0): Promise<InstanceRow> => {
    const isSo = async () => (await cluster.ps(from, service)).find(isRunning);
    return eventually(isSo, { withinMs: 90_000, everyMs: 250, what: `${service} runs` });
  };
  const inside = async (service: string, command: string): Promise<string> =>
    cluster.bed.host(0).mustExec(`trellis exec ${service} -- ${command}`);

  it('two projects that both have a `db` service keep separate data, and each resolves its own `db`', async () => {
    for (const name of ['blog', 'news'] as const) {
      await applied(name);
      await running(`${name}-db`);
      await inside(`${name}-db`, `curl http://db:5432/cgi-bin/keep?${name}`);
    }
    expect((await inside('blog-db', 'cat /data/kept')).trim()).toBe('blog');
    expect((await inside('news-db', 'cat /data/kept')).trim()).toBe('news');
    const again = await cluster.trellis(0, ['apply', '-f', '/root/blog', '--wait']);
    expect(again.stdout + again.stderr).toContain('no changes needed');
  });

  it('a process that keeps exiting until its database responds does not stop the other services', async () => {
    await applied('forum');
    const app = await eventually(
      async () => {
        const row = await running('forum-app');
        return row.restarts >= 2 && row.steadyMs > 2_000 && row;
      },
      { withinMs: 120_000, everyMs: 500, what: 'it has found its database' },
    );
    const db = await running('forum-db');
    expect([db.host, db.restarts]).toEqual([app.host, 0]);
  });

  it('a process that never starts successfully is reported, and its database stays on its host', async () => {
    await applied('broken');
    const db = await running('broken-db');
    await eventually(
      async () => {
        const rows = await cluster.ps(0, 'broken-app');
        return rows.some(({ restarts }) => restarts > 4);
      },
      { withinMs: 120_000, everyMs: 500, what: 'the process has exited several times' },
    );
    expect(await running('broken-db')).toMatchObject({ host: db.host, restarts: 0 });
    expect((await cluster.trellis(0, ['status'])).stdout).toContain('broken-app');
  });

  it('a finished job that other services depend on is shown as done and does not run again', async () => {
    await applied('search');
    await running('search-node');
    const setup = (): Promise<InstanceRow | undefined> =>
      cluster
        .ps(0, 'search-setup')
        .then((rows) => rows.find(({ state, epoch }) => state === 'done' && epoch !== null));
    await eventually(setup, { withinMs: 60_000, everyMs: 250, what: 'it is done' });
    expect((await running('search-node')).restarts).toBe(0);
    const again = await cluster.trellis(0, ['apply', '-f', '/root/search', '--wait']);
    expect(again.stdout + again.stderr).toContain('no changes needed');
    const starts = (await inside('search-node', 'cat /certs/starts')).trim().split('\n');
    expect(starts).toEqual(['search-setup-0', 'search-node-0']);
  });

  it('a service gets the fixed address from its file, and hosts that already use that range are skipped', async () => {
    await applied('mail');
    const at = await running('mail-names');
    expect(at.host).not.toBe('h2');
    expect((await running('mail-app')).host).toBe(at.host);
    expect(await inside('mail-app', 'curl http://172.30.9.53:53/cgi-bin/login')).toContain('dns');
    expect(await inside('mail-names', 'ip -4 addr')).toContain('172.30.9.53/24');
  });

  it('the plan warns about services that need the host network or PID 1, and two of them never share a host', async () => {
    await applied('home');
    // The warning goes to stderr before anything is changed, and is not repeated afterwards.
    const { stdout, stderr } = (await output.get('home')) as CliResult;
    const power = "home-hub uses the host's network";
    expect([stderr.includes(power), stdout.includes(power)]).toEqual([true, false]);
    await applied('office');
    const hosts = [await running('home-hub'), await running('office-hub')].map(({ host }) => host);
    expect(new Set(hosts).size, hosts.join(' ')).toBe(2);
    expect(hosts).toContain('h1');
  });

  it("a process in another container's network is reachable through that container's port, even after a restart", async () => {
    await applied('media');
    const host = cluster.bed.host(0);
    const answers = async (): Promise<boolean> =>
      (await host.mustExec('curl -fsS -m 5 http://127.0.0.1:8080/cgi-bin/login')).includes('web');
    await eventually(answers, {
      withinMs: 90_000,
      everyMs: 250,
      what: 'port 8080 reaches the client',
    });
    const { containerId } = await running('media-vpn');
    const changed = files.media.replace('container_name', 'environment: { A: b }, container_name');
    host.writeFile('/root/media/compose.yaml', changed);
    await cluster.json(0, ['apply', '-f', '/root/media', '--wait']);
    expect((await running('media-vpn')).containerId).not.toBe(containerId);
    await eventually(answers, {
      withinMs: 60_000,
      everyMs: 250,
      what: 'port 8080 reaches the client again',
    });
    host.writeFile('/root/media/compose.yaml', files.media.replace(':my-vpn', ':other'));
    const refused = await cluster.trellis(0, ['apply', '-f', '/root/media']);
    expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('other')]);
  });

  it('the plan warns about access to the Docker socket, and a missing required variable aborts the command', async () => {
    const host = cluster.bed.host(0);
    host.writeFile('/root/login/compose.yaml', login);
    const unset = await cluster.trellis(0, ['apply', '-f', '/root/login']);
    expect([unset.code, unset.stderr]).toEqual([2, expect.stringContaining('KEY: choose a key')]);
    expect(await cluster.ps(0).then((rows) => rows.filter(isOfLogin))).toEqual([]);
    const { code, stdout, stderr } = await host.exec('KEY=k trellis apply -f /root/login --wait', {
      timeoutMs: 120_000,
    });
    expect(code, stderr).toBe(0);
    expect(stdout + stderr).toContain("agent controls the host's container engine");
  });

  it('mounted files are copied to the host, directories next to them are treated as data, and a service name may contain a dot', async () => {
    await applied('base');
    const { host } = await running('base-db');
    expect(await inside('base-db', 'cat /init.sql')).toBe('select 1;\n');
    expect(await inside('base-api', 'curl http://main.store:5432/cgi-bin/keep?before')).toBe(
      'kept\n',
    );
    expect(host).toBe('h1');
    await cluster.bed.host(0).mustExec('mv /root/base/db/init.sql /root/base/db/gone.sql');
    const refused = await cluster.trellis(0, ['apply', '-f', '/root/base']);
    expect([refused.code, refused.stderr]).toEqual([
      2,
      expect.stringContaining('./db/init.sql: no such file'),
    ]);
  });

  it('projects fail over with their data when their host is disconnected, and only to hosts that can run them', async () => {
    await running('base-db');
    await running('base-api');
    await inside('base-api', 'curl http://main.store:5432/cgi-bin/keep?before');
    const writtenMs = performance.now();
    const withData = ['base', 'blog', 'forum', 'news', 'search'];
    const areCopied = async (): Promise<boolean> => {
      const askedMs = performance.now();
      const rows = await cluster.ask<StorageRow[]>(0, 'storage/ls');
      const of = (name: string) => rows.find((row) => row.name === name);
      return withData.every((name) =>
        areReplicasCurrent(of(name), { count: 2, writtenMs, askedMs }),
      );
    };
    await eventually(areCopied, { withinMs: 120_000, everyMs: 250, what: 'all data is copied' });
    await cluster.bed.switch.cut(0);
    const elsewhere = async (service: string): Promise<string> =>
      eventually(
        async () => {
          const row = await running(service, 2);
          return row.host !== 'h1' && row.host;
        },
        { withinMs: 120_000, everyMs: 250, what: `${service} runs elsewhere` },
      );
    const at = await elsewhere('base-db');
    // The address range of mail-names is already in use on h2.
    const explain = async (error: unknown): Promise<never> => {
      const { stdout } = await cluster.bed.host(2).exec('trellis status; trellis lease show mail');
      throw new Error(stdout, { cause: error });
    };
    expect(await elsewhere('mail-names').catch(explain)).toBe('h3');
    expect(await elsewhere('home-hub')).not.toBe(await elsewhere('office-hub'));
    const storage = `${cluster.bed.host(Number(at.slice(1)) - 1).rootPath}/srv/trellis/base`;
    expect(readFileSync(`${storage}/files/db/data/kept`, 'utf8')).toContain('before\n');
  });

  afterAll(async () => {
    await cluster.bed.switch.healAll();
    await cluster.waitReady(3);
    for (const name of [...names, 'login']) await cluster.trellis(0, ['down', name, '--yes']);
  }, 360_000);
});

const isRunning = ({ state }: InstanceRow): boolean => state === 'running';
const isOfLogin = ({ service }: InstanceRow): boolean => service.startsWith('login-');

describe(
  'a project with a job and a process that exits until its database responds',
  { timeout: 240_000 },
  () => {
    it('runs the job once and shows it as done, and the exits of the process stop nothing else', async () => {
      const host = cluster.bed.host(0);
      await makeImage(host, 'demo/tools:1');
      host.writeFile('/root/shop/compose.yaml', shop);
      await cluster.json(0, ['apply', '-f', '/root/shop', '--wait']);
      const states = async (): Promise<string[]> =>
        (await cluster.ps(0))
          .filter(({ service, state }) => service.startsWith('shop-') && state !== 'standby')
          .map(({ service, state }) => `${service} ${state}`)
          .toSorted();
      const wanted = ['shop-app running', 'shop-db running', 'shop-prepare done'];
      expect(await states()).toEqual(wanted);
      const at = await runsOn('shop-db');
      await cluster.signalDaemon(at, 'TERM');
      await cluster.startDaemon(at);
      await cluster.waitAsDesired(0);
      expect(await states()).toEqual(wanted);
      for (const file of ['prepared', 'database']) {
        const url = `http://127.0.0.1:8080/${file}`;
        expect((await host.mustExec(['curl', '-fsS', url])).trim().split('\n')).toHaveLength(1);
      }
    });

    it('keeps its data when it is removed and applied again', async () => {
      const host = cluster.bed.host(0);
      const gone = await cluster.trellis(0, ['down', 'shop', '--yes']);
      const [, keeper = ''] =
        /the data in \/srv\/trellis\/shop is kept on (h\d)/.exec(gone.stderr) ?? [];
      expect([gone.code, keeper]).toEqual([0, expect.stringMatching(/^h\d$/)]);
      const isGone = async (): Promise<boolean> =>
        !(await cluster.ps(0)).some(({ service }) => service.startsWith('shop-'));
      await eventually(isGone, { withinMs: 60_000, what: 'all instances have stopped' });
      await cluster.json(0, ['apply', '-f', '/root/shop', '--wait', '--begin-on', keeper]);
      const database = await host.mustExec(['curl', '-fsS', 'http://127.0.0.1:8080/database']);
      expect(database).toBe('started\nstarted\n');
    });

    it('does not rerun its finished job when it moves to another host', async () => {
      const host = cluster.bed.host(0);
      const prepared = () => host.mustExec(['curl', '-fsS', 'http://127.0.0.1:8080/prepared']);
      const [before, runs] = [await runsOn('shop-db'), await prepared()];
      const moves = async (): Promise<boolean> =>
        (await cluster.trellis(0, ['lease', 'switch', 'shop', '--yes'])).code === 0;
      await eventually(moves, { withinMs: 60_000, everyMs: 1_000, what: 'another host is ready' });
      await cluster.waitAsDesired(0);
      expect(await runsOn('shop-db')).not.toBe(before);
      // The hosts of clients learn the new location shortly after the project starts there.
      await eventually(async () => (await prepared()) === runs, { withinMs: 20_000, everyMs: 100 });
      const jobs = await cluster.ps(0, 'shop-prepare');
      expect(jobs.some(({ state, epoch }) => state === 'done' && epoch !== null)).toBe(true);
    });

    it('continues from a replica only with consent when it is removed and then applied again while its host is offline', async () => {
      await cluster.bed.switch.healAll();
      await cluster.waitAsDesired(0);
      const at = await runsOn('shop-db');
      const from = (at + 1) % 3;
      const host = cluster.bed.host(from);
      const database = () => host.mustExec(['curl', '-fsS', 'http://127.0.0.1:8080/database']);
      const before = await database();
      const writtenMs = performance.now();
      const hasCopies = async (): Promise<boolean> => {
        const askedMs = performance.now();
        const rows = await cluster.json<StorageRow[]>(from, ['storage', 'ls']);
        const row = rows.find(({ name }) => name === 'shop');
        return areReplicasCurrent(row, { count: 2, writtenMs, askedMs });
      };
      await eventually(hasCopies, { withinMs: 60_000, everyMs: 250, what: 'its data is copied' });
      await cluster.login(from);
      await cluster.json(from, ['down', 'shop', '--yes']);
      await cluster.bed.switch.cut(at);
      const isAway = async (): Promise<boolean> =>
        (await cluster.json<HostRow[]>(from, ['host', 'ls'])).some(
          ({ name, state }) => name === cluster.bed.host(at).name && state === 'dead',
        );
      await eventually(isAway, {
        withinMs: 30_000,
        everyMs: 250,
        what: 'the host is reported as dead',
      });
      host.writeFile('/root/shop/compose.yaml', shop);
      const output = await cluster.trellis(from, ['apply', '-f', '/root/shop', '--wait']);
      // The services could write while `down` stopped them, and only the offline host has those writes.
      expect([output.code, output.stderr]).toEqual([
        1,
        expect.stringMatching(/shop existed before.*trellis lease force-active shop --host h\d/s),
      ]);
      const force = ['lease', 'force-active', 'shop', '--host', host.name];
      await cluster.json(from, [...force, '--yes', '--confirm', 'shop']);
      await eventually(async () => (await database()) === `${before}started\n`, {
        withinMs: 60_000,
        everyMs: 500,
        what: 'the project continues from the replica',
      });
    });
  },
);
