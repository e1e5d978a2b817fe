/** Tests that the variables, domains and backup schedule of a project survive its deployments, in a simulated cluster. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { stringify } from 'yaml';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { projectSettingPut } from '../../../crdt/file/project-settings.ts';
import { driftOf, fingerprintOf } from '../../../plugins/git/drift.ts';
import { recordPuts, sourcePut } from '../../../plugins/git/schema.ts';
import { Chained } from '../../page/chained.ts';
import { cli } from '../promotion/fixture.ts';

let chain: Chained;
let dir: string;
beforeEach(async () => {
  chain = await Chained.make(['prod']);
  dir = mkdtempSync(join(tmpdir(), 'trellis-settings-'));
});
afterEach(async () => {
  rmSync(dir, { recursive: true });
  await chain.world.stop();
});

const env = () => chain.view().services.get('shop-web')!.env;
const backup = () => chain.view().storage.get('shop')!.backup;
const git = () => chain.view().gitProjects!.get('shop')!;
const password = () => chain.view().secrets.get('shop.DB_PASSWORD')?.version;
const file = (name: string, text: string) => writeFileSync(join(dir, name), text, { mode: 0o600 });

async function run(line: string, isOk = true): Promise<string> {
  const { exit, error, out } = await cli(chain, line);
  expect(exit === 0, out + error).toBe(isOk);
  return out + error;
}

function compose(web: object, top = {}): void {
  const services = { web: { image: 'demo/web:1', expose: ['80'], ...web } };
  file('compose.yaml', stringify({ name: 'shop', services, ...top }));
}

const apply = (flags = '', isOk = true) =>
  run(`apply -f ${dir} --prune --yes --no-push ${flags}`.trim(), isOk);

function write(...puts: LeafPut[]): void {
  const { node } = chain.world.host(0);
  node.edit(chain.world.session({}), 'env/prod', { message: 'write', puts }, (result) =>
    expect(result).not.toBeInstanceOf(Error),
  );
  chain.world.pass(1_000);
}

/** Applies the files with the flags of a deployment from Git. */
const applyCommit = (isOk = true) =>
  apply(`--project shop --confine ${dir} --overwrite --keep-secrets`, isOk);

/** Records the present state as that of a commit. */
function followGit(): void {
  const lists = { paths: ['.'], envFiles: [], profiles: [] };
  const access = { hasCredentials: false, hostKey: '', deployKey: '', localImages: false };
  const source = { url: 'https://git.test/shop', branch: 'main', intervalMs: 60_000, role: null };
  write(
    sourcePut('shop', { ...source, ...lists, ...access }),
    ...recordPuts('shop', { fingerprint: fingerprintOf(chain.view(), 'shop') }),
  );
}

function addRepository(): Promise<unknown> {
  const repositories = { nas: { url: '/mnt/nas', passwordSecret: 'nas' } };
  return chain.apply('prod', { repositories, secrets: { nas: {} } }, { source: 'nas.yaml' });
}

/** Sends the request of the web UI's form. */
async function schedule(next: string | null): Promise<unknown> {
  const { storage } = await chain.call<{ storage: { shop: object } }>('desired/export', {
    format: 'json',
    source: 'shop',
  });
  const text = (shop: object) => JSON.stringify({ apiVersion: 'trellis/v1', storage: { shop } });
  const wanted = next === null ? undefined : { repository: 'nas', schedule: next };
  return await chain.call('desired/apply', {
    source: 'shop',
    was: text(storage.shop),
    text: text({ ...storage.shop, backup: wanted }),
  });
}

const setOfWeb = (...variables: object[]) =>
  chain.call('project/set-variables', {
    source: 'shop',
    variables: variables.map((one) => ({ service: 'shop-web', ...one })),
  });

