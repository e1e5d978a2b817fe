/**
 * Tests the secrets that Trellis uses itself, the masking of values, and what removals report. h1 is the only vault
 * host, and h2 runs all services.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { DoctorAnswer } from '../../daemon/answers/doctor.ts';
import type { SecretChange, SecretRow } from '../../plugins/secrets/operations/answers.ts';
import type { CertificateRow } from '../../plugins/sites/operations/site-answers.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { makeImage, webImage } from '../testbed/image.ts';

const random = (): string => randomBytes(15).toString('hex');
const [password, token, printed, second] = [random(), random(), random(), random()];
const registry = '127.0.0.1:5000';
const secret = `registry.${registry}`;
const soon = { withinMs: 90_000, everyMs: 250 };

let cluster: TestCluster;
let h1: LocalHost;
let h2: LocalHost;

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 2,
    roles: [[], ['web']],
    daemonEnv: relaxedTimeouts,
  });
  [h1, h2] = [cluster.bed.host(0), cluster.bed.host(1)];
  await cluster.json(0, ['host', 'set', 'h2', 'voter=never', '--wait']);
  await webImage(h1, 'demo/app:1', 'hello');
}, 600_000);

afterAll(() => cluster?.destroy());

/** Runs a command that may fail, and returns all of its output. */
async function output(index: number, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.trellis(index, words);
  if (code !== 0) console.log(`trellis ${words.join(' ')}: ${stdout}${stderr}`);
  return stdout + stderr;
}

function apply(at: LocalHost, source: string, yaml: string, ...flags: string[]): Promise<string> {
  at.writeFile(`/run/${source}.yaml`, `apiVersion: trellis/v1\n${yaml}\n`);
  return output(at.index, 'apply', '-f', `/run/${source}.yaml`, ...flags);
}

const put = (name: string, secretValue: string): Promise<unknown> =>
  cluster.ask(0, 'secret/put', { name, secretValue });

/** Whether a host has the value in memory, in its state directory or in its daemon's log. */
async function has(at: LocalHost, value: string, ...dirs: string[]): Promise<boolean> {
  const { stdout } = await at.exec(['grep', '-rlsF', value, '/var/lib/trellis', ...dirs]);
  return stdout !== '' || cluster.log(at.index).includes(value);
}
const inMemory = '/run/trellis/secrets';

function instanceShows(service: string, text: string): Promise<true> {
  return eventually(async () => {
    expect(JSON.stringify(await cluster.ps(0, service))).toContain(text);
    return true as const;
  }, soon);
}

describe('an image in a registry that requires a password', { timeout: 240_000 }, () => {
  const service = (name: string): string =>
    `services: { ${name}: { role: web, image: "${registry}/demo/private:${name}", stopGrace: 1s } }`;

  beforeAll(async () => {
    const program = join(import.meta.dirname, '../testbed/registry-main.mjs');
    // Each host gets its own registry, because engines accept plain HTTP only on loopback.
    for (const at of [h1, h2]) {
      await makeImage(at, 'private:1');
      await at.mustExec(
        'mkdir -p /run/private && docker save private:1 | tar -C /run/private -x && docker rmi private:1',
      );
      const args = ['5000', 'demo/private', '/run/private', `ann:${password}`];
      const server = await at.spawn([process.execPath, program, ...args]);
      await eventually(() => server.log().includes('listening'), soon);
    }
  }, 240_000);

  it('is refused without credentials, and the error names the command', async () => {
    expect(await apply(h1, 'one', service('one'), '--pull')).toContain(
      `requires authentication: store USER:PASSWORD with \`trellis secret put ${secret}\``,
    );
  });

  it('is imported with the secret instead of `docker login`, and the host that runs it gets no credentials', async () => {
    const auths = { [registry]: { auth: btoa('ann:outdated') } };
    h1.writeFile('/root/.docker/config.json', JSON.stringify({ auths }));
    await put(secret, `ann:${password}`);
    expect(await apply(h1, 'one', service('one'))).toContain('pushed image');
    await instanceShows('one', '"state":"running"');
    expect([await has(h1, password, inMemory), await has(h2, password, inMemory)]).toEqual([
      true,
      false,
    ]);
  });

  it('cannot be imported on a host that may not have the secret', async () => {
    await cluster.login(1);
    expect(await apply(h2, 'two', service('two'), '--pull')).toContain(
      `this host does not have secret ${secret}: run the command on a host that`,
    );
  });

  it('is pulled by a host that needs it, which tries again when the password is corrected', async () => {
    await put(secret, 'ann:mistyped');
    await apply(h1, 'two', service('two'), '--no-push');
    await instanceShows('two', `did not accept secret ${secret}`);
    await put(secret, `ann:${password}`);
    await instanceShows('two', '"state":"running"');
    expect([await has(h2, password, inMemory), await has(h2, password)]).toEqual([true, false]);
    expect(await output(0, 'secret', 'ls')).toContain(`image ${registry}/demo/private:two`);
  });
});

