/** Tests the CLI in a directory that contains a Compose file. */
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { parseArgs } from '../../../daemon/cli/args.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import { commands } from '../../../daemon/commands/table.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { ProjectGround } from '../../../daemon/answers/project.ts';
import { fakeClient } from './fake-client.ts';
import type { Answer } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';
import type { Params } from '../../../daemon/commands/client.ts';

let dir: string;

beforeEach(() => {
  dir = path.join(mkdtempSync(path.join(tmpdir(), 'trellis-compose-')), 'shop');
  mkdirSync(path.join(dir, 'inner'), { recursive: true });
  write(
    'docker-compose.yml',
    'services: { db: { image: "demo/db:$TAG", volumes: ["./app.conf:/app.conf"] } }',
  );
  write('.env', 'TAG=1');
  write('app.conf', 'x');
});
afterEach(() => rmSync(path.dirname(dir), { recursive: true, force: true }));

const write = (name: string, text: string): void => writeFileSync(path.join(dir, name), text);
const host = {
  name: 'h1',
  roles: [],
  isSelf: true,
  isAlive: true,
  leaseFault: null,
  hasFiles: false,
};
const bare: ProjectGround = { project: null, roles: [], hosts: [host] };

const diff = (ground: ProjectGround, ...flags: string[]) =>
  sentBy('diff', 'desired/diff', ground, flags);

async function sentBy(
  command: string,
  call: string,
  ground: ProjectGround,
  flags: string[],
  more: Readonly<Record<string, Answer>> = {},
) {
  const terminal = fakeTerminal({});
  const client = fakeClient({
    'project/ground': () => ground,
    [call]: () => ({ changes: [] }),
    ...more,
  });
  const code = await runCli([command, '-f', dir, ...flags], terminal, () => client);
  const asked = client.asked.find((one) => one.call === call);
  const params: Params = asked?.params ?? {};
  const sent = JSON.parse((params['text'] as string | undefined) ?? '{}') as {
    services: Record<string, { role: string; image: string; mounts?: Record<string, string> }>;
    storage: { shop: object };
  };
  return { code, params, sent, said: terminal.stderr() };
}

test('sends a project as desired state under its name, with a default role if there is none', async () => {
  const { code, params, sent } = await sentBy('plan', 'plan/show', bare, ['--json']);
  expect(code).toBe(0);
  expect(params).toMatchObject({
    source: 'shop',
    fileName: 'docker-compose.yml',
    firstRole: 'main',
  });
  expect(sent.services['shop-db']).toMatchObject({ role: 'main', image: 'demo/db:1' });
});

test("uses the only role, requires a choice between several, and keeps a project's existing role", async () => {
  const web = { name: 'web', hosts: ['h1'] };
  const db = { name: 'db', hosts: ['h1'] };
  expect((await diff({ ...bare, roles: [web] })).sent.services['shop-db']?.role).toBe('web');
  const several = await diff({ ...bare, roles: [web, db] });
  expect([several.code, several.said]).toEqual([
    3,
    expect.stringContaining('several roles: web, db'),
  ]);
  expect(
    (await diff({ ...bare, roles: [web, db] }, '--role', 'db')).sent.services['shop-db']?.role,
  ).toBe('db');
  const project = { role: 'db', mayMove: true, source: 'shop' };
  expect((await diff({ ...bare, project, roles: [web, db] })).sent.services['shop-db']?.role).toBe(
    'db',
  );
});

test('keeps the data on one host and prints a note if no host can hold leases', async () => {
  const made = await diff({ ...bare, hosts: [{ ...host, leaseFault: 'no cgroups' }] });
  expect(made.sent.storage.shop).toEqual({ role: 'main', path: '/srv/trellis/shop' });
  expect(made.said).toContain(
    'cannot fail over to another host: no host supports failover (h1: no cgroups)',
  );
});

test('starts a new project on this host, or on the host that has data from an earlier project of that name', async () => {
  const [h2, h3] = ['h2', 'h3'].map((name) => ({ ...host, name, isSelf: false, hasFiles: true }));
  const plan = (...others: readonly (typeof host)[]) =>
    sentBy('plan', 'plan/show', { ...bare, hosts: [host, ...others] }, []);
  expect((await plan()).params).toMatchObject({ beginOn: 'h1' });
  const found = await plan(h2!);
  expect(found.params).toMatchObject({ beginOn: 'h2' });
  expect(found.said).toContain(
    'the project starts with the existing files on h2 in /srv/trellis/shop',
  );
  expect((await plan(h2!, h3!)).said).toContain('h2 and h3 have files from an earlier project');
  const dated = { ...h3!, filesUsedUntilMs: 86_400_000 };
  expect((await plan(h2!, dated)).said).toContain('h3 (in use until 1970-01-02T00:00:00.000Z)');
  // An offline host cannot be checked for existing data.
  const off = { ...h2!, isAlive: false, hasFiles: false };
  expect((await plan(off)).params).not.toHaveProperty('beginOn');
});

