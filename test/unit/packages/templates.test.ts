/** Tests catalogs and templates against a simulated cluster, with a real Git repository. */
import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { yieldToEventLoop } from '../../../daemon/operations/yielding.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { TemplateList } from '../../../plugins/packages/answers.ts';
import { credentials, serveRepositories, type Repositories } from '../../page/repositories.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';

const wiki = `# slogan: Pages that a team edits together.
# documentation: https://wiki.example.com/docs
# category: notes
# port: 3000
x-database: &database
  - DB_USER=$SERVICE_USER_DB
  - DB_PASSWORD=\${SERVICE_PASSWORD_DB}
services:
  admin:
    image: demo/admin:1
    environment: [SERVICE_URL_ADMIN_9000, 'WIKI=\${SERVICE_FQDN_WIKI}']
  wiki:
    image: demo/wiki:1
    entrypoint: start --key $SERVICE_HEX_64_KEY
    command: [serve]
    environment:
      <<: *database
      SERVICE_URL_WIKI:
      BASE: $SERVICE_URL_WIKI/pages
      DATABASE: postgres://$DB_USER:$SERVICE_PASSWORD_DB@db/$DB_NAME
      VERSION: 1.10
      MAIL: \${MAIL_HOST}
    volumes:
      - pages:/pages
      - /etc/localtime:/etc/localtime:ro
      - /srv/uploads:/uploads
      - { type: bind, source: ./start.sh, target: /start.sh, content: 'echo $HOME' }
  db:
    image: demo/db:1
    exclude_from_hc: true
    environment: ['NAME=\${DB_NAME:-wiki}', 'PASSWORD=$SERVICE_PASSWORD_DB']
`;

const only = (fields: string, more = ''): string =>
  `services: { app: { image: 'demo/app:1', ${fields} } }\n${more}`;

const hostile = {
  socket: [only('volumes: [/var/run/docker.sock:/var/run/docker.sock]'), 'container engine'],
  root: [only("volumes: ['/:/host']"), 'access to its host'],
  device: [
    only(
      'volumes: [v:/v]',
      'volumes: { v: { driver_opts: { o: bind, device: /srv/trellis/shop } } }',
    ),
    'access to its host',
  ],
  secret: [only("environment: { A: '{{secret.shop.KEY}}' }"), 'uses secret shop.KEY'],
  external: [
    only('secrets: [k]', 'secrets: { k: { external: true, name: shop.KEY } }'),
    'uses secret shop.KEY',
  ],
  network: [
    only('networks: [n]', 'networks: { n: { external: true, name: shop_default } }'),
    'uses network',
  ],
  image: ['services: { app: { image: shop-web } }', 'uses image shop-web'],
  domain: [
    only('expose: [80]', 'x-trellis: { sites: { bank.example.com: { service: app } } }'),
    'uses domain bank.example.com',
  ],
  'env-file': [only('env_file: /etc/hostname'), 'no such file'],
  include: [only('', 'include: [/etc/hostname]'), '/etc/hostname'],
  build: ['services: { app: { build: . } }', 'builds an image'],
  aliases: [
    `${Array.from({ length: 30 }, (_, i) => `x-${i}: &a${i} [${i ? `*a${i - 1}, *a${i - 1}` : 1}]`).join('\n')}\n${only('')}`,
    'aliases',
  ],
};

let world: PageWorld;
let repositories: Repositories;
let url: string;

