/** Tests `trellis import` and hints files against a simulated cluster, with real signatures. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { shippedNames } from '../../../plugins/packages/names.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';
import { Publisher } from './publisher.ts';

const publisher = new Publisher();
let world: PageWorld;

const run = async (line: string, answers = ['y']): Promise<string> =>
  (await runLine(world, line, { answers, stepMs: 1 })).output;
const view = () => world.host(0).node.envView();
const roleOf = (service: string): string | undefined => view().services.get(service)?.role;
const text = (name: string, role = 'web', more = ''): string =>
  `apiVersion: trellis/v1\nservices:\n  ${name}: { role: ${role}, image: 'demo/app:1' }\n${more}`;
const signed = (name: string, role = 'web', more = '', key = 'acme'): string =>
  publisher.write(`${name}.yaml`, text(name, role, more), key);
const compose = 'services: { app: { image: "demo/app:${TAG:-1}", expose: [80] } }\n';
const hints = (site: string): string =>
  `x-trellis:\n  role: web\n  sites:\n    ${site}.example.com: { service: app, port: 80, tls: off }\nservices:\n  app: { healthcheck: { test: [CMD, check] } }\n`;

beforeAll(async () => {
  world = await PageWorld.make('shop', {
    hostCount: 1,
    roles: ['web', 'db'],
    startWallMs: Date.now(),
  });
  world.addOperator('otto', [{ right: 'operator' }]);
  const acme = publisher.key('acme');
  const signers = [
    `git namespaces="git" ${acme}`,
    `acme ${acme}`,
    `old valid-before="20200101" ${publisher.key('old')}`,
    `releases cert-authority ${publisher.key('ca')}`,
  ];
  for (const [key, name, valid] of [
    ['staff', 'releases', '-1d:+1d'],
    ['former', 'releases', '-2d:-1d'],
    ['intern', 'tests', '-1d:+1d'],
  ] as const) {
    publisher.key(key);
    publisher.keygen('-s', 'ca', '-I', key, '-n', name, '-V', valid, `${key}.pub`);
  }
  const roles = { web: { signers }, db: {} };
  await world.call('desired/apply', { text: JSON.stringify({ apiVersion: 'trellis/v1', roles }) });
});

afterAll(async () => {
  publisher.remove();
  await world.stop();
});

test.each([
  ['acme', 'acme'],
  ['releases', 'staff-cert.pub'],
])('a package that %s has signed is deployed after confirmation', async (name, key) => {
  const line = `import ${signed(name, 'web', '', key)}`;
  const output = await run(line, ['n']);
  expect(output).toContain(`signed by ${name}, approved by role web`);
  expect(output).toContain('image demo/app:1 has no digest');
  expect(roleOf(name)).toBeUndefined();
  await run(line);
  expect(roleOf(name)).toBe('web');
});

test.each<[string, () => string, RegExp]>([
  ['an expired signer', () => signed('bad', 'web', '', 'old'), /key has expired/],
  ['an expired certificate', () => signed('bad', 'web', '', 'former-cert.pub'), /does not approve/],
  [
    'a certificate for another name',
    () => signed('bad', 'web', '', 'intern-cert.pub'),
    /does not approve/,
  ],
  ['an unknown key', () => signed('bad', 'web', '', 'staff'), /not among its signers/],
  ['another role', () => `${signed('bad')} --role db`, /role db does not approve/],
  [
    'a file on another role',
    () => signed('bad', 'web', 'files: { a: { content: a, path: /etc/a, role: db } }'),
    /role db does not approve/,
  ],
  ['no signature', () => publisher.write('bad.yaml', text('bad')), /bad.yaml.sig is missing/],
  [
    'a signature for Git',
    () => publisher.write('bad.yaml', text('bad'), 'acme', 'git'),
    /namespace/,
  ],
  [
    "another source's service",
    () => signed('bad', 'web', '  acme: { role: web, image: x }'),
    /line 4: .*belongs to package\/acme/,
  ],
  [
    'signers',
    () => signed('bad', 'web', `roles: { web: { signers: [x ${publisher.key('x')}] } }`),
    /line 4: roles.web.signers: is not allowed/,
  ],
  [
    'a check',
    () => signed('bad', 'web', 'checks: { a: { command: [id] } }'),
    /checks: is not allowed/,
  ],
  [
    'a build',
    () => `${publisher.write('bad.yaml', 'services: { a: { build: . } }', 'acme')} --role web`,
    /needs a build/,
  ],
  [
    'a local path',
    () =>
      `${publisher.write('bad.yaml', 'services: { a: { image: a, volumes: ["./a:/a"] } }', 'acme')} --role web`,
    /needs .\/a/,
  ],
  ['no contents', () => publisher.write('bad.yaml', '', 'acme'), /the file is empty/],
  [
    'a mistyped role',
    () => publisher.write('bad.yaml', `${compose}x-trellis: { role: WEB }`, 'acme'),
    /line 2: x-trellis.role/,
  ],
  ['more than 1 MiB', () => signed('bad', 'web', '#'.repeat(1 << 20)), /1 MiB/],
])('a package with %s is refused', async (_what, make, message) => {
  const before = view();
  expect(await run(`import ${make()}`)).toMatch(message);
  expect(view()).toBe(before);
});

test('an altered package is refused even with --unsigned', async () => {
  const file = signed('bad');
  appendFileSync(file, '\n');
  for (const flag of ['', '--unsigned'])
    expect(await run(`import ${file} ${flag}`)).toContain('signature of bad.yaml is not valid');
});

test('--unsigned needs an admin and is audited', async () => {
  const params = { name: 'own.yaml', content: btoa(text('own')), unsigned: true };
  await expect(world.call('package/import', params, { operator: 'otto' })).rejects.toMatchObject({
    code: 'FORBIDDEN',
  });
  await world.call('package/import', params);
  expect(roleOf('own')).toBe('web');
  expect(JSON.stringify(world.host(0).audited.at(-1))).toContain('"unsigned":true');
});

test('a package and a signature that were saved on Windows are accepted', async () => {
  const saved = (plain: string): Buffer =>
    Buffer.from(`\ufeff${plain.replaceAll('\n', '\r\n')}`, 'utf16le');
  const file = publisher.write('windows.yaml', saved(text('windows')), 'acme');
  writeFileSync(`${file}.sig`, saved(readFileSync(`${file}.sig`, 'utf8')));
  expect(await run(`import ${file} --dry-run`)).toContain('signed by acme');
});

test('an unknown role is asked about, and an update needs --project and changes no role', async () => {
  await run(`import ${signed('blog', 'blogs')}`, ['web', 'y']);
  const next = signed(
    'blog',
    'blogs',
    '  feed: { role: blogs, image: x }\nroles: { web: { minHosts: 5 } }',
  );
  const before = view().roles.get('web');
  expect(await run(`import ${next}`)).toContain('update it with --project blog');
  await run(`import ${next} --project blog`);
  expect([roleOf('blog'), roleOf('feed')]).toEqual(['web', 'web']);
  expect(view().roles.get('web')).toEqual(before);
  await run('down blog');
  expect(roleOf('feed')).toBeUndefined();
});

test('apply finds the hints file and flags override it, but import uses it only on request', async () => {
  const file = publisher.write('wiki.yaml', compose, 'acme');
  const beside = publisher.write('trellis.hints.yaml', hints('a').replace(': app', ': ap'));
  onTestFinished(() => rmSync(beside));
  expect(await run(`apply -f ${file} --project a`)).toMatch(/trellis.hints.yaml.*4.*no service/s);
  writeFileSync(beside, hints('a'));
  expect(await run(`apply -f ${file} --project a --role db`)).toContain('also using trellis.hints');
  expect(view().services.get('a-app')).toMatchObject({
    role: 'db',
    health: { command: ['check'] },
  });
  expect(await run(`import ${file} --project a --role web`)).toMatch(
    /ignoring trellis.hints.*role db does not approve/s,
  );
  writeFileSync(beside, hints('wiki'));
  await run(`import ${file} --hints ${beside} --env-file ${publisher.write('vars', 'TAG=2')}`);
  expect(view().services.get('wiki-app')).toMatchObject({ role: 'web', image: 'demo/app:2' });
  expect(view().sites.get('wiki.example.com')?.service).toBe('wiki-app');
  expect(await run('export --source wiki --format compose')).toContain('demo/app:2');
});

test('a package is downloaded only over HTTPS, also after a redirect', async () => {
  const request =
    'req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=test -addext subjectAltName=IP:127.0.0.1';
  const pem = execFileSync('openssl', request.split(' '), { encoding: 'utf8', stdio: 'pipe' });
  const before = getCACertificates();
  setDefaultCACertificates([pem]);
  onTestFinished(() => setDefaultCACertificates(before));
  await using server = createServer({ key: pem, cert: pem }, ({ url = '', headers }, response) => {
    const [name, scheme] = url.split('?');
    if (scheme) response.writeHead(302, { location: `${scheme}://${headers.host}${name}` }).end();
    else if (existsSync(publisher.dir + name)) response.end(readFileSync(publisher.dir + name));
    else response.writeHead(404).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `127.0.0.1:${(server.address() as AddressInfo).port}/far.yaml`;
  const file = signed('far');
  expect(await run(`import https://${url}?https --dry-run`)).toContain('signed by acme');
  expect(await run(`import https://${url}?http`)).toContain('must use HTTPS');
  expect(await run(`import http://${url}`)).toContain('must use HTTPS');
  rmSync(`${file}.sig`);
  expect(await run(`import https://${url}`)).toContain('far.yaml.sig is missing');
});

test('shipped packages keep a stored password, and the group adds the missing ones', async () => {
  await world.call('secret/put', { name: 'redis-password', secretValue: 'mine' });
  const stored = view().secrets.get('redis-password');
  await world.call('package/import', { name: 'redis', role: 'db' }, { operator: 'otto' });
  expect([roleOf('redis'), roleOf('postgres')]).toEqual(['db', undefined]);
  expect(view().secrets.get('redis-password')).toEqual(stored);
  await run('role add data-services --host h1');
  await world.call('package/import', { name: 'data-services' });
  expect(world.host(0).node.hosts()[0]?.roles).toEqual(expect.arrayContaining([...shippedNames]));
  expect([roleOf('redis'), roleOf('postgres')]).toEqual(['db', 'postgres']);
  expect(await world.call('package/import', { name: 'data-services' })).toMatchObject({
    changed: 0,
  });
});

test('a generated password outlives its shipped package, as the data does', async () => {
  const version = () => view().secrets.get('postgres-password')?.version;
  const down = () =>
    world.call('desired/apply', {
      source: view().services.get('postgres')!.source,
      text: 'apiVersion: trellis/v1',
      prune: true,
    });
  await world.call('package/import', { name: 'data-services' });
  const first = version();
  expect(first).toBeDefined();
  await down();
  expect([roleOf('postgres'), version()]).toEqual([undefined, first]);
  await world.call('package/import', { name: 'postgres' });
  expect([roleOf('postgres'), version()]).toEqual(['postgres', first]);
  await down();
  await world.call('secret/rm', { names: ['postgres-password'] });
  expect(version()).toBeUndefined();
});

test('a name that is neither a file nor a shipped package lists the shipped packages', async () => {
  expect(await run('import postgresql')).toMatch(/postgresql is neither.*postgres, mariadb/s);
  expect(await run('import postgres.yaml')).toContain('file postgres.yaml does not exist');
});