test('deploys without .env from stored variables, and keeps all settings through commits and a rollback', async () => {
  const commit = (number: number, isOk = true) => {
    const environment = { URL: 'pg://u:${DB_PASSWORD}@db/${MODE:?}', [`ONLY_${number}`]: 'x' };
    compose({ env_file: '.env', environment });
    return applyCommit(isOk);
  };
  compose({ env_file: '.env' });
  expect(await applyCommit(false)).toContain('trellis project set-variables shop --from-file');
  file('local.env', "MODE=fast\nDB_PASSWORD='pa$s word'\nCOMPOSE_PROJECT_NAME=other\n");
  expect(await run(`project set-variables shop --from-file ${dir}/local.env`)).toContain(
    'DB_PASSWORD: stored as secret shop.DB_PASSWORD',
  );
  await commit(0);
  const [first, version] = [
    await chain.call<{ version: string }[]>('project/versions', { project: 'shop' }),
    password(),
  ];
  const secret = '{{secret.shop.DB_PASSWORD}}';
  const stored = { MODE: 'fast', DB_PASSWORD: secret, URL: `pg://u:${secret}@db/fast` };
  await addRepository();
  followGit();
  await schedule('0 3 * * *');
  await run('site add shop.test --service shop-web --tls off --no-wait --yes');
  expect(driftOf(chain.view(), 'shop')).toEqual([]);
  const expectSettings = (number: number): void => {
    expect(env()).toEqual({ ...stored, [`ONLY_${number}`]: 'x' });
    expect([backup()?.schedule, [...chain.view().sites.keys()], password()]).toEqual([
      '0 3 * * *',
      ['shop.test'],
      version,
    ]);
  };
  for (let number = 1; number <= 20; number++) {
    await commit(number);
    expectSettings(number);
  }
  await chain.call('project/rollback', { project: 'shop', to: first[0]!.version });
  expectSettings(0);
  await commit(20);
  expectSettings(20);
});

test('a changed variable of a Git project is deployed, is no drift, and outlives the next commit', async () => {
  compose({ env_file: '.env', environment: { A: 'file', B: 'file' } });
  await run('project set-variables shop MODE=slow OLD=1');
  await applyCommit();
  followGit();
  await setOfWeb(
    { name: 'A', value: 'form' },
    { name: 'B', value: null },
    { name: 'API_TOKEN', value: 'zq1' },
  );
  expect([env()['A'], driftOf(chain.view(), 'shop'), git().request]).toEqual(['form', [], '']);
  await run('project set-variables shop MODE=fast --unset OLD');
  expect(git().request).not.toBe('');
  await applyCommit();
  expect(env()).toEqual({ A: 'form', MODE: 'fast', API_TOKEN: '{{secret.shop.API_TOKEN}}' });
  await run('project set-variables shop --unset A --unset B');
  await applyCommit();
  expect(env()).toMatchObject({ A: 'file', B: 'file' });
});

test('a setting does not hide earlier drift', async () => {
  compose({});
  await apply();
  followGit();
  await chain.call('service/update', { service: 'shop-web', variables: { HOTFIX: '1' } });
  await setOfWeb({ name: 'A', value: 'form' });
  expect(driftOf(chain.view(), 'shop')).toEqual(['service shop-web']);
});

test('a commit removes the variables that it deletes, and keeps those of a missing env_file', async () => {
  const env_file = ['.env', 'app.env'];
  compose({ env_file, environment: { GONE: '${MODE}', OLD_TOKEN: 'zq1' } });
  file('.env', 'MODE=fast\nDB_PASSWORD=zq2');
  file('app.env', 'A=1\nB=2');
  await apply();
  rmSync(join(dir, '.env'));
  compose({ env_file });
  file('app.env', 'A=1');
  await applyCommit();
  await run('project set-variables shop NEW=1');
  await applyCommit();
  expect(Object.keys(env()).toSorted()).toEqual(['A', 'DB_PASSWORD', 'MODE', 'NEW']);
});