test('avoids a host where another service runs the same image with host networking', async () => {
  const begun = async (...ports: string[]) => {
    const hosts = [
      { ...host, ports },
      { ...host, name: 'h2', isSelf: false },
    ];
    return (await sentBy('plan', 'plan/show', { ...bare, hosts }, [])).params;
  };
  write('docker-compose.yml', 'services: { hub: { image: "demo/hub:1", network_mode: host } }');
  expect(await begun('host/demo/other:1')).toMatchObject({ beginOn: 'h1' });
  expect(await begun('host/demo/hub:1')).toMatchObject({ beginOn: 'h2' });
});

test('does not report a health check as missing if the image defines one', async () => {
  write(
    'docker-compose.yml',
    'services: { db: { image: "demo/db:1" }, web: { image: web, depends_on: { db: { condition: service_healthy } } } }',
  );
  const said = async (checks?: Readonly<Record<string, boolean>>) => {
    const asked: Params[] = [];
    const ground = (given: Params): ProjectGround => {
      asked.push(given);
      return checks === undefined ? bare : { ...bare, checks };
    };
    const made = await sentBy('diff', 'desired/diff', bare, [], { 'project/ground': ground });
    expect(asked[0]).toMatchObject({ checks: ['demo/db:1'] });
    return made.said;
  };
  expect(await said()).toContain('no health check (unless its image defines one)');
  expect(await said({ 'demo/db:1': false })).toContain(
    'but that service has no health check: it counts',
  );
  expect(await said({ 'demo/db:1': true })).not.toContain('health check');
});

test('reports errors in .env and in the Compose file together', async () => {
  write('.env', "TAG='a'b");
  write('docker-compose.yml', 'services: { db: { image: "demo/db:$TAG", tyt: true } }');
  const both = await diff(bare);
  expect(both.said).toContain('2 errors');
  expect(both.said).toContain('.env, line 1: TAG: unexpected text after the closing quote');
  expect(both.said).toContain('line 1: unknown field services.db.tyt; did you mean tty?');
  write('docker-compose.yml', 'services: { db: { image: "demo/db:$TAG" } }');
  expect((await diff(bare)).said).toContain(
    '.env is not valid: line 1: TAG: unexpected text after',
  );
});

test("reports a secret that the service's user cannot read", async () => {
  write('key', 'x');
  const of = async (mode: number, user: string, secret = 'key') => {
    chmodSync(path.join(dir, 'key'), mode);
    write(
      'docker-compose.yml',
      `services: { db: { image: x, user: ${user}, secrets: [${secret}] } }\nsecrets: { key: { file: ./key } }`,
    );
    return (await diff(bare)).said;
  };
  expect(await of(0o600, '"61005"')).toContain(
    'line 1: services.db.secrets refers to key, which user 61005 cannot read: ./key has mode 600 and a different owner; run `chmod o+r` on it',
  );
  for (const readable of [
    await of(0o644, '"61005"'),
    await of(0o600, '"0"'),
    await of(0o600, 'postgres'),
    await of(0o600, '"61005"', '{ source: key, uid: "61005" }'),
  ])
    expect(readable).not.toContain('cannot read');
});

test("reports a secret or config that the image's user or a named user may be unable to read", async () => {
  write('key', 'x');
  chmodSync(path.join(dir, 'key'), 0o600);
  const isReported = async (fields: string, users: Record<string, string> = {}) => {
    const top = 'secrets: { key: { file: ./key } }\nconfigs: { key: { file: ./key } }';
    write('docker-compose.yml', `services: { db: { image: x, ${fields} } }\n${top}`);
    const { code, said } = await diff({ ...bare, users }, '--strict');
    expect(code).toBe(0);
    return said.includes('write `{ source: key, mode: 0444 }`');
  };
  expect([
    await isReported('secrets: [key]', { x: 'app' }),
    await isReported('configs: [key]', { x: '61005' }),
    await isReported('secrets: [key], user: postgres', { x: '' }),
    await isReported('secrets: [{ source: key, mode: 0400 }], user: "61005"'),
    // The image has not been pulled or built yet.
    await isReported('secrets: [key]'),
    await isReported('secrets: [key], build: .', { x: '' }),
  ]).not.toContain(false);
  expect([
    await isReported('secrets: [key]', { x: '' }),
    await isReported('secrets: [key], user: root', { x: 'app' }),
    await isReported('secrets: [{ source: key, mode: 0444 }]', { x: 'app' }),
  ]).not.toContain(true);
});

