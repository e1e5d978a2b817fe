/**
 * Tests unchanged Compose projects with passwords. h1 runs them and holds the vault, and h2 has another role. The tests
 * share the cluster and run in order.
 */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { OperatorRow } from '../../daemon/answers/operator.ts';
import type { SecretRow } from '../../plugins/secrets/operations/answers.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { containsValue, filesWithValue } from '../testbed/find-value.ts';
import { makeImage } from '../testbed/image.ts';

const random = (): string => randomBytes(15).toString('hex');
const [password, changed, key, token, literal, shared, old] = Array.from({ length: 7 }, random) as [
  string,
  string,
  string,
  string,
  string,
  string,
  string,
];

const common = 'image: demo/app:1, restart: always, stop_grace_period: 1s';
const shop = `services:
  db: { ${common}, env_file: db.env, environment: { DB_PASSWORD: '\${DB_PASSWORD:?}', PASSWORD_MIN_LENGTH: '8' },
    healthcheck: { test: 'test "$$DB_PASSWORD" = \${DB_PASSWORD}', interval: 1s },
    secrets: [key, empty, { source: shared, target: /etc/shared, uid: '103', mode: 0440 }] }
  web: { ${common}, environment: { URL: 'db://app:${literal}@db/shop' } }
secrets: { key: { file: ./key }, empty: { file: ./empty }, shared: { external: true } }
`;
const blog = `services:
  db: { ${common}, environment: [DB_PASSWORD], secrets: [key], volumes: ['data:/data', './site:/site', './app.ini:/app.ini'] }
volumes: { data: }
secrets: { key: { file: ./key } }
`;

let cluster: TestCluster;
const sh = (script: string): Promise<string> => cluster.bed.host(0).mustExec(script);
const write = (path: string, text: string): void =>
  cluster.bed.host(0).writeFile(`/root/${path}`, text);

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 2,
    roles: [['app'], ['other']],
    daemonEnv: relaxedTimeouts,
  });
  await cluster.json(0, ['host', 'set', 'h2', 'voter=never', '--wait']);
  await makeImage(cluster.bed.host(0), 'demo/app:1', { changes: ['VOLUME /cache'] });
}, 300_000);

afterAll(() => cluster?.destroy());

/** Everything that the commands have printed. */
let printed = '';

async function run(args: readonly string[], code = 0): Promise<string> {
  const result = await cluster.trellis(0, args);
  const output = result.stdout + result.stderr;
  printed += output;
  expect(result.code, `${output}\n${cluster.log(0).slice(-2_000)}`).toBe(code);
  return output;
}

const apply = (directory: string, ...flags: string[]): Promise<string> =>
  run(['apply', '-f', `/root/${directory}`, '--role', 'app', '--wait', '--watch', '0s', ...flags]);
const container = (service: string): string => `$(docker ps -qf label=trellis.service=${service})`;
const inside = (service: string, script: string): Promise<string> =>
  sh(`docker exec ${container(service)} sh -c '${script}'`);
const containers = (): Promise<string> =>
  sh(`echo ${container('shop-db')} ${container('shop-web')}`);
const secrets = async (): Promise<string[]> =>
  (await cluster.ask<SecretRow[]>(0, 'secret/ls')).map(({ name }) => name);

