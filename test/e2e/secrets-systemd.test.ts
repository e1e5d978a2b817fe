/**
 * Tests secrets on a host with systemd: the upgrade of a Compose project from the previous release, and booting with and
 * without a working daemon. The tests share the host and run in order.
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { writeArchive } from '../../bootstrap/release/archive.ts';
import { knownLevel } from '../../crdt/levels.ts';
import type { SecretRow } from '../../plugins/secrets/operations/answers.ts';
import { eventually } from '../await.ts';
import { layOutCommit } from '../testbed/bundled-cluster.ts';
import { filesWithValue } from '../testbed/find-value.ts';
import { makeImage } from '../testbed/image.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

const long = { timeout: 300_000 };
const [password, key, stripe] = [0, 1, 2].map(() => randomBytes(15).toString('hex')) as [
  string,
  string,
  string,
];

const compose = `
services:
  app:
    image: demo/app:1
    restart: always
    environment: { DB_PASSWORD: "\${DB_PASSWORD}" }
    secrets: [key]
secrets: { key: { file: ./key.txt } }
`;

/** Unlike a Compose project, these services need no lease, so the engine may start them without the daemon. */
const services = `apiVersion: trellis/v1
services:
  api: { role: ROLE, image: demo/app:1, secrets: [shop.key], env: { DB: "{{secret.shop.DB_PASSWORD}}" } }
  pay: { role: ROLE, image: demo/app:1, secrets: [stripe] }
`;

let cluster: SystemdCluster;

const run = (command: string): Promise<string> =>
  cluster.host(0).mustExec(command, { timeoutMs: 150_000 });
const idOf = async (service: string): Promise<string> =>
  (await run(`docker ps -q --filter label=trellis.service=${service}`)).trim();
async function inside(service: string, script: string): Promise<string> {
  const exec = async () => await run(`docker exec ${await idOf(service)} sh -c '${script}'`);
  try {
    return await eventually(exec, { withinMs: 45_000, everyMs: 250, what: `${service} runs` });
  } catch (error) {
    const states = await run(
      "docker ps -aq | xargs -r docker inspect -f '{{.Name}} {{json .State}}'",
    );
    const journal = await cluster.host(0).journal('-b', '-u', 'trellis-secrets', '-u', 'docker');
    throw new Error(
      `${states}
${journal}`,
      { cause: error },
    );
  }
}
const values = (): Promise<string> => inside('shop-app', 'echo $DB_PASSWORD; cat /run/secrets/key');

beforeAll(async () => {
  const dir = mkdtempSync('/var/tmp/trellis-release-');
  try {
    await layOutCommit('2d496073', `${dir}/trellis`, '0.0.1');
    const bundle = `${dir}/trellis.tar.gz`;
    await writeArchive({ dir: `${dir}/trellis`, file: bundle, top: 'trellis' });
    cluster = await SystemdCluster.install({ hosts: 1, bundle });
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  const host = cluster.host(0);
  await makeImage(host, 'demo/app:1');
  host.writeFile('/root/shop/compose.yaml', compose);
  host.writeFile('/root/shop/.env', `DB_PASSWORD=${password}\n`);
  host.writeFile('/root/shop/key.txt', `${key}\n`);
  await run('trellis apply -f /root/shop --yes --watch 0s');
}, 20 * 60_000);

afterAll(() => cluster?.destroy());

test(
  'a project keeps running through an upgrade, and its next apply moves its secrets to the vault',
  long,
  async () => {
    const before = await idOf('shop-app');
    await run('systemctl stop trellis');
    await cluster.runInstaller(0, []);
    await run('systemctl restart trellis-guard');
    await cluster.waitVoters(1);
    await run(`trellis env set level ${knownLevel} --yes`);
    await cluster.waitAsDesired(0);
    expect(await idOf('shop-app')).toBe(before);
    await run('trellis apply -f /root/shop --yes --watch 0s');
    const secrets = await cluster.ask<SecretRow[]>(0, 'secret/ls');
    expect(secrets.map(({ name }) => name)).toEqual(['shop.DB_PASSWORD', 'shop.key']);
    expect(await values()).toBe(`${password}\n${key}\n`);
  },
);

test(
  'after a power cut with a broken daemon, the engine starts only the service with persistent secrets',
  long,
  async () => {
    const host = cluster.host(0);
    const [{ role }] = await cluster.ask<[{ role: string }]>(0, 'service/ls');
    await host.mustExec('trellis secret put stripe --volatile', { input: stripe });
    await cluster.mustApply(0, services.replaceAll('ROLE', role), ['--watch', '0s']);
    expect(await inside('pay', 'cat /run/secrets/stripe')).toBe(stripe);
    host.writeFile(
      '/etc/systemd/system/trellis.service.d/broken.conf',
      '[Service]\nExecStart=\nExecStart=/bin/false\n',
    );
    await host.powerCut();
    await host.boot();
    expect(await inside('api', 'echo $DB; cat /run/secrets/shop.key')).toBe(
      `${password}\n${key}\n`,
    );
    expect(await run('systemctl is-active trellis-secrets')).toBe('active\n');
    expect(await idOf('pay')).toBe('');
    expect(filesWithValue(host.dir, stripe)).toEqual([]);
    expect(filesWithValue(host.dir, key)).toContain('upper/root/shop/key.txt');
  },
);

test('the service with a volatile secret starts at the next login', long, async () => {
  await run(
    'rm -r /etc/systemd/system/trellis.service.d; systemctl daemon-reload; systemctl restart trellis',
  );
  await eventually(async () => (await run('trellis ps pay')).includes('waiting-secrets'), {
    withinMs: 60_000,
    everyMs: 250,
  });
  expect(await values()).toBe(`${password}\n${key}\n`);
  await cluster.login(0);
  expect(await inside('pay', 'cat /run/secrets/stripe')).toBe(stripe);
});

test('a full disk is reported with the name of the vault host', long, async () => {
  const vault = '/var/lib/trellis/plugins/secrets/vault';
  await run(`mount -t tmpfs -o size=4k full ${vault}`);
  const { stderr } = await cluster
    .host(0)
    .exec('trellis secret put large', { input: 'x'.repeat(60_000) });
  await run(`umount ${vault}`);
  expect(stderr).toMatch(/the vault on h1: .* free up disk space/);
});

test('uninstalling leaves no ramfs', long, async () => {
  await run('sh /usr/local/lib/trellis/*/share/install.sh uninstall');
  expect(await run('cat /proc/mounts')).not.toContain('trellis-secrets');
  expect(cluster.host(0).exists('/run/trellis')).toBe(false);
});