test('rejects a project name that another source already uses', async () => {
  const project = { role: 'main', mayMove: true, source: 'site.yaml' };
  expect((await diff({ ...bare, project })).said).toContain('--project');
});

test('merges an override file as Compose would, and prints a note', async () => {
  write('compose.override.yaml', 'services: { db: { image: "demo/db:2", tty: $NO } }');
  const wrong = await diff(bare);
  expect(wrong.said).toContain('compose.override.yaml, line 1: services.db.tty must be');
  write('compose.override.yaml', 'services: { db: { image: "demo/db:2" } }');
  const made = await diff(bare);
  expect(made.sent.services['shop-db']?.image).toBe('demo/db:2');
  expect(made.said).toContain('also using compose.override.yaml');
  write('more.yml', 'services: { db: { image: "demo/db:3" } }');
  write('.env', 'TAG=1\nCOMPOSE_FILE=docker-compose.yml:more.yml');
  expect((await diff(bare)).sent.services['shop-db']?.image).toBe('demo/db:3');
  write('.env', 'TAG=1\nCOMPOSE_FILE=other.yml');
  expect((await diff(bare)).said).toContain(
    'COMPOSE_FILE refers to other.yml, which does not exist',
  );
});

test("plan suggests `site add` for another reverse proxy's virtual host until the site exists", async () => {
  write(
    'docker-compose.yml',
    'services:\n  web:\n    image: x\n    environment: [VIRTUAL_HOST=a.test]\n',
  );
  const said = async (sites: readonly object[]) =>
    (await sentBy('plan', 'plan/show', bare, ['--strict', '--json'], { 'site/ls': () => sites }))
      .said;
  expect(await said([])).toMatch(/line 4: .*trellis site add a\.test --service shop-web/s);
  expect(await said([{ name: 'a.test' }])).not.toContain('site add');
});

test("maps the daemon's validation errors to lines of the Compose file", async () => {
  write(
    'docker-compose.yml',
    'services:\n  db:\n    image: x\n  hc_g:\n    image: x\n    ports: ["8443:443"]\n',
  );
  const refuse = (path: string) => () => {
    const message = `${path}: port 8443 belongs to Trellis itself on h1; choose a different port`;
    const errors = [{ file: 'docker-compose.yml', line: 67, column: 3, path, message }];
    throw new ClusterError('FILE_INVALID', {
      file: 'docker-compose.yml',
      reason: 'line 67',
      errors,
    });
  };
  for (const [command, call] of [
    ['apply', 'desired/apply'],
    ['diff', 'desired/diff'],
    ['plan', 'plan/show'],
  ] as const) {
    const of = async (path: string) =>
      (await sentBy(command, call, bare, [], { [call]: refuse(path) })).said;
    const said = await of('services.shop-hc-g.ports[0].host');
    expect(said).toContain('line 6: services.hc_g.ports[0].host: port 8443 belongs to Trellis');
    expect(await of('storage.shop')).toContain(
      'was not applied because a port is already in use: storage.shop: port 8443',
    );
  }
});

test('reports an unset variable in a `.env` value once, even if a service also reads that file', async () => {
  write('.env', 'PASSWORD=a$bc\n');
  write('docker-compose.yml', 'services: { db: { image: "demo/db:1", env_file: .env } }');
  const { said } = await diff(bare);
  expect(said.match(/PASSWORD: the text after a \$/g)).toHaveLength(1);
});

test('rejects a variable that would become empty, unless it is explicitly set to empty', async () => {
  const text = (tail: string) =>
    `services: { db: { image: "demo/db:1", environment: { PASSWORD: ${tail} } } }`;
  write('docker-compose.yml', text('$PASSWORD'));
  const project = { role: 'main', mayMove: true, source: 'shop' };
  const services = { 'shop-db': { env: { PASSWORD: 'secret' } } };
  const ground = { ...bare, project };
  const apply = () =>
    sentBy('diff', 'desired/diff', ground, [], { 'desired/export': () => ({ services }) });
  const refused = await apply();
  expect([refused.code, refused.said]).toEqual([
    3,
    expect.stringContaining('applied are not set: PASSWORD'),
  ]);
  expect(refused.params).toEqual({});
  write('.env', 'PASSWORD=');
  expect((await apply()).params).toMatchObject({ source: 'shop' });
});