describe('a Compose project with passwords', { timeout: 180_000 }, () => {
  it('gets the same variables and files, and a second apply restarts nothing', async () => {
    write('shop/compose.yaml', shop);
    write('shop/.env', `DB_PASSWORD=${password}\n`);
    write('shop/db.env', `API_TOKEN=${token}\nMODE=fast\n`);
    write('shared', shared);
    await sh(
      `cd /root/shop; :>empty; printf '${key}\\0\\377\\n' >key; chown 7:8 key; chmod 640 key`,
    );
    const unknown = await cluster.trellis(0, ['apply', '-f', '/root/shop', '--role', 'app']);
    expect(unknown.stderr).toContain('there is no secret named shared');
    await run(['secret', 'put', 'shared', '/root/shared']);
    const output = await apply('shop');
    expect(output).toMatch(/^stored \d+ secrets$/m);
    const stored = await run(['secret', 'ls']);
    for (const name of ['DB_PASSWORD', 'db.API_TOKEN', 'empty', 'key', 'web.URL'])
      expect(stored).toContain(`shop.${name}`);
    const script =
      'echo $DB_PASSWORD $API_TOKEN $(cat /etc/shared); stat -c "%u:%g %a %s" /run/secrets/key /etc/shared';
    expect(await inside('shop-db', script)).toBe(
      `${password} ${token} ${shared}\n7:8 640 33\n103:0 440 30\n`,
    );
    expect(await inside('shop-db', 'cd /run/secrets; md5sum key empty')).toBe(
      await sh('cd /root/shop; md5sum key empty'),
    );
    expect(await inside('shop-web', 'echo $URL')).toBe(`db://app:${literal}@db/shop\n`);
    const before = await containers();
    expect(await apply('shop')).toContain('no changes needed');
    expect(await containers()).toBe(before);
  });

  it('rolls a changed password out to the services that use it', async () => {
    const web = await sh(`echo ${container('shop-web')}`);
    write('shop/.env', `DB_PASSWORD=${changed}\n`);
    expect(await run(['diff', '-f', '/root/shop'], 1)).toContain(
      'secrets/shop.DB_PASSWORD: new value',
    );
    await apply('shop');
    expect(await inside('shop-db', 'echo $DB_PASSWORD')).toBe(`${changed}\n`);
    expect(await sh(`echo ${container('shop-web')}`)).toBe(web);
  });

  it('keeps its values when it is applied without them, from its export or with --keep-secrets', async () => {
    write('export/compose.yaml', await run(['export', '--source', 'shop', '--format', 'compose']));
    expect(await run(['diff', '-f', '/root/export', '--prune'])).toContain('no differences');
    write('ci/shop/compose.yaml', shop.replace('PASSWORD_MIN_LENGTH', 'NEW'));
    await apply('ci/shop', '--keep-secrets', '--yes');
    expect(
      await inside(
        'shop-db',
        'echo $NEW $DB_PASSWORD $API_TOKEN $MODE; stat -c %u /run/secrets/key',
      ),
    ).toBe(`8 ${changed} ${token} fast\n7\n`);
  });

  it('that had readable passwords is rolled out once and keeps all its data', async () => {
    const files = {
      'compose.yaml': blog,
      '.env': `DB_PASSWORD=${old}`,
      key: 'k',
      'site/a': '1',
      'app.ini': '1',
    };
    for (const [name, text] of Object.entries(files)) write(`blog/${name}`, text);
    // This gives the same desired state as a release without secrets.
    await apply('blog', '--plain', '*');
    expect(await run(['diff', '-f', '/root/blog'])).toContain('no differences');
    const paths = '/data/a /cache/a /site/a /app.ini';
    await inside('blog-db', `for path in ${paths}; do echo written >$path; done`);
    expect(await apply('blog', '--secret', '*')).toContain(
      'blog.DB_PASSWORD and blog.key are recreated once',
    );
    expect(await inside('blog-db', `cat ${paths} /run/secrets/key; echo $DB_PASSWORD`)).toBe(
      `${'written\n'.repeat(4)}k${old}\n`,
    );
    expect(await apply('blog')).toContain('no changes needed');
  });

  it('shows no value to a viewer, to a host of another role, or in any output', async () => {
    const h2 = cluster.bed.host(1);
    const add = ['operator', 'add', 'vera', '--right', 'viewer'];
    const { code } = await cluster.json<{ code: string }>(0, add);
    const passphrase = 'copper-lantern-7-willow-tide';
    h2.writeFile('/run/code', code, 0o600);
    h2.writeFile('/run/passphrase', passphrase, 0o600);
    await eventually(
      async () =>
        (await cluster.ask<OperatorRow[]>(1, 'operator/ls')).some(({ name }) => name === 'vera'),
      { withinMs: 20_000, what: 'h2 knows the viewer' },
    );
    await cluster.json(1, [
      'operator',
      'enter',
      '--code-file',
      '/run/code',
      '--passphrase-file',
      '/run/passphrase',
    ]);
    const curl = 'curl -fsSk -H content-type:application/json https://127.0.0.1:8443/api/v1';
    const login = await h2.mustExec(
      `${curl}/operator/login -d '${JSON.stringify({ operator: 'vera', passphrase })}'`,
    );
    const bearer = `-H 'Authorization: Bearer ${(JSON.parse(login) as { token: string }).token}'`;
    const calls = [
      'desired/export',
      'plan/show',
      'history/ls',
      'audit/ls',
      'secret/ls',
      'cluster/status',
    ];
    const viewed = await h2.mustExec(
      calls.map((call) => `${curl}/${call} ${bearer} -d '{}'`).join(' && '),
    );
    const asked = await Promise.all(calls.map((call) => cluster.ask(0, call)));
    const texts = viewed + JSON.stringify(asked) + cluster.log(0) + printed;
    expect(viewed).toContain('shop.DB_PASSWORD');
    // The search finds the password that was once readable.
    expect(filesWithValue(h2.dir, old)).not.toEqual([]);
    const state = `${cluster.bed.host(0).rootPath}/var/lib/trellis`;
    expect(filesWithValue(state, old)).not.toEqual([]);
    for (const value of [password, changed, key, token, literal, shared]) {
      expect(containsValue(texts, value)).toBe(false);
      expect(
        [h2.dir, `${h2.rootPath}/run/trellis`, state].flatMap((dir) => filesWithValue(dir, value)),
      ).toEqual([]);
    }
  });

  it('loses its own secrets with --prune and down, but not an external one', async () => {
    write('shop/compose.yaml', shop.replace(/^ {2}web:.*\n/m, ''));
    await apply('shop', '--prune', '--yes');
    expect(await secrets()).toContain('shop.key');
    expect(await secrets()).not.toContain('shop.web.URL');
    await run(['down', '-f', '/root/shop', '--yes']);
    expect(await secrets()).toEqual(['blog.DB_PASSWORD', 'blog.key', 'shared']);
  });
});
