/** Tests repositories and the `backup` field: validation, privileges, plans, and which hosts get the secrets. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { mustRun } from '../../../bootstrap/local-cluster/run-command.ts';
import { parseCredentials } from '../../../plugins/backups/credentials.ts';
import { parseLocation } from '../../../plugins/backups/schema/location.ts';
import { secretsFor } from '../../../plugins/secrets/vault/needs.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';

const keys = 'AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=key\n';
const offsite = { url: 's3:https://s3.test/b', passwordSecret: 'pw', credentialsSecret: 's3' };
let world: PageWorld;

function apply(source: string, file: object, operator = 'anna', more = {}): Promise<unknown> {
  const text = JSON.stringify({ apiVersion: 'trellis/v1', ...file });
  return world.call('desired/apply', { text, source, ...more }, { operator });
}
const shop = (more: object) => ({
  storage: { shop: { role: 'db', path: '/srv/trellis/shop', exclusive: true, ...more } },
  services: { db: { role: 'db', image: 'demo/db:1', follows: 'shop' } },
});
const refusal = (text: string) => ({ message: expect.stringContaining(text) });
const run = async (line: string): Promise<string> => (await runLine(world, line)).output;

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 2, roles: ['web'], startWallMs: Date.now() });
  world.addOperator('otto', [{ right: 'operator' }]);
  await world.call('role/create', { role: 'db' });
  await world.call('role/add', { roles: ['db'], hosts: ['h2'] });
  await world.call('secret/import', { secrets: { pw: 'password', s3: keys } });
});

afterAll(() => world.stop());

test('only an admin can define a repository, or back up a system directory', async () => {
  const file = { repositories: { offsite } };
  await expect(apply('r.yaml', file, 'otto')).rejects.toMatchObject(refusal('receives data'));
  await apply('r.yaml', file);
  await expect(
    apply('r.yaml', { repositories: { offsite: { ...offsite, cluster: true } } }, 'otto'),
  ).rejects.toMatchObject(refusal('receives the cluster backup'));
  const logs = (more: object) => ({
    storage: { logs: { role: 'web', path: '/var/app', ...more } },
  });
  await apply('logs.yaml', logs({}));
  await expect(
    apply('logs.yaml', logs({ backup: { repository: 'offsite' } }), 'otto'),
  ).rejects.toMatchObject(refusal('sends a system directory'));
});

test("backup settings restart nothing, and give the secrets only to the storage's hosts", async () => {
  await apply('shop.yaml', shop({}), 'otto', { wait: true });
  const { node } = world.host(0);
  const secrets = () =>
    node
      .hosts()
      .map(
        ({ id, name }) =>
          `${name}:${secretsFor(node, id)
            .map((one) => one.name)
            .join()}`,
      )
      .toSorted();
  const instances = () => world.host(1).node.desiredView('192.0.2.1')?.instances;
  const before = instances();
  expect([before?.length, secrets()]).toEqual([1, ['h1:', 'h2:']]);
  await apply('shop.yaml', shop({ backup: { repository: 'offsite', keep: { last: 5 } } }), 'otto');
  world.pass(2_000);
  expect([instances(), secrets()]).toEqual([before, ['h1:', 'h2:pw,s3']]);
  expect(await run('export')).toMatch(/backup:\n +repository: offsite\n +keep:\n +last: 5/);
  expect(await run('repository ls')).toMatch(/shop +offsite +@daily +live files +new/);
});

test('a repository and its secrets cannot be removed or spoiled while they are in use', async () => {
  await expect(apply('r.yaml', {}, 'anna', { prune: true })).rejects.toMatchObject(
    refusal('storage shop uses it'),
  );
  expect(await run('secret rm pw --force --yes')).toContain('used by repository offsite');
  await expect(
    world.call('secret/put', { name: 's3', secretValue: `${keys}RESTIC_PASSWORD_COMMAND=id` }),
  ).rejects.toMatchObject(refusal('line 3 must be KEY=value'));
  const secretValue = Buffer.from(`\uFEFF${keys}`, 'utf16le').toString('base64');
  await expect(
    world.call('secret/put', { name: 's3', secretValue, encoding: 'base64' }),
  ).rejects.toMatchObject(refusal('UTF-16'));
});

test.each([
  [shop({ backup: { repository: 'other' } }), 'there is no repository other'],
  [shop({ backup: { repository: 'offsite', timeZone: 'Mars/Base' } }), 'no time zone'],
  [{ repositories: { b: { ...offsite, credentialsSecret: undefined } } }, 'needs a secret'],
  [{ repositories: { b: { url: '/srv/b', passwordSecret: 'hunter2' } } }, 'no such secret'],
])('a file with a bad reference is refused (%#)', async (file, message) => {
  await expect(apply('shop.yaml', file)).rejects.toMatchObject(refusal(message));
});

test.each([
  'rclone:remote:path',
  'backups',
  '/etc/backups',
  's3:https://user:word@s3.test/bucket',
  's3:s3.test',
  'sftp:-oProxyCommand=id@server.test:/a',
  'sftp:user@server.test\nUser root:/a',
  'sftp:server.test:/a',
])('the location %j is refused', (url) => {
  expect(parseLocation(url)).toHaveProperty('fault');
});

test('an SFTP URL can have a port and an IPv6 address', () => {
  const location = { kind: 'sftp', user: 'a', host: '2001:db8::1', port: '2222' };
  expect(parseLocation('sftp://a@[2001:db8::1]:2222//srv/b')).toEqual(location);
});

test.each(['', 'AWS_ACCESS_KEY_ID=id', 'AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=""'])(
  'S3 credentials need both keys, so that restic looks nowhere else: %j',
  (text) => {
    expect(parseCredentials('s3', text)).toEqual({ fault: expect.stringContaining('must set') });
  },
);

test.each([
  ['a/b+c # production', 'a/b+c'],
  ['"a #b" # the "new" key', 'a #b'],
  ["'a$b'\r\n", 'a$b'],
  ['a#b=', 'a#b='],
])('the S3 key %j is read as %j', (written, value) => {
  const text = `AWS_ACCESS_KEY_ID=id\r\nexport AWS_SECRET_ACCESS_KEY=${written}`;
  expect(parseCredentials('s3', text)).toEqual({
    env: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: value },
  });
});

test.each(['password ', '\tpassword', 'password\u00A0'])(
  'the password %j is refused, because restic reads it differently from a file',
  async (secretValue) => {
    await expect(world.call('secret/put', { name: 'pw', secretValue })).rejects.toMatchObject(
      refusal('must not start or end with whitespace'),
    );
  },
);

test.each(['RFC4716', 'PEM', 'PKCS8'])(
  'an SSH key in %s format must have no passphrase',
  async (format) => {
    const dir = mkdtempSync(`${tmpdir()}/trellis-key-`);
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const parse = async (passphrase: string) => {
      const file = `${dir}/key${passphrase}`;
      await mustRun('ssh-keygen', [
        '-q',
        '-t',
        'ecdsa',
        '-m',
        format,
        '-N',
        passphrase,
        '-f',
        file,
      ]);
      return parseCredentials('sftp', readFileSync(file, 'utf8').replaceAll('\n', '\r\n'));
    };
    expect(await parse('')).toEqual({ env: {} });
    expect(await parse('passphrase')).toEqual({
      fault: expect.stringContaining('without a passphrase'),
    });
  },
);