test('lists every missing variable if .env is empty, and uploads no file before failing', async () => {
  write('.env', '');
  const fields = (image: string) =>
    `services: { db: { image: "${image}", ports: ["\${WEB_PORT}:80"], environment: [PASSWORD], configs: [c] } }`;
  const top = '\nconfigs: { c: { content: "a=$OPTION" } }';
  write('docker-compose.yml', fields('demo/db:2') + top);
  const ports = [{ name: 'p80', container: 80, host: 8080, expose: 'public', reach: 'cluster' }];
  const before = { role: 'main', image: 'demo/db:1', follows: 'shop' };
  const apply = async (more: object) => {
    const client = fakeClient(
      {
        'project/ground': () => ({
          ...bare,
          project: { role: 'main', mayMove: true, source: 'shop' },
        }),
        'desired/export': () => ({ services: { 'shop-db': { ...before, ...more } } }),
        'desired/apply': () => ({ hash: null, pruned: [], pushed: [], plan: null }),
      },
      [{ type: 'result', data: null }],
    );
    const terminal = fakeTerminal({});
    const code = await runCli(['apply', '-f', dir], terminal, () => client);
    const sent = client.opened.filter(({ call }) => call === 'file/put');
    return { code, sent, said: terminal.stderr() };
  };
  const refused = await apply({ ports, env: { PASSWORD: 'secret' } });
  expect([refused.code, refused.sent]).toEqual([3, []]);
  expect(refused.said).toContain('when shop was last applied are not set: WEB_PORT, PASSWORD');
  expect((await apply({})).sent).toHaveLength(1);
});

test("reports changes to files that only seeded the project's storage, without treating them as a difference", async () => {
  write(
    'docker-compose.yml',
    'services: { web: { image: x, volumes: ["./html:/www", "./e:/e"] } }',
  );
  mkdirSync(path.join(dir, 'html'));
  write('html/index.html', 'one');
  mkdirSync(path.join(dir, 'e'));
  const project = { role: 'main', mayMove: true, source: 'shop', hasFiles: true };
  const again = (mounts: Record<string, string>) =>
    sentBy('diff', 'desired/diff', { ...bare, project }, [], {
      'desired/export': () => ({ services: { 'shop-web': { mounts } } }),
      'file/salt': () => ({ salt: 'ab'.repeat(16), names: [] }),
    });
  const begun = (await again({})).sent.services['shop-web']?.mounts ?? {};
  expect(begun).toEqual({
    '/www': expect.stringMatching(/^files\/html:begin=/),
    '/e': expect.stringMatching(/^files\/e:begin=/),
  });
  expect((await again(begun)).said).not.toContain('changed');
  write('html/index.html', 'two');
  const after = await again(begun);
  expect(after.sent.services['shop-web']?.mounts).toEqual(begun);
  expect(after.said).toContain('./html has changed in its contents');
  expect(after.said).toContain('`:ro`');
  // Mounting a different directory at the same path is an ordinary change.
  expect(
    (await again({ ...begun, '/www': 'files/site' })).sent.services['shop-web']?.mounts,
  ).not.toEqual(begun);
});

test('reports removed services, unused data and stopped services with the command to run next', async () => {
  const terminal = fakeTerminal({});
  const path = '/srv/trellis/shop/volumes/data';
  const answer = {
    hash: null,
    pruned: [],
    pushed: [],
    plan: null,
    seenBy: ['h1'],
    absent: ['service shop-web'],
    stopped: ['shop-db'],
    apart: [
      { network: 'back', service: 'shop-db', other: 'once' },
      { network: 'back', service: 'shop-web', other: 'once' },
      { network: 'back', service: 'shop-db', other: 'shop-web' },
      { network: 'front', service: 'shop-web', other: 'once' },
    ],
    unused: [{ path, service: 'shop-db', instead: '/srv/trellis/shop/volumes/db_data' }],
  };
  const client = fakeClient({ 'project/ground': () => bare, 'desired/apply': () => answer }, [
    { type: 'result', data: null },
  ]);
  expect(await runCli(['apply', '-f', dir], terminal, () => client)).toBe(0);
  const said = terminal.stdout();
  expect(said).toContain(`still deployed: run \`trellis apply -f ${dir} --prune\` to remove it`);
  expect(said).toContain(`without the data in ${path}`);
  expect(said).toContain('`trellis service start shop-db`');
  expect(said).toContain('once, shop-db and shop-web share network back but may run on different');
  expect(said).toContain('once and shop-web share network front but may run on different hosts');
  expect(said.split('on different hosts')).toHaveLength(3);
  expect(said).toContain('all services except stopped ones are running');
});