describe('a value that a container prints', { timeout: 240_000 }, () => {
  const print = 'cat /run/secrets/printed';
  // The third line has the value across the point at which the engine splits long lines.
  const script = `echo "is $(head -1 /run/secrets/printed)"; tail -1 /run/secrets/printed; printf "%16370s" x; ${print}; exec /bin/serve`;
  const service = (name: string, more: string): string =>
    `services:\n  ${name}: { role: web, image: demo/app:1, stopGrace: 1s, ${more} }`;
  const talker = (update = ''): string =>
    service(
      'talker',
      `secrets: [printed, { secret: live, onChange: reload }], command: [sh, -c, '${script}'],
      reload: [sh, -c, 'echo "bad $(cat /run/secrets/live)"; exit 3'], update: { watch: 0s${update} }`,
    );
  const expectHidden = (text: string): void => {
    for (const value of [printed, second]) expect(text).not.toContain(value.slice(0, 12));
  };

  beforeAll(async () => {
    await put('printed', `${printed}\n${second}\n`);
    await put('live', 'first value');
    await apply(h1, 'talker', talker());
    await instanceShows('talker', '"state":"running"');
  }, 240_000);

  it('is masked in its log, also after the container has been replaced', async () => {
    await eventually(async () => (await output(0, 'logs', 'talker')).includes('x***'), soon);
    for (const flags of [[], ['--timestamps'], ['--attempt', '0']]) {
      const text = await output(0, 'logs', 'talker', ...flags);
      expect(text.replaceAll(/ +/g, ' ')).toMatch(/is \*\*\*\n.*\*\*\*\n.*x\*\*\*\n/);
      expectHidden(text);
    }
    await cluster.json(0, ['service', 'restart', 'talker', '--wait']);
    const saved = 'cat /var/lib/trellis/plugins/docker/past/talker-*/lines.json';
    const lines = await eventually(() => h2.mustExec(saved), soon);
    expect(lines).toContain('is ***');
    expectHidden(lines);
  });

  it('is masked in the errors of reload and pre-rollout commands', async () => {
    h1.writeFile('/run/value', second.toUpperCase());
    expect(await output(0, 'secret', 'put', 'live', '/run/value', '--wait')).toContain(
      'sh exited with code 3: bad ***',
    );
    const before = `, before: [sh, -c, '${print}; exit 4']`;
    const changed = talker(before).replace('stopGrace: 1s', 'stopGrace: 1s, env: { V: "2" }');
    expect(await apply(h1, 'talker', changed, '--wait')).toContain('exit code 4: ***');
  });

  it('is masked in health output and start errors, and reaches no file or log of the daemon', async () => {
    const health = `health: { exec: [sh, -c, 'printf "%0170d" 0; ${print}; exit 1'], interval: 1s }`;
    await put('word', printed);
    await apply(h1, 'ill', service('ill', `secrets: [printed], ${health}`));
    await apply(h1, 'lost', service('lost', 'command: ["{{secret.word}}"]'));
    await instanceShows('ill', '000***');
    await instanceShows('lost', 'does not contain ***');
    expectHidden(JSON.stringify(await cluster.ps(0)));
    for (const value of [printed, second, second.toUpperCase()])
      expect([await has(h1, value), await has(h2, value)]).toEqual([false, false]);
    for (const name of ['ill', 'lost']) await cluster.ask(0, 'service/stop', { service: name });
  });
});

