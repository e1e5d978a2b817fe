/**
 * Tests secrets in real containers. h1 to h3 are the vault hosts, and h4 only runs services. The tests share the cluster
 * and run in order.
 */
import { randomBytes } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type {
  SecretChange,
  SecretRow,
  VaultAnswer,
} from '../../plugins/secrets/operations/answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { containsValue, filesWithValue } from '../testbed/find-value.ts';
import { makeImage } from '../testbed/image.ts';

const web = [0, 3];
const random = (): string => randomBytes(15).toString('hex');
const [password, stripe, other] = [random(), random(), random()];
const odd = 'a$b$$c\'d"e\\f#g {{h}} = {{secret.stripe}}';

const program = `#!/bin/sh
trap 'cat /run/secrets/live > /tmp/loaded' HUP
trap exit TERM
while :; do sleep 86400 & wait $!; done
`;

const service = 'image: demo/app:1, count: { perHost: 1 }, update: { watch: 0s }';
const yaml = `apiVersion: trellis/v1
roles: { web: {}, db: {} }
secrets:
  password: {}
  live: {}
  stripe: { volatile: true }
  session: { generate: 32 }
  own: { generate: 20, perHost: true }
  other: {}
files:
  app.ini: { template: "url = db://app:{{ secret.password | url_encode }}@{{ host.name }}\\n" }
  on-host: { template: "{{ secret.session }}", path: /var/lib/app/session, role: web, mode: 600 }
services:
  api: { role: web, ${service}, env: { URL: "db://app:{{secret.password}}@db" }, files: [{ file: app.ini, mount: /etc/app.ini }],
    secrets: [password, session, own, { secret: live, onChange: reload, owner: "1000", mode: "0400" }] }
  pay: { role: web, ${service}, secrets: [{ secret: stripe, file: /etc/stripe }, password] }
  store: { role: db, ${service}, secrets: [other] }
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 4, roles: [['web'], ['db'], [], ['web']] });
  await cluster.json(0, ['host', 'set', 'h4', 'voter=never']);
  await cluster.waitVoters(3);
  const files = { '/bin/serve': program };
  await makeImage(cluster.bed.host(0), 'demo/app:1', { files, command: ['/bin/serve'] });
}, 600_000);

afterAll(() => cluster?.destroy());

const wait = { withinMs: 90_000, everyMs: 250 };

function containerOn(index: number, name: string): Promise<string> {
  const list = `docker ps -q --no-trunc --filter label=trellis.service=${name}`;
  return eventually(
    async () => {
      const id = (await cluster.bed.host(index).mustExec(list)).trim();
      if (/^\w+$/.test(id)) return id;
      throw new Error(
        `${JSON.stringify(await cluster.ps(index))}\n${cluster.log(index).slice(-3000)}`,
      );
    },
    { ...wait, what: `one container of ${name} on h${index + 1}` },
  );
}

async function inside(index: number, name: string, script: string): Promise<string> {
  const id = await containerOn(index, name);
  return await cluster.bed.host(index).mustExec(['docker', 'exec', id, 'sh', '-c', script]);
}

const everywhere = (name: string, script: string): Promise<string[]> =>
  Promise.all(web.map((index) => inside(index, name, script)));
const containers = (name: string): Promise<string[]> =>
  Promise.all(web.map((index) => containerOn(index, name)));

async function put(name: string, value: string, ...flags: string[]): Promise<SecretChange> {
  cluster.bed.host(0).writeFile('/run/value', value);
  return await cluster.json(0, ['secret', 'put', name, '/run/value', ...flags]);
}

async function vaultIs(index: number, state: string): Promise<VaultAnswer> {
  const check = async (): Promise<VaultAnswer> => {
    const vault = await cluster.ask<VaultAnswer>(index, 'secret/vault');
    expect(
      vault.hosts.map((host) => `${host.name} ${host.state}`),
      JSON.stringify(vault),
    ).toEqual(['h1', 'h2', 'h3'].map((name) => `${name} ${state}`));
    expect(vault.state).toBe(state);
    return vault;
  };
  return await eventually(check, wait);
}

async function reboot(...indexes: number[]): Promise<void> {
  await Promise.all(indexes.map((index) => cluster.bed.host(index).powerCut()));
  await Promise.all(
    indexes.map(async (index) => {
      await cluster.bed.host(index).boot();
      await cluster.bed.host(index).startEngine();
      await cluster.startDaemon(index);
    }),
  );
}

describe('a secret', { timeout: 240_000 }, () => {
  it('without a value makes a new service wait, which starts when the value is set', async () => {
    await cluster.mustApply(0, yaml, []);
    await eventually(async () => {
      const reasons = (await cluster.ps(0, 'pay')).map(({ reason }) => reason);
      expect(reasons).toEqual(web.map(() => expect.stringContaining('password, stripe')));
      return true;
    }, wait);
    expect((await put('password', `${password}\n`)).storedOn).toEqual(['h1', 'h2', 'h3']);
    await put('live', 'one');
    await put('other', other);
    await put('stripe', stripe, '--wait');
    expect(await everywhere('pay', 'cat /etc/stripe')).toEqual([stripe, stripe]);
    expect(await inside(1, 'store', 'cat /run/secrets/other')).toBe(other);
  });

  it('reaches variables, templates, mounted files and files on hosts', async () => {
    const script =
      'echo "$URL"; cat /etc/app.ini; cd /run/secrets; stat -c "%n %u %a" live password';
    expect(await inside(3, 'api', script)).toBe(
      `db://app:${password}@db\nurl = db://app:${password}@h4\nlive 1000 400\npassword 0 444\n`,
    );
    const [session, second] = await everywhere('api', 'cat /run/secrets/session');
    expect([session, second]).toEqual([expect.stringMatching(/^[A-Za-z\d]{32}$/), session]);
    expect(cluster.bed.host(3).readFile('/var/lib/app/session')).toBe(session);
    const own = await everywhere('api', 'cat /run/secrets/own');
    expect(own.map(({ length }) => length)).toEqual([20, 20]);
    expect(own[0]).not.toBe(own[1]);
  });

  it('restarts nothing if the file or the same value is applied again', async () => {
    await cluster.waitAsDesired(0);
    const before = await containers('api');
    await cluster.mustApply(0, yaml, ['--watch', '0s']);
    expect(await put('password', password)).toMatchObject({
      changed: 0,
      secrets: [{ isChanged: false }],
    });
    expect(await containers('api')).toEqual(before);
  });

  it('is rolled out to all its services with its exact bytes, and can be rolled back', async () => {
    const value = `${odd}\nsecond\nthird\n`;
    await put('password', value, '--watch', '0s');
    for (const name of ['api', 'pay'])
      expect(await everywhere(name, 'cat /run/secrets/password')).toEqual([value, value]);
    expect(await inside(0, 'api', 'printf %s "$URL"')).toBe(`db://app:${value}@db`);
    await cluster.json(0, ['secret', 'rollback', 'password', '--watch', '0s']);
    for (const name of ['api', 'pay'])
      expect(await everywhere(name, 'cat /run/secrets/password')).toEqual([password, password]);
  });

  it('with `onChange: reload` changes in the running container', async () => {
    const before = await containers('api');
    await put('live', 'two\n', '--exact', '--watch', '0s');
    expect(await everywhere('api', 'cat /tmp/loaded')).toEqual(['two\n', 'two\n']);
    expect(await containers('api')).toEqual(before);
  });

  it('that is unknown, has no value or is too large is refused before anything stops', async () => {
    const before = await containers('pay');
    const using = yaml.replace('/etc/stripe }, password]', '/etc/stripe }, password, later]');
    const unknown = await cluster.apply(0, using);
    expect(unknown.stdout + unknown.stderr).toContain('there is no secret named later');
    const unset = await cluster.apply(0, using.replace('  other: {}', '  other: {}\n  later: {}'));
    expect(unset.stdout + unset.stderr).toContain('secret later has no value');
    await expect(put('password', 'x'.repeat(65_537))).rejects.toThrow('limit is 64 kB');
    expect(await containers('pay')).toEqual(before);
  });
});