test('down deletes what the file created, after confirmation', async () => {
  const terminal = fakeTerminal({});
  const pruned = ['service shop-db', 'storage shop'];
  const answers = {
    'project/ground': () => bare,
    'desired/apply': () => ({ pruned }),
    'desired/export': () => ({ services: { 'shop-db': {} } }),
    'project/ls': () => [],
    'storage/ls': () => [
      { name: 'shop', id: 's', driver: 'sync', active: 'h2', path: '/srv/trellis/shop' },
    ],
  };
  const client = fakeClient(answers);
  expect(await runCli(['down', '-f', dir], terminal, () => client)).toBe(3);
  expect(terminal.stderr()).toContain('delete storage shop; its data is kept in /srv/trellis/shop');
  expect(await runCli(['down', 'shop', '--dry-run', '--json'], terminal, () => client)).toBe(0);
  expect(client.asked.at(-1)?.params).toMatchObject({ source: 'shop', dryRun: true });
  expect(await runCli(['down', 'shop', '--yes', '--json'], terminal, () => client)).toBe(0);
  const [taken, awaited] = client.asked.slice(-2);
  expect(taken?.params).toMatchObject({ source: 'shop', prune: true, overwrite: false });
  // The final wait uses an empty file without pruning, so it removes nothing and does not wait for remaining services
  // or busy hosts.
  expect(awaited?.params).toMatchObject({ source: 'shop', prune: false, wait: true, watchMs: 0 });
  expect(awaited?.params['text']).not.toContain('services');
  expect(terminal.stderr()).toContain(
    'the data in /srv/trellis/shop is kept on h2: `trellis apply`',
  );
  expect(terminal.stderr()).toContain('Standbys keep their replicas');
  expect(
    await runCli(['down', '--project', 'blog', '--yes', '--json'], terminal, () => client),
  ).toBe(0);
  expect(client.asked.at(-2)?.params).toMatchObject({ source: 'blog', prune: true });
  const changed = ['down', 'shop', '--overwrite', '--yes', '--json'];
  expect(await runCli(changed, terminal, () => client)).toBe(0);
  expect(client.asked.at(-2)?.params).toMatchObject({ prune: true, overwrite: true });
});

test('down finds a project by the last part of its path, and suggests `project ls` for an unknown name', async () => {
  const terminal = fakeTerminal({});
  const names = ['/srv/a/q1.yaml', '/srv/a/two.yaml', '/srv/b/two.yaml'];
  const client = fakeClient({
    'desired/apply': ({ source }) => ({
      pruned: names.includes(String(source)) ? ['service q'] : [],
    }),
    'project/ls': () => names.map((name) => ({ name })),
    'storage/ls': () => [],
  });
  const down = (name: string) => runCli(['down', name, '--yes', '--json'], terminal, () => client);
  for (const name of ['q1', 'q1.yaml']) {
    expect(await down(name)).toBe(0);
    expect(client.asked.at(-1)?.params).toMatchObject({ source: names[0] });
  }
  expect(await down('two')).toBe(3);
  expect(terminal.stdout()).toContain('/srv/b/two.yaml');
  expect(await down('shp')).toBe(4);
  expect(terminal.stdout()).toContain('trellis project ls');
});

