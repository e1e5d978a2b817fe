/** Tests the versions of a Compose project, rollbacks to them, and its export, in a simulated cluster. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { stringify } from 'yaml';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { projectText } from '../../../daemon/compose/compose-export.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { ProjectRollback, ProjectVersion } from '../../../daemon/answers/history.ts';
import type { PlanAnswer } from '../../../daemon/answers/edit.ts';
import { recordPuts, sourcePut } from '../../../plugins/git/schema.ts';
import { Chained } from '../../page/chained.ts';
import { cli } from '../promotion/fixture.ts';
import { localVariables } from '../../../crdt/file/project-origin.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

let chain: Chained;
let dir: string;
beforeEach(async () => {
  chain = await Chained.make(['prod']);
  dir = mkdtempSync(join(tmpdir(), 'trellis-versions-'));
});
afterEach(async () => {
  rmSync(dir, { recursive: true });
  await chain.world.stop();
});

const project = 'shop';
const lena = { operator: 'lena' };
const web = (tag: number, more = {}) => ({ image: `demo/web:${tag}`, expose: ['80'], ...more });
const service = () => chain.view().services.get('shop-web')!;
const versions = (more = {}, actor = {}) =>
  chain.call<ProjectVersion[]>('project/versions', { project, ...more }, actor);
const newest = async () => (await versions())[0]!.version;
const rollBack = (to: string, more = {}, actor = {}) =>
  chain.call<ProjectRollback>('project/rollback', { project, to, ...more }, actor);
const limitLena = () =>
  chain.world.addOperator('lena', [{ right: 'project', env: 'prod', project }]);

async function run(line: string, answers?: string[]): Promise<string> {
  const { exit, error, out } = await cli(chain, line, answers);
  expect(exit, error).toBe(0);
  return out + error;
}

async function deploy(services: object, more = {}, variables = ''): Promise<string> {
  writeFileSync(join(dir, 'compose.yaml'), stringify({ name: project, services, ...more }));
  writeFileSync(join(dir, '.env'), variables);
  await run(`apply -f ${dir}/compose.yaml --prune --yes --no-push`);
  return await newest();
}

function write(...puts: LeafPut[]): Promise<string> {
  const { node } = chain.world.host(0);
  node.edit(chain.world.session({}), 'env/prod', { message: 'write', puts }, (result) =>
    expect(result).not.toBeInstanceOf(Error),
  );
  chain.world.pass(1_000);
  return newest();
}

test('lists the edits of one project with their differences, without restarts', async () => {
  const first = await deploy({ web: web(1, { environment: { A: 'a', MODE: 'slow' } }) });
  const second = await deploy({ web: web(2, { environment: { A: 'a', MODE: 'fast' } }) });
  await deploy({ app: { image: 'demo/blog:1' } }, { name: 'blog' });
  await run('project restart shop');
  expect(await versions()).toMatchObject([
    { version: second, isCurrent: true, commit: null },
    { version: first, isCurrent: false },
  ]);
  expect(await versions({ max: 1 })).toHaveLength(1);
  expect(await run(`project versions shop ${second}`)).toContain(`
service shop-web (changed)
  - image: demo/web:1
  + image: demo/web:2
    environment:
  -   MODE: slow
  +   MODE: fast
`);
  expect(await run(`project rollback shop --to ${first} --dry-run`)).toContain('+   MODE: slow');
  chain.world.addOperator('lena', [{ right: 'viewer', env: 'prod' }]);
  for (const version of [first, second]) {
    const shown = JSON.stringify(await versions({ version }, lena));
    expect(shown).toContain('MODE');
    expect(shown).not.toMatch(/slow|fast/);
  }
});

test('returns to any version as previewed, and can be undone', async () => {
  const first = await deploy({ web: web(1), cache: web(8) });
  await deploy({ web: web(2), cache: web(8) });
  await deploy({ web: web(3), mail: web(9) });
  const images = () =>
    [...chain.view().services.values()].map((one) => `${one.source} ${one.image}`);
  const before = images();
  const { planned, diff } = await rollBack(first, { dryRun: true });
  expect(diff.map(({ action }) => action)).toEqual(['added', 'removed', 'changed']);
  await expect(rollBack(first, { seenPlan: '0'.repeat(12) })).rejects.toMatchObject({
    code: 'STALE',
  });
  expect(images()).toEqual(before);
  const { hash } = await rollBack(first, { seenPlan: planned!.id });
  expect(images()).toEqual(['shop demo/web:8', 'shop demo/web:1']);
  expect((await versions()).map(({ isCurrent }) => isCurrent)).toEqual([true, false, false, true]);
  expect((await rollBack(first)).hash).toBeNull();
  await chain.call('history/undo', { hash });
  expect(images()).toEqual(before);
});

test('restores the origins of variables despite `direct no`, and accepts a corrected file', async () => {
  const first = await deploy({ web: web(1, { environment: { MODE: '${MODE}' } }) }, {}, 'MODE=a');
  await deploy({ web: web(2, { environment: { MODE: 'b' } }) });
  await run('env set direct no');
  expect(await run(`project rollback shop --to ${first}`, ['y'])).toContain('+   MODE: a');
  expect(localVariables(chain.view(), 'shop-web')).toEqual(['MODE']);
  await run('env set direct yes');
  await deploy({ web: web(3) });
  expect(service().image).toBe('demo/web:3');
});

test('keeps storage, backup schedules and domains', async () => {
  const first = await deploy({ web: web(1) });
  const sites = { 'shop.test': { service: 'web', tls: 'off' } };
  await deploy({ web: web(2), api: web(9) }, { 'x-trellis': { sites } });
  await chain.apply(
    'prod',
    {
      repositories: { nas: { url: '/mnt/nas', passwordSecret: 'nas' } },
      secrets: { nas: {} },
    },
    { source: 'nas.yaml' },
  );
  await write({
    object: chain.view().storage.get(project)!.id,
    pointer: '/backup/repository',
    value: 'nas',
  });
  await chain.apply(
    'prod',
    { sites: { 'api.test': { service: 'shop-api', tls: 'off' } } },
    { source: 'api.yaml' },
  );
  await expect(rollBack(first)).rejects.toThrow('site api.test');
  await chain.apply('prod', {}, { source: 'api.yaml', prune: true });
  const { warnings } = await rollBack(first);
  expect(warnings?.join()).toMatch(
    /storage shop keeps its current settings.*site shop.test was added/,
  );
  expect(chain.view().storage.get(project)?.backup?.repository).toBe('nas');
  expect([...chain.view().sites.keys()]).toEqual(['shop.test']);
});

test('restores the previous value of a secret, and reports an older one', async () => {
  const services = { web: web(1, { environment: { API_TOKEN: '${API_TOKEN}' } }) };
  const value = () => chain.view().secrets.get('shop.API_TOKEN')!.version;
  const first = await deploy(services, {}, 'API_TOKEN=first-token');
  const [second, previous] = [await deploy(services, {}, 'API_TOKEN=second-token'), value()];
  await deploy(services, {}, 'API_TOKEN=third-token');
  for (const { hash, warnings } of [
    await rollBack(first),
    await rollBack(second, { keepSecrets: true }),
  ]) {
    expect(hash).toBeNull();
    expect(warnings?.[0]).toContain('secret shop.API_TOKEN is not rolled back');
  }
  expect((await rollBack(second)).warnings?.join()).toContain('--keep-secrets');
  expect(value()).toBe(previous);
  await deploy({ web: web(2) });
  await expect(rollBack(second)).rejects.toThrow('trellis secret put shop.API_TOKEN');
  await chain.call('secret/put', { name: 'shop.API_TOKEN', secretValue: 'new' });
  await rollBack(second);
  expect(service().env).toHaveProperty('API_TOKEN');
});

test('restores the content of images and mounted files, or refuses if it is gone', async () => {
  const stored = new Set<string>();
  const fetch = (hash: string) => Promise.reject(new ClusterError('BLOB_UNAVAILABLE', { hash }));
  chain.world.services.set('blobs', {
    has: (hash: string) => stored.has(hash),
    path: () => null,
    fetch,
  });
  await deploy({ web: web(1) });
  const build = (image: string, file: string) =>
    write(
      { object: 'settings', pointer: '/images/demo~1web:1', value: [image, `sha256:${image}`, 7] },
      { object: service().id, pointer: '/carries/~1etc~1app.conf', value: file },
    );
  const [image, file] = ['a'.repeat(64), 'b'.repeat(64)];
  const first = await build(image, file);
  const second = await build('c'.repeat(64), 'd'.repeat(64));
  const engineHas = (id: string) =>
    chain.world.services.set('runtime', {
      pushImage: async (reference: string) => ({
        reference,
        manifest: id,
        imageId: 'sha256:' + id,
        sizeBytes: 7,
      }),
    });
  await expect(rollBack(first)).rejects.toThrow('no longer has image demo/web:1');
  engineHas('e'.repeat(64));
  await expect(rollBack(first)).rejects.toThrow('its tag now names another image');
  engineHas(image);
  await expect(rollBack(first)).rejects.toThrow('still has a mounted file of shop-web');
  stored.add(file);
  await rollBack(first);
  expect(imageOf(service(), chain.view().images)?.manifest).toBe(image);
  expect(service().carries).toEqual({ '/etc/app.conf': file });
  stored.add('c'.repeat(64)).add('d'.repeat(64));
  await rollBack(second);
  expect(imageOf(service(), chain.view().images)?.manifest).toBe('c'.repeat(64));
});

test('shows the commit, restores a pinned digest and pauses deployments from Git', async () => {
  await deploy({ web: web(1) });
  const lists = { paths: [], envFiles: [], profiles: [] };
  const access = { localImages: false, hasCredentials: false, hostKey: '', deployKey: '' };
  await write(
    sourcePut(project, {
      url: 'https://git.test/shop',
      branch: 'main',
      intervalMs: 60_000,
      role: null,
      ...lists,
      ...access,
    }),
  );
  const pin = (digit: string) => `demo/web:1@sha256:${digit.repeat(64)}`;
  const commit = (digit: string) =>
    write(
      { object: service().id, pointer: '/imageVersion', value: pin(digit) },
      { object: service().id, pointer: '/env/BUILD', value: digit },
      ...recordPuts(project, { commit: digit.repeat(40), fingerprint: [] }),
    );
  const first = await commit('a');
  await commit('b');
  expect((await versions()).map((one) => one.commit?.[0])).toEqual(['b', 'a', undefined]);
  await rollBack(first);
  expect(service().imageVersion).toBe(pin('a'));
  expect(chain.view().gitProjects?.get(project)?.paused).toContain('rolled it back');
});

test('waits for approval', async () => {
  const first = await deploy({ web: web(1) });
  await deploy({ web: web(2) });
  chain.world.addOperator('lena', [{ right: 'operator', env: 'prod' }]);
  await chain.refused('env/set', { key: 'approval', value: 'plans' });
  const { approval } = await chain.call<PlanAnswer>('plan/show');
  await chain.call('plan/approve', { id: approval!.id }, lena);
  await expect(rollBack(first)).rejects.toMatchObject({ code: 'APPROVAL_NEEDED' });
  expect(chain.world.host(0).node.committedPlan()?.inputs.services[0]?.image).toBe('demo/web:2');
});

test('a limited operator stays within their project and its grants', async () => {
  const published = await deploy({ web: web(1, { ports: ['8080:80'] }) });
  const plain = await deploy({ web: web(2), cache: web(8) });
  await deploy({ web: web(3) });
  await deploy({ app: { image: 'demo/blog:1' } }, { name: 'blog' });
  const [other] = await versions({ project: 'blog' });
  limitLena();
  expect(await versions({}, lena)).toEqual(await versions());
  const forbidden = { code: 'FORBIDDEN' };
  await expect(versions({ project: 'blog' }, lena)).rejects.toMatchObject(forbidden);
  await expect(rollBack(other!.version, { project: 'blog' }, lena)).rejects.toMatchObject(
    forbidden,
  );
  await expect(versions({ version: other!.version }, lena)).rejects.toMatchObject({
    code: 'NOT_FOUND',
  });
  await expect(rollBack(published, {}, lena)).rejects.toMatchObject(forbidden);
  await rollBack(plain, {}, lena);
  expect(service().image).toBe('demo/web:2');
});

test('the export of a project does not depend on other objects, or on access to them', async () => {
  await deploy({ web: web(1) });
  await deploy({ app: { image: 'demo/blog:1' } }, { name: 'blog' });
  await run('role add lb --host h1 --yes');
  await chain.apply(
    'prod',
    { sites: { 'admin.test': { service: 'trellis' } } },
    { source: 'admin.yaml' },
  );
  await write({
    object: chain.view().services.get('blog-app')!.id,
    pointer: '/follows',
    value: 'missing',
  });
  limitLena();
  for (const actor of [{}, lena]) {
    const call = (name: string, params: object) => chain.call<never>(name, params, actor);
    expect(await projectText({ call }, project)).toContain('image: demo/web:1');
  }
  const call = async () =>
    ({ services: { web: { role: 'web', image: 'a', count: 'many' } } }) as never;
  await expect(projectText({ call }, project)).rejects.toThrow('services.web.count');
});