async function run(line: string, answers = ['y']): Promise<string> {
  // A preview goes stale if the plan of the previous command is committed while it is shown.
  for (let step = 0; step < 20; step++) {
    world.pass(250);
    await yieldToEventLoop();
  }
  return (await runLine(world, line, { answers, stepMs: 1 })).output;
}
const view = () => world.host(0).node.envView();
const envOf = (service: string) => view().services.get(service)?.env;
const passwordOf = (project: string) =>
  view().secrets.get(`${project}.SERVICE_PASSWORD_DB`)?.version;

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['main'], startWallMs: Date.now() });
  world.addOperator('otto', [{ right: 'operator' }]);
  repositories = await serveRepositories(world);
  const files = {
    ...Object.fromEntries(
      Object.entries(hostile).map(([name, [text]]) => [name, `# ignore: true\n${text}`]),
    ),
    wiki,
    windows: `\uFEFF${wiki.replaceAll('\n', '\r\n')}`,
    licensed: only("environment: ['LICENSE=${LICENSE:?}', 'SIZE=${SIZE:?10}']"),
    tokens: only('environment: [A=$SERVICE_SUPABASEANON_KEY, B=$SERVICE_PASSWORD_JWT]'),
    settings: 'colors: [red]',
  };
  const named = Object.entries(files).map(([name, text]) => [
    `templates/compose/${name}.yaml`,
    text,
  ]);
  url = repositories.push(
    'catalog',
    Object.fromEntries(named),
    `ln -s ${repositories.top} outside; ln -s /etc/hostname templates/compose/link.yaml`,
  );
  const text =
    'apiVersion: trellis/v1\nsecrets: { shop.KEY: { generate: 32 } }\nservices: { shop-web: { role: main, image: shop-web } }';
  await world.call('desired/apply', { text, source: 'shop', noPush: true });
  await world.open();
});

afterAll(async () => {
  repositories.stop();
  await world.stop();
});

test('there is no catalog until an admin adds one', async () => {
  expect(await run('project templates')).toContain('no catalogs');
  await expect(
    world.call('project/catalog', { name: 'apps', url, credentials }, { operator: 'otto' }),
  ).rejects.toMatchObject({ code: 'FORBIDDEN' });
  await expect(world.call('project/catalog', { name: 'apps', url })).rejects.toThrow(
    'needs credentials',
  );
  expect(await world.call('project/catalog', { name: 'apps', url, credentials })).toMatchObject({
    count: 4,
    branch: 'main',
    path: 'templates/compose',
  });
  const { templates } = await world.call<TemplateList>('project/templates', { word: 'TEAM' });
  expect(templates).toMatchObject([
    { name: 'apps/wiki', description: 'Pages that a team edits together.', category: 'notes' },
    {
      name: 'apps/windows',
      description: 'Pages that a team edits together.',
      url: 'https://wiki.example.com/docs',
    },
  ]);
});

test('a catalog reads nothing outside its repository', async () => {
  repositories.push('other', { 'private.yaml': only('') });
  for (const path of ['outside/other', '../../../other'])
    await expect(
      world.call('project/catalog', { name: 'more', url, credentials, path }),
    ).rejects.toThrow('no Compose files');
});

test.each(['wiki', 'windows'])(
  'the template %s becomes a project with secrets, sites and failover',
  async (name) => {
    expect(await run(`import apps/${name}`)).toContain('needs a domain');
    const line = `import apps/${name} --domain ${name}.example.com --set MAIL_HOST=smtp`;
    expect(await run(line, ['n'])).toContain(`routes to ${name}-wiki:3000`);
    expect(
      view().services.has(`${name}-wiki`) || view().secrets.has(`${name}.SERVICE_PASSWORD_DB`),
    ).toBe(false);
    expect(await run(line)).not.toMatch(/^error/m);
    const [user, password] = [
      envOf(`${name}-wiki`)!['DB_USER'],
      `{{secret.${name}.SERVICE_PASSWORD_DB}}`,
    ];
    expect(user).toMatch(/^[a-z]{16}$/);
    expect(view().services.get(`${name}-wiki`)).toMatchObject({
      entrypoint: ['start'],
      command: ['--key', `{{secret.${name}.SERVICE_HEX_64_KEY}}`, 'serve'],
      env: {
        BASE: `https://${name}.example.com/pages`,
        DATABASE: `postgres://${user}:${password}@db/wiki`,
        VERSION: '1.10',
        MAIL: 'smtp',
      },
      mounts: { '/pages': 'volumes/pages:image', '/uploads': 'files/srv/uploads' },
    });
    expect(envOf(`${name}-db`)).toEqual({ NAME: 'wiki', PASSWORD: password });
    expect(view().sites.get(`admin-${name}.example.com`)).toMatchObject({
      service: `${name}-admin`,
    });
    expect(view().storage.get(name)).toMatchObject({ driver: 'sync', isExclusive: true });
    const archive = readFileSync(
      join(repositories.top, view().services.get(`${name}-wiki`)!.carries!['/start.sh']!),
      'latin1',
    );
    expect(archive).toMatch(/0000755.*echo \$HOME/s);
  },
);