describe('a second directory with the same name', () => {
  const from = (directory: string, isSelf = true): ProjectGround => {
    const origin = { host: isSelf ? 'h1' : 'h2', isSelf, directory };
    return { ...bare, project: { role: 'main', mayMove: true, source: 'shop', origin } };
  };
  const changes = [
    { path: 'services/shop-db/image', from: 'demo/db:0', to: 'demo/db:1' },
    { path: 'services/shop-web/role', from: null, to: 'main' },
  ];
  const applied = async (ground: ProjectGround, dry: object, ...flags: string[]) => {
    const terminal = fakeTerminal({ input: 'services: { db: { image: x } }' });
    const answers = {
      'project/ground': () => ground,
      'desired/apply': () => ({ hash: null, pruned: [], pushed: [], plan: null, ...dry }),
    };
    const client = fakeClient(answers, [{ type: 'result', data: null }]);
    const file = flags.includes('-f') ? [] : ['-f', dir];
    const code = await runCli(['apply', ...file, ...flags], terminal, () => client);
    const calls = client.asked.filter(({ call }) => call === 'desired/apply');
    return { code, said: terminal.stderr(), last: calls.at(-1)?.params };
  };

  test('is applied exactly as it was shown and confirmed', async () => {
    const plan = { id: 'ab12cd34ef56', steps: [], warnings: [], unplaceable: [] };
    const pruned = ['service shop-db'];
    const answers = {
      'project/ground': () => from(dir),
      'desired/apply': () => ({ hash: null, pruned, pushed: [], plan, changes: [] }),
      'desired/export': () => ({ services: { 'shop-db': {} } }),
      'project/ls': () => [],
      'storage/ls': () => [],
    };
    const client = fakeClient(answers, [{ type: 'result', data: null }]);
    for (const [argv, at] of [
      [['apply', '-f', dir, '--prune'], -1],
      // The last call is the one that waits for the containers to stop.
      [['down', 'shop'], -2],
    ] as const) {
      const terminal = fakeTerminal({ answers: ['y'] });
      expect(await runCli(argv, terminal, () => client)).toBe(0);
      const calls = client.asked.filter(({ call }) => call === 'desired/apply');
      expect([argv[0], calls.at(at)?.params['seenPlan']]).toEqual([argv[0], plan.id]);
    }
  });

  test('triggers a warning and a confirmation before it changes anything', async () => {
    const other = path.dirname(dir);
    const asked = await applied(from(other), { changes });
    expect([asked.code, asked.last?.['dryRun']]).toEqual([3, true]);
    expect(asked.said).toContain(`project shop was last applied from ${other} on h1`);
    expect(asked.said).toContain('--project NAME');
    expect(asked.said).toContain('  change service shop-db\n  add service shop-web\n');
    const yes = await applied(from(other), { changes }, '--yes');
    expect([yes.code, yes.last]).toEqual([0, expect.objectContaining({ directory: dir })]);
    expect((await applied(from(other), { changes: [] })).code).toBe(0);
    expect((await applied(from('/elsewhere', false), { changes })).code).toBe(3);
  });

  test('counts as the same project if it was moved, and only triggers a note if another host has the same path', async () => {
    const link = path.join(path.dirname(dir), 'link');
    symlinkSync(dir, link);
    for (const ground of [from(dir), from(`${dir}-before`), from(link)]) {
      const same = await applied(ground, { changes });
      expect([same.code, same.said]).toEqual([0, expect.not.stringContaining('last applied')]);
    }
    const images = { db: 'demo/other', blog: 'demo/blog' };
    const gone = from(`${dir}-before`);
    const other = { ...gone, project: { ...gone.project, images } } as typeof gone;
    const asked = await applied(other, { changes });
    expect([asked.code, asked.said]).toEqual([3, expect.stringContaining('last applied from')]);
    // Piped input has no directory, so it can be applied from anywhere.
    const piped = await applied(from('/'), { changes }, '-f', '-', '--project', 'shop');
    expect([piped.code, piped.last]).toEqual([0, expect.not.objectContaining({ directory: dir })]);
    const far = await applied(from(dir, false), { changes });
    expect([far.code, far.said]).toEqual([0, expect.stringContaining(`from ${dir} on h2`)]);
  });

  test('keeps its services when `down` runs in the first directory', async () => {
    const terminal = fakeTerminal({});
    const storage = { shop: { role: 'main', path: '/srv/trellis/shop' } };
    const blog = { role: 'main', image: 'x' };
    const services = { 'shop-db': { role: 'main', image: 'x' }, 'shop-blog': blog };
    const client = fakeClient({
      'project/ground': () => from(path.dirname(dir)),
      'desired/export': () => ({ apiVersion: 'trellis/v1', services, storage }),
      'desired/apply': () => ({ pruned: ['service shop-db'] }),
      'storage/ls': () => [],
    });
    expect(await runCli(['down', '-f', dir, '--yes', '--json'], terminal, () => client)).toBe(0);
    const { params } = client.asked.at(-2) ?? {};
    expect(params).toMatchObject({ source: 'shop', prune: true });
    expect(JSON.parse(params?.['text'] as string)).toEqual({
      apiVersion: 'trellis/v1',
      services: { 'shop-blog': blog },
      storage,
    });
    expect(terminal.stderr()).toContain(`last applied from ${path.dirname(dir)} on h1`);
    expect(terminal.stderr()).toContain(
      'keeping shop-blog, which this file does not define: run `trellis down',
    );
  });
});

