/** Tests `trellis git inspect` against a simulated cluster, with real repositories. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { GitInspection } from '../../../plugins/git/answers.ts';
import { credentials, serveRepositories, type Repositories } from '../../page/repositories.ts';
import { PageWorld } from '../../page/world.ts';

let world: PageWorld;
let repositories: Repositories;
let count = 0;

function inspect(files: Record<string, string>, more = {}, script = ':'): Promise<GitInspection> {
  const url = repositories.push(`repository-${count++}`, files, script);
  return world.call('git/inspect', { project: 'shop', url, credentials, ...more });
}

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 1, roles: ['main'], startWallMs: Date.now() });
  repositories = await serveRepositories(world);
  await world.call('project/set-variables', {
    source: 'shop',
    variables: [{ name: 'API_KEY', value: 'stored-1' }],
  });
  await world.open();
});

afterAll(async () => {
  repositories.stop();
  await world.stop();
});

test('lists all variables at once, also those of included files and examples', async () => {
  const found = await inspect(
    {
      'deploy/compose.yaml': `include: [db/db.yaml]
services:
  web:
    build: .
    env_file: web.env
    ports: ['\${PORT:-8080}:3000']
    environment: ['URL=postgres://app:\${PW}@db', 'NAME=$SHOP_NAME', 'PRICE=$$5', SESSION_SECRET, API_KEY, MODE=$MODE]`,
      'deploy/Dockerfile': 'FROM scratch\nEXPOSE 9000\n',
      'deploy/.env': 'MODE=fast\r\n',
      'deploy/web.env.example': 'MAIL_HOST=smtp.example.com\nMAIL_PASSWORD=secret\n',
      'deploy/db/db.yaml':
        "services: { db: { build: ., environment: { A: '${DB_PASSWORD:?choose one}' } } }",
    },
    {},
    'git checkout -qb trunk',
  );
  expect(found).toMatchObject({
    branch: 'trunk',
    paths: ['deploy'],
    problems: [],
    grants: [{ kind: 'port', name: '8080' }],
  });
  expect(found.services).toContainEqual({ name: 'web', ports: [3000, 9000] });
  const rows = found.variables.map(({ name, state, isSecret, value, hint }) =>
    [name, state, isSecret && 'secret', value, hint].filter(Boolean).join(' '),
  );
  expect(rows.toSorted()).toEqual([
    'API_KEY stored secret',
    'DB_PASSWORD required secret choose one',
    'MAIL_HOST missing Example: smtp.example.com',
    'MAIL_PASSWORD missing secret',
    'MODE default fast',
    'PORT default 8080',
    'PW required secret',
    'SESSION_SECRET required secret',
    'SHOP_NAME missing',
  ]);
});

test('with values, it finds the grants and problems that depend on them', async () => {
  const files = (more: string) => ({
    'compose.yml': `services: { web: { build: ., ports: ['\${PORT:?}:80'], ${more} } }`,
  });
  expect(await inspect(files(''))).toMatchObject({ grants: [], problems: [] });
  expect((await inspect(files(''), { set: { PORT: '81' } })).grants).toEqual([
    { kind: 'port', name: '81' },
  ]);
  const labeled = await inspect(files("labels: { a: '$DB_PASSWORD' }"), {
    set: { PORT: '81', DB_PASSWORD: 'wren-17-copper' },
  });
  expect(labeled.problems).toEqual([expect.stringContaining('labels uses DB_PASSWORD')]);
  const privileged = await inspect(files('privileged: true'), { set: { PORT: '81' } });
  expect(privileged.problems).toEqual([expect.stringContaining('full access to its host')]);
});

test.each([
  [
    'a link',
    { 'compose.yaml': 'services: { web: { build: . } }' },
    'ln -s /etc/hostname .env',
    'outside the repository',
  ],
  [
    'an env_file',
    { 'compose.yaml': 'services: { web: { build: ., env_file: /etc/hostname } }' },
    ':',
    'outside the repository',
  ],
  [
    'a Dockerfile',
    { 'compose.yaml': 'services: { web: { build: ../.. } }' },
    ':',
    'outside the repository',
  ],
  ['a large file', { 'compose.yaml': `#${'x'.repeat(300_000)}` }, ':', 'exceeds 256 KiB'],
  ['no file', { Dockerfile: '' }, ':', 'has no compose.yaml'],
  ['two files', { 'a/compose.yaml': '', 'b/compose.yaml': '' }, ':', 'in a and b'],
])('refuses a repository with %s', async (_, files, script, cause) => {
  await expect(inspect(files, {}, script)).rejects.toThrow(cause);
});

test('only an admin may make a host read a repository', async () => {
  world.addOperator('otto', [{ right: 'operator' }]);
  const params = { project: 'shop', url: 'http://127.0.0.1:1/a.git' };
  await expect(world.call('git/inspect', params, { operator: 'otto' })).rejects.toMatchObject({
    code: 'FORBIDDEN',
  });
});