test('an update keeps the values and domains, and a removal keeps them for the data', async () => {
  const [env, password] = [envOf('wiki-wiki'), passwordOf('wiki')];
  expect(await run('import apps/wiki')).toContain('update it with `--project wiki`');
  expect(await run('import apps/wiki --project wiki')).not.toMatch(/^error/m);
  expect([envOf('wiki-wiki'), passwordOf('wiki')]).toEqual([env, password]);
  await run('down wiki --yes');
  expect(envOf('wiki-wiki')).toBeUndefined();
  await run('import apps/wiki');
  expect([envOf('wiki-wiki'), passwordOf('wiki')]).toEqual([env, password]);
});

test('an update can change a domain and a password', async () => {
  const password = passwordOf('wiki');
  await run(
    'import apps/wiki --project wiki --domain docs.example.com --tls off --set SERVICE_PASSWORD_DB=another-one',
  );
  expect(envOf('wiki-wiki')).toMatchObject({ BASE: 'http://docs.example.com/pages', MAIL: 'smtp' });
  expect([view().sites.has('wiki.example.com'), view().sites.has('docs.example.com')]).toEqual([
    false,
    true,
  ]);
  expect(passwordOf('wiki')).not.toBe(password);
  expect(await run('export')).not.toContain('another-one');
});

test('a template replaces no other project or site', async () => {
  for (const project of ['shop', 'wiki'])
    expect(await run(`import apps/licensed --project ${project} --set LICENSE=1`)).toContain(
      `project ${project} already exists`,
    );
  expect(await run('import apps/wiki --project second --domain docs.example.com')).toContain(
    'may not replace site docs.example.com',
  );
  expect(view().sites.get('docs.example.com')?.service).toBe('wiki-wiki');
});

test('required variables are asked for, and a mistyped one is refused', async () => {
  expect(await run('project templates apps/licensed')).toContain(
    'trellis import apps/licensed --set LICENSE=VALUE`',
  );
  expect(await run('import apps/licensed')).toContain('needs a value for LICENSE;');
  expect(await run('import apps/licensed --set LICENCE=1')).toContain('has no variable LICENCE');
  await run("import apps/licensed --set 'LICENSE=a $b {{c}}'");
  expect(envOf('licensed-app')).toEqual({ LICENSE: 'a $b {{braces}}c}}', SIZE: '10' });
});

test('a generated token is signed with the key of its project', async () => {
  const { signToken } = await import('../../../plugins/packages/templates/generated.ts');
  const [head, claims = '', signature] = signToken('SERVICE_SUPABASEANON_KEY', 'key').split('.');
  expect(signature).toBe(
    createHmac('sha256', 'key').update(`${head}.${claims}`).digest('base64url'),
  );
  expect(JSON.parse(Buffer.from(claims, 'base64url').toString())).toMatchObject({ role: 'anon' });
  const { secrets } = await world.call<ApplyAnswer>('package/import', {
    name: 'apps/tokens',
    dryRun: true,
  });
  expect(secrets).toEqual(['tokens.SERVICE_PASSWORD_JWT', 'tokens.SERVICE_SUPABASEANON_KEY']);
});

test.each(Object.entries(hostile))(
  'even for an admin, a template is confined: %s',
  async (name, [, cause]) => {
    await expect(world.call('package/import', { name: `apps/${name}` })).rejects.toThrow(cause);
    expect(view().services.has(`${name}-app`)).toBe(false);
  },
);

test('a grant, or an admin with --privileged, widens the limits', async () => {
  const params = { name: 'apps/socket', privileged: true };
  await expect(world.call('package/import', params, { operator: 'otto' })).rejects.toMatchObject({
    code: 'FORBIDDEN',
  });
  await world.call('package/import', params);
  await run('project grant secret --secret shop.KEY');
  await world.call('package/import', { name: 'apps/secret' }, { operator: 'otto' });
  expect(['socket-app', 'secret-app'].filter((name) => view().services.has(name))).toHaveLength(2);
});

test('removing a catalog keeps its projects', async () => {
  await run('project catalog apps --rm');
  expect(await run('import apps/wiki --project wiki')).toContain('no file or catalog');
  expect(view().services.has('wiki-wiki')).toBe(true);
});