describe('a renamed directory', () => {
  const two = 'services: { db: { image: "postgres:17" }, web: { build: . } }';
  const whole = { db: 'postgres', web: 'web' };
  const withOther = (directory: string, images: Record<string, string>) => {
    const other = { name: 'old', directory, services: Object.keys(images), images };
    return { ...bare, others: [other] };
  };
  const applied = async (directory: string, images: Record<string, string>, ...flags: string[]) => {
    const ground = withOther(directory, images);
    const answers = { 'image/ls': () => [] };
    const made = await sentBy('apply', 'desired/apply', ground, ['--dry-run', ...flags], answers);
    return made.said;
  };

  test('does not become a second, empty project unless --project requests that', async () => {
    write('docker-compose.yml', two);
    const refused = await applied(`${dir}-before`, whole);
    expect(refused).toContain('apply would fail: project old has the same services');
    expect(refused).toContain(
      `${dir}-before, which no longer exists; applying it as shop would create a second project`,
    );
    expect(refused).toContain('if it is the same project, use --project old');
    expect(refused).toContain('otherwise create a new one with --project shop');
    expect(await applied(`${dir}-before`, whole, '--project', 'shop')).not.toContain('old');
    // The project was applied from here with --project, which the user has now omitted, and its services have changed
    // since.
    const fewer = { ...whole, cache: 'redis' };
    expect(await applied(dir, fewer)).toContain('project old was applied from this directory');
    expect(await applied(path.dirname(dir), whole)).not.toContain('old');
  });

  test('is not suspected if another file in the directory defines the other project', async () => {
    write('docker-compose.yml', two);
    write('old.yaml', `name: old\n${two}`);
    expect(await applied(dir, whole)).not.toContain('old');
  });

  test('is a new project if only its service names match another project', async () => {
    write('docker-compose.yml', 'services: { db: { image: "redis:7" } }');
    for (const images of [{ db: 'postgres' }, { db: 'redis', web: 'wiki' }, {}])
      expect(await applied(`${dir}-before`, images)).not.toContain('old');
    const beside = await applied(dir, { db: 'postgres' });
    expect(beside).toContain('project old was also applied from this directory');
    expect(beside).not.toContain('would fail');
    const ground = withOther(`${dir}-before`, { db: 'postgres' });
    const { params } = await sentBy('apply', 'desired/apply', ground, []);
    expect(params['source']).toBe('shop');
  });

  test('is a new project, with a note, if its only service or most of its services match another project', async () => {
    write('docker-compose.yml', 'services: { db: { image: "redis:7" } }');
    const one = await applied(`${dir}-before`, { db: 'redis' });
    expect(one).toContain('shop is a new project; it resembles old, whose directory');
    expect(one).toContain('use `--project old` to keep its data');
    expect(one).not.toContain('would fail');
    write('docker-compose.yml', two);
    const most = await applied(`${dir}-before`, { ...whole, cache: 'redis' });
    expect(most).toContain('shop is a new project');
    expect(most).not.toContain('would fail');
  });

  test.each([
    ['`name:`', 'name: store\n', ''],
    ['COMPOSE_PROJECT_NAME', 'name: old\n', 'COMPOSE_PROJECT_NAME=store'],
  ])('is refused like a project that %s renames', async (_, name, dotEnv) => {
    write('docker-compose.yml', `${name}services: { db: { image: old-db }, web: { image: new } }`);
    write('.env', dotEnv);
    const { others } = withOther(dir, { db: 'db', web: 'previous' });
    for (const known of [{ others }, { othersElsewhere: others }]) {
      const ground = { ...bare, ...known };
      const refused = await sentBy('apply', 'desired/apply', ground, []);
      expect([refused.code, refused.params]).toEqual([3, {}]);
      expect(refused.said).toContain('change `name:` or COMPOSE_PROJECT_NAME to old');
      expect((await diff(ground)).said).toContain('apply would fail: project old was applied');
      expect((await diff(ground, '--project', 'store')).said).not.toContain('old');
      const answers = { 'desired/apply': () => ({ pruned: [] }) };
      const down = await sentBy('down', 'desired/export', ground, [], answers);
      expect(down.said).toContain('run `trellis down old`');
    }
  });

  test('makes `down` suggest the original project if the services match', async () => {
    write('docker-compose.yml', two);
    const terminal = fakeTerminal({});
    const client = fakeClient({
      'project/ground': () => withOther(`${dir}-before`, whole),
      'desired/export': () => ({}),
      'desired/apply': () => ({ pruned: [] }),
    });
    expect(await runCli(['down', '-f', dir], terminal, () => client)).toBe(3);
    expect(terminal.stderr()).toContain('if you meant that project, run `trellis down old`');
  });
});