const storeShared = () => run('project set-variables shop DB_PASSWORD=zq1 MODE=fast');
const shared = { DB_PASSWORD: '{{secret.shop.DB_PASSWORD}}', MODE: 'fast' };
const optional = (path: string) => ({ env_file: [{ path, required: false }] });

test('only the .env of the project stands for all stored variables', async () => {
  await storeShared();
  mkdirSync(join(dir, 'sub'));
  const other = { image: 'demo/web:1', ...optional('.env') };
  file('sub/compose.yaml', stringify({ services: { included: other } }));
  file('sub/base.yaml', stringify({ services: { base: other } }));
  const services = {
    web: { ...other, ...optional('web.local.env') },
    nested: { ...other, ...optional('sub/.env') },
    extended: { extends: { file: 'sub/base.yaml', service: 'base' } },
    all: { ...other, ...optional('./sub/../.env') },
  };
  compose({}, { include: ['sub/compose.yaml'], services });
  for (const deploy of [apply, applyCommit]) {
    await deploy();
    const all = [...chain.view().services.values()].map((one) => [one.name, one.env]);
    expect(Object.fromEntries(all)).toEqual({
      'shop-web': {},
      'shop-nested': {},
      'shop-extended': {},
      'shop-included': {},
      'shop-all': shared,
    });
  }
});

test('a missing required env_file is an error until it is stored, and then gives only its own values', async () => {
  await storeShared();
  compose({ env_file: 'web.env' });
  const command = 'project set-variables shop --service shop-web --from-file';
  for (const said of [await apply('', false), await applyCommit(false)])
    expect(said).toContain(`trellis ${command} web.env`);
  file('copy', 'DB_PASSWORD=zq2\nLEVEL=1');
  const version = password();
  await run(`${command} ${dir}/copy`);
  const own = { DB_PASSWORD: '{{secret.shop.shop-web.DB_PASSWORD}}', LEVEL: '1' };
  for (const deploy of [applyCommit, applyCommit, apply]) {
    await deploy();
    expect([env(), password()]).toEqual([own, version]);
  }
  compose({ env_file: ['web.env', 'new.env'] });
  expect(await applyCommit(false)).toContain('new.env: no such file');
});

test('a missing env_file gets the variables of the project that are known to be its own', async () => {
  await storeShared();
  await chain.call('project/set-variables', {
    source: 'shop',
    envFile: 'a.env',
    variables: [{ name: 'A', value: '1' }],
  });
  file('b.env.example', 'B=\nUNUSED=');
  file('c.env', 'C=file\nD=file');
  compose({ env_file: 'c.env' });
  await apply();
  rmSync(join(dir, 'c.env'));
  compose({ env_file: ['a.env', 'b.env', 'c.env'] });
  await run('project set-variables shop B=2 C=3');
  expect(await apply('', false)).toContain('c.env: no such file');
  await run('project set-variables shop D=4');
  await apply();
  expect(env()).toEqual({ A: '1', B: '2', C: '3', D: '4' });
});

/** Leaves the service with all stored variables, as 0.4.0 did for a missing file. */
async function deployLeaked(record: readonly string[] | null): Promise<void> {
  await storeShared();
  file('web.env', 'A=1');
  compose({ env_file: ['.env', 'web.env'] });
  await apply();
  rmSync(join(dir, 'web.env'));
  write(projectSettingPut('shop', ['fromEnvFiles'], record));
}

test.each([
  { record: null, flags: '--keep-secrets', kept: { A: '1' } },
  { record: ['shop-web A ./web.env'], flags: '--keep-secrets', kept: { A: '1' } },
  { record: null, flags: '--keep-secrets --project shop --confine DIR', kept: {} },
  { record: [], flags: '', kept: {} },
])('removes the values that an optional env_file leaked, and says so: %j', async (one) => {
  await deployLeaked(one.record);
  compose(optional('web.env'));
  expect(await apply(one.flags.replace('DIR', dir))).toContain(
    'shop-web no longer gets stored variables that its files do not name: DB_PASSWORD and MODE',
  );
  expect(env()).toEqual(one.kept);
});

