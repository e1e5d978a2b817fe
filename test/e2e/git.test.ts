/** Deploys a project with a build and PostgreSQL from real Git servers to three hosts. */
import { createHmac } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { GitAdded, GitRow, Webhook } from '../../plugins/git/answers.ts';
import type { DeploymentRow } from '../../daemon/answers/deployment.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { importImage } from '../testbed/debian-image.ts';
import { forgeLogin, startForge, type Forge } from '../testbed/forge.ts';
import { webImage } from '../testbed/image.ts';
import { postgresImage } from '../testbed/postgres-image.ts';

const compose = `services:
  web:
    build: ../web
    ports: ['8080:80']
    restart: always
  db:
    image: postgres:15
    restart: always
    stop_signal: SIGINT
    environment: { POSTGRES_USER: shop, POSTGRES_PASSWORD: '\${DB_PASSWORD}' }
    volumes: ['data:/var/lib/postgresql/data']
volumes: { data: }
`;
const patience = { withinMs: 120_000, everyMs: 300 };
let cluster: TestCluster;
let forge: Forge;
let webhook: Webhook;
/** The host on which commands are typed. It is never the one that deploys. */
let at = 0;

const json = <T>(line: string) => cluster.json<T>(at, line.split(' '), 400_000);
const fails = async (line: string): Promise<string> => {
  const { code, stdout, stderr } = await cluster.trellis(at, line.split(' '));
  expect(code, stdout).not.toBe(0);
  return stdout + stderr;
};
const row = async () =>
  (await cluster.ask<GitRow[]>(at, 'git/ls')).find((one) => one.project === 'shop')!;
const until = (wanted: object) =>
  eventually(async () => expect(await row()).toMatchObject(wanted) ?? true, patience);
const page = async () =>
  (await forge.host.exec(`curl -sm3 ${cluster.bed.host(at).ip}:8080`)).stdout;
const sql = (text: string) =>
  cluster.bed
    .host(at)
    .mustExec(
      `trellis exec shop-db -- psql postgres://shop:marble-otter-5@127.0.0.1 -XAtc '${text}'`,
    );
const dockerfile = (more = '') => ({
  'web/Dockerfile': `FROM ${forge.registry}/base:1\nCOPY index.html /www/\n${more}`,
});
const messagesWith = (commit: string) =>
  forge.received('webhook').filter(({ text }) => text?.includes(commit.slice(0, 8)));
const applies = async (commit: string) =>
  (await cluster.ask<{ message: string }[]>(at, 'history/ls', { max: 200 })).filter(
    ({ message }) => message.startsWith('apply') && message.includes(commit.slice(0, 8)),
  );

async function push(files: Record<string, string>): Promise<string> {
  const commit = await forge.push('shop', files);
  const header = `X-Hub-Signature-256: sha256=${createHmac('sha256', webhook.secret).update('{}').digest('hex')}`;
  await forge.host.mustExec(['curl', '-fsSk', '-H', header, '-d', '{}', webhook.url]);
  return commit;
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, engines: true, daemonEnv: relaxedTimeouts });
  await cluster.waitVoters(3);
  forge = await startForge(cluster.bed);
  const host = cluster.bed.host(0);
  await webImage(host, `${forge.registry}/base:1`, 'base');
  await host.mustExec(`docker push ${forge.registry}/base:1`);
  await importImage(host, postgresImage, 'postgres:15');
  await json('image push postgres:15');
  await cluster.ask(0, 'channel/add', {
    name: 'team',
    type: 'webhook',
    afterMs: 0,
    secretUrl: `${forge.base}/webhook/TOKEN`,
  });
  await cluster.ask(0, 'secret/put', { name: 'shop.DB_PASSWORD', secretValue: 'marble-otter-5' });
}, 900_000);

afterAll(() => cluster?.destroy());