test('without --file, diff uses the Compose file in this or a parent directory, and plan covers the cluster', async () => {
  const before = process.cwd();
  process.chdir(path.join(dir, 'inner'));
  try {
    const terminal = fakeTerminal({});
    const step = { kind: 'start', service: 'shop-db', slot: '0', host: 'h1', reason: '' };
    const plan = { id: 'a1', steps: [step], warnings: [], unplaceable: [] };
    const client = fakeClient({
      'project/ground': () => bare,
      'desired/diff': () => ({ changes: [] }),
      'plan/show': () => plan,
    });
    const run = (command: string) => runCli([command], terminal, () => client);
    await run('diff');
    expect(client.asked.at(-1)?.params).toMatchObject({ source: 'shop' });
    expect(await run('plan')).toBe(0);
    expect(client.asked.at(-1)?.params).toEqual({});
    expect(terminal.stderr()).toContain(
      'run `trellis plan -f ..` to see what the local Compose file',
    );
    expect(terminal.stdout()).toContain('Run `trellis plan apply a1` to apply this plan.');
  } finally {
    process.chdir(before);
  }
});

test('reports a password that is truncated at a $ with its line number, including in .env', async () => {
  write('.env', 'TAG=1\nPASSWORD=pa$word');
  expect((await diff(bare)).said).toContain('.env, line 2: PASSWORD: the text after a $');
});

test('reports a field that is invalid because of an unset variable, naming the variable and the missing .env', async () => {
  write('docker-compose.yml', 'services:\n  db:\n    image: "demo/db:${TAG}"');
  rmSync(path.join(dir, '.env'));
  const { code, said, params } = await diff(bare);
  expect([code, params]).toEqual([2, {}]);
  expect(said).toContain('line 3: services.db.image must be a valid image name');
  expect(said).toContain('line 3: variable TAG is not set and defaults to an empty string');
  expect(said).toContain(`there is no .env file in ${dir}`);
  write('.env', 'TAG=$VERSION');
  const half = (await diff(bare)).said;
  expect(half).toContain('.env, line 1: TAG: variable VERSION is not set');
  expect(half).not.toContain('there is no .env');
});

test('rejects a directory that is too large to upload and suggests a working alternative', async () => {
  write('docker-compose.yml', 'services: { db: { image: x, volumes: ["./data:/data"] } }');
  mkdirSync(path.join(dir, 'data'));
  write('data/rows', '');
  truncateSync(path.join(dir, 'data/rows'), 40 << 20);
  expect((await diff(bare)).code).toBe(0);
  truncateSync(path.join(dir, 'data/rows'), 129 << 20);
  const { code, said } = await diff(bare);
  const fill = 'trellis exec -T shop-db -- tar -C /data -x';
  expect(code).toBe(2);
  expect(said).toContain('./data is too large to distribute');
  expect(said).toContain('use a volume, `data:/data`');
  expect(said).toContain(`\`tar -C ./data -c . | ${fill}\``);
  const { command, params } = parseArgs(commands, fill.split(' ').slice(1));
  expect([command.words, params['cmd']]).toEqual([['exec'], ['tar', '-C', '/data', '-x']]);
});

test('uploads a writable mounted file again only if it has changed locally', async () => {
  const project = { role: 'main', mayMove: true, source: 'shop', hasFiles: true };
  const salt = { salt: 'ab'.repeat(16), names: [] };
  const again = (services: object, ground: ProjectGround = { ...bare, level: 4, project }) =>
    sentBy('diff', 'desired/diff', ground, [], {
      'desired/export': () => ({ services }),
      'file/salt': () => salt,
    });
  const first = await again({});
  const { services } = first.sent;
  expect(services['shop-db']).toMatchObject({ keeps: { '/app.conf': 'single/app.conf' } });
  const second = await again(services);
  expect(second.said).not.toContain('./app.conf');
  expect(second.sent.services).toEqual(services);
  write('app.conf', 'y');
  const third = (await again(services)).sent.services['shop-db'];
  expect(third).toMatchObject({ keeps: { '/app.conf': 'single/app.conf' } });
  expect(third).not.toEqual(services['shop-db']);
  // A host with an older release would mount the file read-only.
  const older = await again(services, { ...bare, level: 3, project });
  expect(older.sent.services['shop-db']).not.toHaveProperty('keeps');
  expect(older.said).toContain('you run `trellis env set level 4`: writes to /app.conf in shop-db');
});

test('reports an unset variable as a note, and a missing file as an error with its line before sending anything', async () => {
  write('.env', '');
  write('docker-compose.yml', 'services:\n  db:\n    image: demo/db:1\n    environment: [A=$NO]');
  expect((await diff(bare)).said).toContain('docker-compose.yml, line 4: variable NO is not set');
  write(
    'docker-compose.yml',
    'services:\n  db:\n    image: demo/db:1\n    volumes: ["./no.conf:/no.conf"]',
  );
  const missing = await diff(bare);
  expect([missing.code, missing.said]).toEqual([
    expect.any(Number),
    expect.stringContaining('line 4: services.db.volumes ./no.conf: no such file'),
  ]);
  expect(missing.params).toEqual({});
});