describe('the DNS hook', { timeout: 240_000 }, () => {
  it('gets its secret on the load balancer, and runs again when the secret is corrected', async () => {
    const outside = await ExternalMachine.beside(cluster);
    const check = `[ "$DNS_TOKEN" = "$(rev /root/nekot)" ] || { echo "bad token $DNS_TOKEN"; exit 1; }`;
    h2.writeFile('/root/nekot', `${token.split('').toReversed().join('')}\n`);
    h2.writeFile('/usr/local/bin/dns-hook', outside.hook.replace('case', `${check}\ncase`), 0o755);
    const mistyped = random();
    await put('dns', `DNS_TOKEN=${mistyped}`);
    const settings = {
      'acme.directory': await outside.startAuthority(86_400),
      'acme.dnsHook': '/usr/local/bin/dns-hook',
      'acme.dnsSecret': 'dns',
    };
    for (const setting of Object.entries(settings))
      await cluster.json(0, ['env', 'set', ...setting]);
    const shop = 'services: { shop: { role: web, image: demo/app:1, ports: [80], stopGrace: 1s } }';
    await apply(h1, 'shop', shop);
    await instanceShows('shop', '"state":"running"');
    expect(await has(h2, mistyped, inMemory)).toBe(false);

    await apply(h1, 'shop', `${shop}\nsites: { "*.shop.test": { service: shop } }`);
    const certificateShows = (text: string): Promise<true> =>
      eventually(async () => {
        expect(JSON.stringify(await cluster.ask<CertificateRow[]>(0, 'cert/ls'))).toContain(text);
        return true as const;
      }, soon);
    await certificateShows('exited with code 1: bad token ***');
    await put('dns', `DNS_TOKEN=${token}`);
    await certificateShows('"state":"valid"');
  });
});

describe('with generated and volatile secrets', { timeout: 240_000 }, () => {
  const checks = async (): Promise<string[]> =>
    (await cluster.ask<DoctorAnswer>(1, 'cluster/doctor')).checks.map(({ name }) => name);

  it('`doctor` checks the memory of a host once it has a volatile secret', async () => {
    expect(await checks()).not.toContain('volatile secrets');
    const secrets =
      'secrets: { session: { generate: 20, volatile: true }, spare: { generate: 20 } }';
    const api = 'services: { api: { role: web, image: demo/app:1, secrets: [session] } }';
    await apply(h1, 'api', `${secrets}\n${api}`);
    await eventually(async () => (await checks()).includes('volatile secrets'), soon);
  });

  it('`operator rm` lists all secrets', async () => {
    const { code } = await cluster.json<{ code: string }>(0, ['operator', 'add', 'ben']);
    await eventually(
      async () => JSON.stringify(await cluster.ask(1, 'operator/ls')).includes('"ben"'),
      soon,
    );
    await cluster.ask(1, 'operator/enter', { code });
    await eventually(
      async () => !JSON.stringify(await cluster.ask(0, 'operator/ls')).includes('invited'),
      soon,
    );
    expect(await output(0, 'operator', 'rm', 'ben', '--yes')).toContain(
      'warning: ben could read secrets session and spare: run `trellis secret renew session spare`',
    );
  });

  it("`host remove` lists the host's secrets, and `secret renew` replaces the generated ones", async () => {
    const versions = async (): Promise<Map<string, string | null>> =>
      new Map((await cluster.ask<SecretRow[]>(0, 'secret/ls')).map((s) => [s.name, s.version]));
    const before = await versions();
    expect(await output(0, 'host', 'remove', 'h2', '--force', '--yes')).toContain(
      'warning: h2 could read secret session: run `trellis secret renew --seen-by h2`',
    );
    const renewed = await cluster.json<SecretChange>(0, ['secret', 'renew', '--seen-by', 'h2']);
    expect(renewed.warnings?.join()).toContain(secret);
    const changed = [...(await versions())].filter(([name, now]) => before.get(name) !== now);
    expect(changed.map(([name]) => name)).toEqual(['session']);
  });
});
