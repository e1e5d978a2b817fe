/** Tests which files, variables and profiles the CLI uses for a Compose project. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import type { ProjectGround } from '../../../daemon/answers/project.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

const before = process.cwd();
let dir: string;

beforeEach(() => {
  dir = path.join(mkdtempSync(path.join(tmpdir(), 'trellis-reuse-')), 'shop');
  write('compose.yaml', 'services: { db: { image: "demo/db:$TAG" } }');
  write('.env', 'TAG=1');
  process.chdir(dir);
});
afterEach(() => {
  process.chdir(before);
  rmSync(path.dirname(dir), { recursive: true, force: true });
});

function write(name: string, text: string): void {
  const file = path.join(dir, name);
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, text);
}

const host = {
  name: 'h1',
  roles: [],
  isSelf: true,
  isAlive: true,
  leaseFault: null,
  hasFiles: false,
};
const bare: ProjectGround = { project: null, roles: [], hosts: [host] };
const known = (profiles: readonly string[]): ProjectGround => ({
  ...bare,
  project: { role: 'main', mayMove: true, source: 'shop', profiles },
});

interface Sent {
  readonly services?: Readonly<Record<string, { image: string; mounts?: object; tty?: boolean }>>;
}

async function apply(
  flags: readonly string[],
  env: Record<string, string> = {},
  { applied = {}, ...ground }: ProjectGround & { readonly applied?: object } = bare,
) {
  const terminal = fakeTerminal({ env });
  const client = fakeClient(
    {
      'project/ground': () => ground,
      'desired/apply': () => ({ hash: null, pruned: [], pushed: [], plan: null }),
      'desired/export': () => applied,
    },
    [{ type: 'result', data: null }],
  );
  const code = await runCli(['apply', ...flags], terminal, () => client);
  const params = client.asked.find(({ call }) => call === 'desired/apply')?.params ?? {};
  const { services = {} } = JSON.parse((params['text'] as string | undefined) ?? '{}') as Sent;
  return { code, params, services, said: terminal.stderr() };
}

describe('multiple Compose files', () => {
  test('are merged, with paths relative to the first file', async () => {
    write('deploy/a.yaml', 'services: { db: { image: a, volumes: ["./data:/data"] } }');
    write('deploy/b.yaml', 'services: { db: { tty: true } }');
    write('deploy/data/rows', '1');
    // The override file is ignored, because it is not named with -f.
    write('deploy/compose.override.yaml', 'services: { db: { image: b } }');
    const { services, params } = await apply(['-f', 'deploy/a.yaml', '--file', 'deploy/b.yaml']);
    expect(services['deploy-db']).toMatchObject({
      image: 'a',
      tty: true,
      mounts: { '/data': expect.stringMatching(/^files\/data:begin=/) },
    });
    expect(params).toMatchObject({ fileName: 'a.yaml', directory: path.join(dir, 'deploy') });
  });

  test('report errors with the file name, and must all be Compose files', async () => {
    write('more.yaml', 'services:\n  db: { tty: 7 }');
    const wrong = await apply(['-f', 'compose.yaml', '-f', 'more.yaml']);
    expect(wrong.said).toContain('more.yaml, line 2: services.db.tty must be true or false');
    write('site.yaml', 'apiVersion: trellis/v1');
    const other = await apply(['-f', 'site.yaml', '-f', 'more.yaml']);
    expect([other.code, other.said]).toEqual([
      2,
      expect.stringContaining('site.yaml is not a Compose file'),
    ]);
  });

  test.each([
    ['compose.yaml:deploy/b.yaml', {}, 'shop-db'],
    ['compose.yaml;deploy/b.yaml', { COMPOSE_PATH_SEPARATOR: ';' }, 'shop-db'],
    // The project's directory is that of its first file.
    ['deploy/a.yaml:deploy/b.yaml', {}, 'deploy-db'],
  ])('can be selected with COMPOSE_FILE=%s', async (COMPOSE_FILE, more, name) => {
    write('deploy/a.yaml', 'services: { db: { image: "a:$TAG", volumes: ["./data:/data"] } }');
    write('deploy/b.yaml', 'services: { db: { tty: true } }');
    write('deploy/data/rows', '1');
    const { services, said } = await apply([], { COMPOSE_FILE, ...more });
    expect(services[name]).toMatchObject({ image: expect.stringMatching(/:1$/), tty: true });
    expect(said).toContain('also using deploy/b.yaml');
    write('.env', `TAG=1\nCOMPOSE_FILE='${COMPOSE_FILE}'`);
    expect((await apply([], more)).services[name]).toMatchObject({ tty: true });
  });
});

test('reads variables from --env-file instead of .env, and the last file wins', async () => {
  write('one.env', 'TAG=2\nOTHER=$TAG');
  write('two.env', 'TAG=3');
  const tag = async (...flags: string[]) => (await apply(flags)).services['shop-db']?.image;
  expect(await tag('--env-file', 'one.env')).toBe('demo/db:2');
  expect(await tag('--env-file', 'one.env', '--env-file', 'two.env')).toBe('demo/db:3');
  expect((await apply([], { COMPOSE_ENV_FILES: 'two.env' })).services['shop-db']?.image).toBe(
    'demo/db:3',
  );
  expect((await apply(['--env-file', 'none.env'])).said).toContain('none.env');
});

test('ignores a directory named .env', async () => {
  rmSync(path.join(dir, '.env'));
  write('.env/bin/python', '');
  write('compose.yaml', 'services: { db: { image: db } }');
  expect((await apply([])).services['shop-db']?.image).toBe('db');
  rmSync(path.join(dir, 'compose.yaml'));
  expect((await apply([])).said).toContain('no Compose file found');
});

describe('profiles', () => {
  beforeEach(() =>
    write(
      'compose.yaml',
      'services:\n  db: { image: db }\n  admin: { image: admin, profiles: [tools], depends_on: [db] }',
    ),
  );

  test('are stored with the project when they are requested', async () => {
    const { services, params } = await apply(['--profile', 'tools']);
    expect(Object.keys(services)).toEqual(['shop-db', 'shop-admin']);
    expect(params['profiles']).toEqual(['tools']);
    expect((await apply([], { COMPOSE_PROFILES: 'tools' })).params['profiles']).toEqual(['tools']);
    expect((await apply([])).params).not.toHaveProperty('profiles');
  });

  test('stay enabled on later applies until they are cleared explicitly', async () => {
    const again = await apply([], {}, known(['tools']));
    expect(Object.keys(again.services)).toEqual(['shop-db', 'shop-admin']);
    expect(again.params).not.toHaveProperty('profiles');
    expect(again.said).toContain("pass `--profile ''` to disable it");
    const none = await apply(['--profile', ''], {}, known(['tools']));
    expect([Object.keys(none.services), none.params['profiles']]).toEqual([['shop-db'], []]);
  });

  test('are suggested if the project has no services without them', async () => {
    write('compose.yaml', 'services: { admin: { image: admin, profiles: [tools] } }');
    expect((await apply([])).said).toContain('enable one with --profile tools');
    expect(Object.keys((await apply([], {}, known(['tools']))).services)).toEqual(['shop-admin']);
  });
});

test('--strict turns a warning into an error with its line number', async () => {
  write('compose.yaml', 'services:\n  db:\n    image: db\n    oom_score_adj: 5');
  expect((await apply([])).code).toBe(0);
  const { code, said, params } = await apply(['--strict']);
  expect([code, params]).toEqual([2, {}]);
  expect(said).toContain('line 4: services.db.oom_score_adj is ignored');
  write('compose.yaml', 'services: { db: { image: db } }');
  expect((await apply(['--strict'])).code).toBe(0);
  write('site.yaml', 'apiVersion: trellis/v1');
  expect((await apply(['-f', 'site.yaml', '--strict'])).said).toContain(
    'applies only to Compose files',
  );
});

test('--empty also applies to a desired-state file', async () => {
  write('site.yaml', '{ "apiVersion": "trellis/v1" }');
  expect((await apply(['-f', 'site.yaml', '--empty'])).params).toMatchObject({ empty: true });
});

test('places a new project that needs a host port on a host where that port is free', async () => {
  write('compose.yaml', 'services: { hub: { image: x, network_mode: host, expose: [8123] } }');
  const taken = { ...host, ports: ['8123/tcp'] };
  const other = { ...host, name: 'h2', isSelf: false, ports: ['80/tcp'] };
  const beginOn = async (...hosts: ProjectGround['hosts'][number][]) =>
    (await apply([], {}, { ...bare, hosts })).params['beginOn'];
  expect(await beginOn(taken, other)).toBe('h2');
  expect(await beginOn({ ...host, ports: [] }, other)).toBe('h1');
  expect(await beginOn(taken, { ...other, ports: ['8123/tcp'] })).toBe('h1');
  // On h1 the port would keep reaching its current owner, and it would reach this project only on the other hosts.
  write('compose.yaml', 'services: { web: { image: x, ports: ["8123:80"] } }');
  expect(await beginOn(taken, other)).toBe('h2');
  write('compose.yaml', 'services: { web: { image: x, ports: ["127.0.0.1:8123:80"] } }');
  expect(await beginOn(taken, other)).toBe('h1');
  // If the Compose file lists no ports, the ports that the image exposes are used.
  const ground = { ...bare, hosts: [taken, other], declared: { x: ['8123/tcp'] } };
  write('compose.yaml', 'services: { hub: { image: x, network_mode: host } }');
  expect((await apply([], {}, ground)).params['beginOn']).toBe('h2');
  write('compose.yaml', 'services: { hub: { image: x, network_mode: host, expose: [9000] } }');
  expect((await apply([], {}, ground)).params['beginOn']).toBe('h1');
});

test('pins a project that mounts a host directory to this host, or to the requested host', async () => {
  write('compose.yaml', `services: { db: { image: db, volumes: ["${before}:/x"] } }`);
  const storage = ({ params }: Awaited<ReturnType<typeof apply>>) =>
    (JSON.parse(params['text'] as string) as { storage: { shop: object } }).storage.shop;
  const made = await apply([]);
  expect(storage(made)).toMatchObject({ placement: { policy: 'pinned', hosts: ['h1'] } });
  const missing = path.join(path.dirname(dir), 'data/rows');
  write('compose.yaml', `services: { db: { image: db, volumes: ["${missing}:/x"] } }`);
  expect((await apply(['--dry-run'])).said).toContain(`\`apply\` creates ${missing} on h1`);
  expect(existsSync(missing)).toBe(false);
  await apply([]);
  expect(existsSync(missing)).toBe(true);
  const other = { ...host, name: 'h2', isSelf: false };
  const there = await apply(['--begin-on', 'h2'], {}, { ...bare, hosts: [host, other] });
  expect(storage(there)).toMatchObject({ placement: { hosts: ['h2'] } });
});

test('rejects --begin-on for a project that runs elsewhere, with the reason or the command that moves it', async () => {
  write('compose.yaml', `services: { db: { image: db, volumes: ["${before}:/x"] } }`);
  const project = { role: 'main', mayMove: true, source: 'shop', runsOn: 'h1' };
  const roles = [{ name: 'main', hosts: ['h1', 'h2'] }];
  const other = { ...host, roles: ['main'], name: 'h2', isSelf: false, lacks: [before] };
  const hosts = [{ ...host, roles: ['main'], lacks: [] }, other];
  const placement = { policy: 'pinned', hosts: ['h1'] };
  const there = { project, roles, hosts, applied: { storage: { shop: { placement } } } };
  const refused = await apply(['--begin-on', 'h2'], {}, there);
  expect([refused.code, refused.params]).toEqual([3, {}]);
  expect(refused.said).toContain(`h2 does not have ${before}, which project shop uses`);
  expect((await apply([], {}, there)).code).toBe(0);
  write('compose.yaml', 'services: { db: { image: db } }');
  expect((await apply(['--begin-on', 'h2'], {}, there)).said).toContain(
    'shop already exists and stays on h1: run `trellis project move shop h2` to move it',
  );
});

test('omits settings that older hosts do not support until the feature level allows them', async () => {
  write('compose.yaml', 'services: { db: { image: db, pids_limit: 9, platform: linux/amd64 } }');
  const before = await apply([], {}, { ...bare, level: 3 });
  expect(before.services['shop-db']).not.toHaveProperty('pidsMax');
  expect(before.said).toContain(
    'you run `trellis env set level 4`: pidsMax of shop-db, platform of',
  );
  const now = await apply([], {}, { ...bare, level: 4 });
  expect(now.services['shop-db']).toMatchObject({ pidsMax: 9, platform: 'linux/amd64' });
  expect(now.said).not.toContain('level');
});