test('does not guess which stored variables of a running service belong to its required env_file', async () => {
  await deployLeaked(['shop-web A ./web.env']);
  compose({ env_file: 'web.env' });
  expect(await applyCommit(false)).toContain('--service shop-web --from-file web.env');
  file('copy', 'A=1\nMODE=slow');
  await run(`project set-variables shop --service shop-web --from-file ${dir}/copy`);
  await applyCommit();
  expect(env()).toEqual({ A: '1', MODE: 'slow' });
});

test('--keep-secrets does not keep a secret that the service no longer names', async () => {
  compose({ environment: { API_TOKEN: 'zq1' } });
  await apply();
  compose({});
  await apply('--keep-secrets');
  expect(env()).toEqual({});
});

test('stored variables override the files, which the plan says, and viewers see no values', async () => {
  compose({ env_file: 'app.env', environment: ['MODE', 'DB_PASSWORD', 'OTHER'] });
  file('.env', 'MODE=file\nDB_PASSWORD=zq1\nOTHER=1');
  file('app.env', 'LEVEL=file');
  await apply();
  await run('project set-variables shop MODE=stored-zq LEVEL=stored DB_PASSWORD=zq2 UNUSED=1');
  const version = password();
  const plan = await run(`plan -f ${dir}`);
  expect(plan).toContain('variables from .env: OTHER');
  expect(plan).toContain('stored variables override those in .env: DB_PASSWORD and MODE');
  await apply();
  expect([env(), password()]).toEqual([
    { MODE: 'stored-zq', LEVEL: 'stored', OTHER: '1', DB_PASSWORD: '{{secret.shop.DB_PASSWORD}}' },
    version,
  ]);
  await run('project set-variables shop LEVEL=next');
  expect(env()['LEVEL']).toBe('next');
  chain.world.addOperator('vera', [{ right: 'viewer', env: 'prod' }]);
  const seen = JSON.stringify([
    await chain.call('project/ground', { project: 'shop' }, { operator: 'vera' }),
    await chain.call('project/variables', { source: 'shop' }, { operator: 'vera' }),
  ]);
  expect([seen.includes('UNUSED'), seen.includes('zq')]).toEqual([true, false]);
  compose({});
  await apply('--overwrite');
  expect(password()).toBe(version);
});

test('a file that defines the backup schedule or a domain wins over the setting', async () => {
  await addRepository();
  compose({});
  await apply();
  await schedule('0 3 * * *');
  await run('site add shop.test --service shop-web --tls off --allow 10.0.0.0/8 --no-wait --yes');
  await apply();
  expect(backup()?.schedule).toBe('0 3 * * *');
  const sites = { 'shop.test': { service: 'web', tls: 'off' } };
  compose({}, { 'x-trellis': { backup: { repository: 'nas', schedule: '0 5 * * *' }, sites } });
  await apply();
  expect([backup()?.schedule, chain.view().sites.get('shop.test')?.allow]).toEqual([
    '0 5 * * *',
    undefined,
  ]);
  await expect(schedule(null)).rejects.toThrow('defines its backup schedule');
  expect(await run('site add shop.test --allow 10.0.0.0/8 --yes', false)).toContain('defines site');
  compose({});
  await apply();
  expect(backup()).toBeUndefined();
});

test.each([
  ['shop zq1', 'NAME=VALUE'],
  ['shop zq/1=x', "a variable's name"],
  ['shop A=1 --secret zq1', '--secret and --plain take'],
  ['Shop! A=1', 'not the name of a Compose project'],
])('refuses `project set-variables %s`', async (args, message) => {
  const said = await run(`project set-variables ${args}`, false);
  expect([said, said.includes('zq')]).toEqual([expect.stringContaining(message), false]);
});