describe('a project from Git', { timeout: 480_000 }, () => {
  test('is deployed over SSH once the key is added, and its image and port are granted', async () => {
    const commit = await forge.push('shop', {
      'deploy/compose.yaml': compose,
      'web/index.html': 'one',
      ...dockerfile(),
    });
    const added = await json<GitAdded>(`git add shop ${forge.sshUrl('shop')} --path deploy`);
    at = added.host === 'h1' ? 1 : 0;
    await cluster.login(at);
    expect(await fails('git sync shop')).toContain('does not accept the SSH key');
    forge.allow(added.deployKey!);
    // No registry offers the image here, so it counts as one that an operator has pushed.
    expect(await fails('git sync shop')).toContain('trellis project grant shop --image postgres');
    await json('project grant shop --image postgres');
    expect(await fails('git sync shop')).toContain('trellis project grant shop --port 8080');
    await json('project grant shop --port 8080');
    webhook = await json('git webhook shop');
    expect(await json('git sync shop')).toMatchObject({ state: 'deployed', commit });
    expect(await page()).toBe('one');
    await eventually(() => sql('CREATE TABLE orders AS SELECT 42 AS id'), patience);
  });

  test('follows a push, and names its commit in the history and a notification', async () => {
    const commit = await push({ 'web/index.html': 'two' });
    await until({ state: 'deployed', commit });
    expect(await page()).toBe('two');
    expect(await applies(commit)).toMatchObject([{ operator: 'git-prod-shop' }]);
    await eventually(() => messagesWith(commit).length === 1, patience);
  });

  test('keeps running after each kind of broken commit, which is reported and tried once', async () => {
    const { commit } = await row();
    const broken: string[] = [];
    for (const [files, text] of [
      [{ 'deploy/compose.yaml': 'services: [' }, /compose.yaml.*line 1/s],
      [
        { 'deploy/compose.yaml': compose, ...dockerfile('RUN echo no such library; false') },
        /no such library/,
      ],
      [{ 'web/index.html': 'bad', ...dockerfile('CMD ["false"]') }, /previous version runs again/],
    ] as const) {
      broken.push(await push(files));
      await until({ state: 'failed', commit, problem: { text: expect.stringMatching(text) } });
      expect(await page()).toBe('two');
      await eventually(() => messagesWith(broken.at(-1)!).length > 0, patience);
    }
    await forge.host.mustExec([
      'curl',
      '-fsSk',
      '-H',
      `X-Gitlab-Token: ${webhook.secret}`,
      '-d',
      '{}',
      webhook.url,
    ]);
    expect(JSON.stringify(await cluster.ask(at, 'cluster/findings'))).toContain('failed to deploy');
    expect(broken.map((one) => messagesWith(one).length)).toEqual([1, 1, 1]);
    await until({
      state: 'deployed',
      commit: await push({ 'web/index.html': 'three', ...dockerfile() }),
    });
    expect(await applies(broken[2]!)).toHaveLength(1);
  });

  test('holds a commit that renames a volume, whose long build can be followed from another host', async () => {
    const { commit: good } = await row();
    const deployments = () =>
      cluster.ask<DeploymentRow[]>(at, 'project/deployments', { project: 'shop' });
    const commit = await push({
      'deploy/compose.yaml': compose.replaceAll(/\bdata:/g, 'pg:'),
      ...dockerfile('RUN seq 50000'),
    });
    await eventually(async () => (await deployments())[0]!.commit === commit, {
      ...patience,
      everyMs: 50,
    });
    const log = await cluster.bed
      .host(at)
      .mustExec('trellis project deployments shop --log --follow', { timeoutMs: 180_000 });
    expect(log.match(/(^| )\d+$/gm)!.length).toBeGreaterThanOrEqual(50_000);
    expect(log).toMatch(/volumes\/data \(\d.* MB\).*held\n$/s);
    expect(await row()).toMatchObject({ commit: good, isHeld: true, attemptedCommit: commit });
    await eventually(
      () => messagesWith(commit).some(({ text }) => text?.includes('is held')),
      patience,
    );
    expect(await sql('SELECT id FROM orders')).toBe('42\n');

    await json('project stop shop --wait --yes');
    await json('storage copy shop volumes/data volumes/pg --yes');
    expect(await fails('project deployments shop --confirm')).toContain('REFUSED_UNCONFIRMED');
    await json('project deployments shop --confirm --yes');
    await json('project start shop --wait');
    expect(await eventually(() => sql('SELECT id FROM orders'), patience)).toBe('42\n');
    await until({
      state: 'deployed',
      commit: await push({ 'web/index.html': 'two', ...dockerfile() }),
    });
    await until({ state: 'deployed', commit: await push({ 'web/index.html': 'three' }) });
  });

  test('is paused by a rollback, and held by a direct edit', async () => {
    await json('service rollback shop-web --wait');
    const commit = await push({ 'web/index.html': 'four' });
    expect(await fails('git sync shop')).toContain('admin rolled it back');
    expect(await page()).toBe('two');
    expect(await json('git resume shop')).toMatchObject({ state: 'deployed', commit });
    await json('service update shop-web --set-env HOTFIX=1 --wait');
    await push({ 'web/index.html': 'five' });
    expect(await fails('git sync shop')).toContain('changed outside Git (service shop-web)');
    expect(await row()).toMatchObject({ state: 'drifted', commit });
    await json('git sync shop --overwrite');
    expect(await page()).toBe('five');
    expect(JSON.stringify(await json('export --source shop'))).not.toContain('HOTFIX');
  });

  test('refuses a changed host key, and moves to HTTP only with the right password and branch', async () => {
    await forge.host.mustExec("cd /etc/forge; rm host*; ssh-keygen -q -t ed25519 -N '' -f host");
    expect(await fails('git sync shop')).toContain('has another host key');
    await json(`git add shop ${forge.sshUrl('shop')} --new-host-key`);
    const add = `git add shop ${forge.httpUrl('shop')} --credentials-file /root/login`;
    cluster.bed.host(at).writeFile('/root/login', 'deploy:expired');
    expect(await fails(add)).toContain('wrong or have expired');
    cluster.bed.host(at).writeFile('/root/login', `\uFEFF${forgeLogin}\r\n`);
    expect(await fails(`${add} --branch master`)).toContain('has no branch master');
    expect(await row()).toMatchObject({ state: 'deployed', url: forge.sshUrl('shop') });
    await json(`${add} --interval 10s`);
    await until({
      state: 'deployed',
      commit: await forge.push('shop', { 'web/index.html': 'six' }),
    });
    const visible = JSON.stringify([
      await json('audit'),
      await json('history --values'),
      [0, 1, 2].map((one) => cluster.log(one)),
    ]);
    for (const secret of [
      forgeLogin.slice(7),
      btoa(forgeLogin),
      webhook.secret,
      'trellistoken_',
      'PRIVATE KEY',
    ])
      expect(visible).not.toContain(secret);
  });

  test.each(['during the build', 'after the edit'])(
    'is deployed exactly once if its host loses power %s',
    async (moment) => {
      const index = Number((await row()).host!.slice(1)) - 1;
      const commit = await push({
        'web/index.html': moment,
        ...dockerfile('RUN head -c 40m /dev/urandom | sha256sum >/sum'),
      });
      const isThere = async () =>
        moment === 'after the edit'
          ? (await row()).commit === commit
          : (await cluster.bed.host(index).exec("pgrep -f '^docker build'")).code === 0;
      await eventually(isThere, { ...patience, everyMs: 20 });
      await cluster.bed.host(index).powerCut();
      await until({ state: 'deployed', commit });
      await eventually(async () => (await page()) === moment, patience);
      await cluster.powerOn(index);
      await cluster.waitReady(3, [0, 1, 2]);
      await cluster.waitAsDesired(at, 180_000);
      const polls = forge.httpLog().length;
      await eventually(() => forge.httpLog().length > polls, patience);
      expect(await row()).toMatchObject({ state: 'deployed', host: `h${index + 1}` });
      expect(await applies(commit)).toHaveLength(1);
      expect(await json('conflicts ls')).toEqual([]);
      expect(await sql('SELECT id FROM orders')).toBe('42\n');
    },
  );

  test('stays when its repository is removed', async () => {
    await json('git rm shop');
    expect([await json('token ls'), await json('secret ls trellis:')]).toEqual([[], []]);
    expect(await page()).toBe('after the edit');
  });

  test('starts from stored variables, and keeps its settings through 20 commits, a rollback and a resume', async () => {
    const host = cluster.bed.host(at);
    const commit = (number: number) =>
      forge.push('notes', {
        '.gitignore': '.env\n',
        'compose.yaml': `services:
  web:
    image: ${forge.registry}/base:1
    expose: ['80']
    init: true
    environment: { GREETING: '\${GREETING:?}', ONLY_${number}: x }
  db:
    image: postgres:15
    stop_signal: SIGINT
    env_file: .env
    volumes: ['data:/var/lib/postgresql/data']
volumes: { data: }
`,
      });
    const exported = () =>
      cluster.ask<{
        services: Record<string, { env: object }>;
        storage: { notes: { backup?: object } };
      }>(at, 'desired/export', { format: 'json', source: 'notes' });
    host.writeFile('/root/notes.env', 'GREETING=hello\nPOSTGRES_PASSWORD=cedar-finch-8\n');
    await json('project set-variables notes --from-file /root/notes.env');
    host.writeFile('/root/login', forgeLogin);
    // The cluster stores this image for another project.
    await json('project grant notes --image postgres');
    await commit(0);
    await json(`git add notes ${forge.httpUrl('notes')} --credentials-file /root/login`);
    const [first] = await json<{ version: string }[]>('project versions notes');

    await cluster.ask(at, 'secret/put', { name: 'nas-password', secretValue: 'amber-falcon-93' });
    await json('repository add nas /srv/backups --password-secret nas-password');
    const { notes } = (await exported()).storage;
    const backup = { repository: 'nas', schedule: '0 3 * * *' };
    const fileOf = (own: object) =>
      JSON.stringify({ apiVersion: 'trellis/v1', storage: { notes: own } });
    const form = { source: 'notes', was: fileOf(notes), text: fileOf({ ...notes, backup }) };
    await cluster.ask(at, 'desired/apply', form);
    await json('site add notes.test --service notes-web --tls off --no-wait --yes');

    const expectSettings = async (number: number): Promise<void> => {
      const { services, storage } = await exported();
      expect(services['notes-web']?.env).toEqual({ GREETING: 'hello', [`ONLY_${number}`]: 'x' });
      expect(storage.notes.backup).toEqual(backup);
      expect(await json('site ls')).toMatchObject([{ name: 'notes.test' }]);
    };
    for (let number = 1; number <= 20; number++) {
      const hash = await commit(number);
      expect(await json('git sync notes')).toMatchObject({ state: 'deployed', commit: hash });
      await expectSettings(number);
    }
    await json(`project rollback notes --to ${first!.version} --wait --yes`);
    await expectSettings(0);
    await json('git resume notes');
    await expectSettings(20);
    expect(await host.mustExec('trellis exec notes-db -- printenv POSTGRES_PASSWORD')).toBe(
      'cedar-finch-8\n',
    );
  });
});