describe('a search for values', { timeout: 240_000 }, () => {
  const calls = [
    'secret/ls',
    'cluster/status',
    'desired/export',
    'plan/show',
    'service/ps',
    'audit/ls',
    'history/ls',
  ];

  async function placesOf(value: string, index: number): Promise<string[]> {
    const host = cluster.bed.host(index);
    const texts = {
      processes: await host.mustExec(
        'cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null || true',
      ),
      inspect: await host.mustExec('docker ps -aq | xargs -r docker inspect'),
      api: JSON.stringify(await Promise.all(calls.map((call) => cluster.ask(index, call)))),
    };
    const found = Object.entries(texts).filter(([, text]) => containsValue(text, value));
    return [...found.map(([place]) => place), ...filesWithValue(host.dir, value)];
  }

  it('finds a value that was planted in each place and encoding', async () => {
    const [host, planted] = [cluster.bed.host(3), random()];
    const bytes = Buffer.from(`before ${planted} after`);
    const files = {
      base64: bytes.toString('base64'),
      hex: bytes.toString('hex'),
      gz: gzipSync(bytes),
    };
    for (const [name, content] of Object.entries(files))
      host.writeFile(`/var/lib/planted.${name}`, content);
    const plain = `  plain: { role: web, ${service}, env: { VALUE: ${planted} } }\n`;
    await cluster.mustApply(0, yaml + plain, ['--watch', '0s']);
    expect(await placesOf(planted, 3)).toEqual(
      expect.arrayContaining([
        'processes',
        'inspect',
        'api',
        ...Object.keys(files).map((name) => `upper/var/lib/planted.${name}`),
        expect.stringMatching(/^upper\/var\/lib\/trellis\/logs\//),
        expect.stringMatching(/^docker\/containers\//),
      ]),
    );
  });

  it('finds a volatile value nowhere, and a persistent one only where the engine stores variables', async () => {
    for (const index of [0, 1, 2, 3]) {
      expect(await placesOf(stripe, index)).toEqual([]);
      expect(await placesOf(other, index)).toEqual([]);
      const isEngine = (place: string): boolean =>
        /^(processes|inspect|docker\/|containerd\/)/.test(place);
      expect((await placesOf(password, index)).filter((place) => !isEngine(place))).toEqual([]);
    }
  });

  it("finds another role's value in the memory of a vault host, but not of another host", async () => {
    const memory = (index: number): string =>
      `${cluster.bed.host(index).rootPath}/run/trellis/secrets`;
    expect(filesWithValue(memory(2), other)).toHaveLength(1);
    expect(filesWithValue(memory(3), other)).toEqual([]);
    expect(await cluster.bed.host(3).mustExec('stat -f -c %T /run/trellis/secrets/*/values')).toBe(
      'ramfs\n',
    );
    const format = '{{eq .HostConfig.Memory .HostConfig.MemorySwap}} {{.HostConfig.Ulimits}}';
    const limits = await cluster.bed
      .host(3)
      .docker(['inspect', '-f', format, await containerOn(3, 'pay')]);
    expect(limits.stdout).toBe('true [core=1:1]\n');
  });
});

describe('after a power cut', { timeout: 300_000 }, () => {
  it('a host and a vault host get their secrets back without a login', async () => {
    await reboot(2, 3);
    expect(await inside(3, 'pay', 'cat /etc/stripe')).toBe(stripe);
    await vaultIs(0, 'open');
    for (const name of ['h3', 'h4']) await cluster.json(0, ['host', 'ack', name]);
  });

  it('of all hosts, persistent services start, and volatile ones wait until a login on any host', async () => {
    await reboot(0, 1, 2, 3);
    expect(await everywhere('api', 'cat /run/secrets/password')).toEqual([password, password]);
    await vaultIs(3, 'closed');
    await eventually(async () => {
      const rows = await cluster.ask<SecretRow[]>(3, 'secret/ls');
      expect(rows.find(({ name }) => name === 'stripe')?.waitingHosts).toEqual(['h1', 'h4']);
      expect(JSON.stringify(await cluster.ask(3, 'alert/ls'))).toContain('the vault is closed');
      return true;
    }, wait);
    expect(await cluster.containers(3)).not.toContainEqual(expect.stringContaining('pay'));
    await cluster.login(3);
    expect(await everywhere('pay', 'cat /etc/stripe')).toEqual([stripe, stripe]);
    await vaultIs(3, 'open');
  });
});
