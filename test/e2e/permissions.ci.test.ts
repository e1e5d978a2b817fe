/** Tries every command, route and stream of a production host over HTTPS, as each kind of operator and without a login. */
import { globSync, readFileSync } from 'node:fs';
import { base32nopad } from '@scure/base';
import fastify from 'fastify';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { addRoutes } from '../../daemon/api/routes.ts';
import { systemClock } from '../../daemon/base/clock.ts';
import { allOperations } from '../../daemon/operations/all-operations.ts';
import { totpCode } from '../../daemon/trust/second-factor.ts';
import { eventually } from '../await.ts';
import { domain, publishApi } from '../testbed/api-site.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import {
  commandAccess,
  limitedCommands,
  mountAccess,
  routeAccess,
  type Needed,
} from '../testbed/expected-access.ts';
import { httpsClient, type Reply, type Send } from '../testbed/https-client.ts';

const passphrase = 'copper-lantern-7-willow-tide';
const people: Readonly<Record<string, { right: string; env?: string; projects?: string[] }>> = {
  lena: { right: 'operator', env: 'prod', projects: ['shop'] },
  vera: { right: 'viewer', env: 'prod' },
  otto: { right: 'operator', env: 'prod' },
  stan: { right: 'operator', env: 'staging' },
  sadie: { right: 'admin', env: 'staging' },
  paula: { right: 'admin', env: 'prod' },
  alma: { right: 'admin' },
};
const callers = ['nobody', ...Object.keys(people)];
const tokens = new Map<string, string>();
const operations = allOperations({ clock: systemClock } as never).map((one) => ({
  ...one,
  name: `${one.group}/${one.command}`,
}));
/** No command has this parameter. The bus authorizes first, so a call that is allowed ends before it does anything. */
const unknown = { unknownParameter: true };
let cluster: TestCluster;
let send: Send;

const bearer = (who: string) =>
  tokens.has(who) ? { authorization: `Bearer ${tokens.get(who)}` } : {};
const basic = (who: string, pass = passphrase) => ({
  host: domain,
  ...(who in people && { authorization: `Basic ${btoa(`${who}:${pass}`)}` }),
});
const call = (who: string, name: string, params: object = {}) =>
  send(`POST /api/v1/${name}`, bearer(who), params);

async function must(who: string, name: string, params: object = {}) {
  const { status, body } = await call(who, name, params);
  expect(status, body).toBe(200);
  return JSON.parse(body);
}

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 2,
    roles: [['lb'], []],
    envs: ['prod', 'staging'],
    daemonEnv: relaxedTimeouts,
  });
  const info = await cluster.ask<{ caPem: string; clusterName: string }>(0, 'cluster/info');
  for (const host of cluster.bed.hosts) {
    host.writeFile('/root/ca.pem', info.caPem);
    host.writeFile('/root/pass', passphrase, 0o600);
  }
  send = await httpsClient(cluster.bed.host(0), info.caPem, info.clusterName);
  for (const [name, rights] of Object.entries(people)) {
    const { code } = await cluster.ask<{ code: string }>(0, 'operator/add', { name, ...rights });
    tokens.set(name, (await must('nobody', 'operator/enter', { code, passphrase })).token);
  }
  await publishApi(cluster, ['--confirm-env', 'prod']);
}, 240_000);

afterAll(() => cluster?.destroy());

function expected(who: string, needed: Needed, env = 'prod', command = ''): string {
  const own = people[who];
  if (needed === 'anyone') return 'allowed';
  if (own === undefined || needed === 'secret') return 'no login';
  if (own.projects !== undefined)
    return needed === 'login' || (env === own.env && limitedCommands.includes(command))
      ? 'allowed'
      : 'forbidden';
  const order = ['viewer', 'operator', 'admin', 'clusterAdmin', 'nobody'];
  const has = own.env === undefined ? 'clusterAdmin' : own.env === env ? own.right : 'login';
  return order.indexOf(has) >= order.indexOf(needed) ? 'allowed' : 'forbidden';
}

function outcome({ code, body }: Reply): string {
  const known = {
    LOGIN_REQUIRED: 'no login',
    FORBIDDEN: 'forbidden',
    USAGE: 'allowed',
    WRONG_ENVIRONMENT: 'allowed',
  };
  return known[code as keyof typeof known] ?? body;
}

function routeOutcome({ status, body }: Reply): string {
  return { 401: 'no login', 403: 'forbidden' }[status] ?? (status < 429 ? 'allowed' : body);
}

test('every command, route and mount has an expected result', () => {
  expect(operations.map(({ name }) => name).toSorted()).toEqual(
    [...commandAccess.keys()].toSorted(),
  );
  const routes: string[] = [];
  const app = fastify({ exposeHeadRoutes: false }).addHook('onRoute', ({ method, url }) => {
    if (!commandAccess.has(url.replace('/api/v1/', ''))) routes.push(`${String(method)} ${url}`);
  });
  addRoutes(app, { context: { clock: systemClock } } as never);
  expect(routes.toSorted()).toEqual(Object.keys(routeAccess).toSorted());
  const mounts = globSync('plugins/**/*.ts').flatMap(
    (file) => readFileSync(file, 'utf8').match(/(?<=mountKey\(')\w+/g) ?? [],
  );
  expect(new Set(mounts)).toEqual(
    new Set(Object.keys(mountAccess).map((route) => route.split('/')[1])),
  );
});

describe.each(callers)('%s', { timeout: 120_000 }, (who) => {
  test.each(['prod', 'staging'])(
    'gets the expected result from every command and stream in %s',
    async (env) => {
      for (const { name, group, command, isStream } of operations) {
        const needed = commandAccess.get(name)!;
        if (needed === 'anyone' && env !== 'prod') continue;
        const params = { ...unknown, ...(env !== 'prod' && { env }) };
        const replies = [await call(who, name, params)];
        if (isStream && needed !== 'anyone') {
          const upgrade = {
            connection: 'upgrade',
            upgrade: 'trellis-stream',
            'trellis-params': Buffer.from(JSON.stringify(params)).toString('base64url'),
          };
          replies.push(
            await call(who, 'calls', { group, command, params }),
            await send(`POST /api/v1/${name}`, { ...bearer(who), ...upgrade }),
          );
        }
        expect
          .soft(replies.map(outcome), name)
          .toEqual(replies.map(() => expected(who, needed, env, name)));
      }
    },
  );

  test('gets the expected result from every other route', async () => {
    for (const [route, needed] of Object.entries({ ...routeAccess, ...mountAccess })) {
      // Joining has a limit on failures, which all callers share here.
      if (route.includes('/api/v1/join') && who !== 'nobody') continue;
      const reply = await send(
        route.replaceAll(/[*:]/g, 'x'),
        route in mountAccess ? basic(who) : bearer(who),
      );
      const result = reply.code === 'INVITE_REFUSED' ? 'allowed' : routeOutcome(reply);
      expect.soft(result, `${route}: ${reply.body.slice(0, 200)}`).toBe(expected(who, needed));
    }
  });
});

describe('on a production host', { timeout: 120_000 }, () => {
  test('an admin of staging reads nothing of production', async () => {
    const mark = 'only-in-prod';
    await must('alma', 'host/set', { host: 'h1', pairs: [`rack=${mark}`] });
    await must('alma', 'secret/put', { name: mark, secretValue: 'value' });
    await must('alma', 'display/add', { name: mark });
    await must('alma', 'invite/create', { hostName: mark });
    const readers = async (who: string, params: object): Promise<string[]> => {
      const found: string[] = [];
      for (const { name, isMutation } of operations) {
        if (
          isMutation ||
          /live|wait|watch|doctor|store/.test(name) ||
          commandAccess.get(name) === 'anyone'
        )
          continue;
        const { body } = await call(who, name, params);
        if (body.includes(mark) || body.includes(domain)) found.push(name);
      }
      return found;
    };
    expect(await readers('vera', {})).toEqual(
      expect.arrayContaining(['history/ls', 'invite/ls', 'display/ls', 'audit/ls']),
    );
    expect(await readers('sadie', { env: 'staging' })).toEqual([]);
    expect(await must('sadie', 'env/ls', { env: 'staging' })).toMatchObject([{ name: 'staging' }]);
  });

  test("a call for staging does not reach this host's disks or vault", async () => {
    for (const [name, params] of [
      ['pool/prepare', { disk: 'none', dryRun: true }],
      ['secret/store', { secrets: [] }],
      ['backup/write', {}],
    ] as const)
      expect
        .soft((await call('alma', name, { ...params, env: 'staging' })).code, name)
        .toBe('WRONG_ENVIRONMENT');
  });

  test('the registry refuses an old passphrase at once', async () => {
    expect((await send('GET /v2/', basic('vera'))).status).toBe(200);
    await must('vera', 'operator/passwd', { passphrase, newPassphrase: `new-${passphrase}` });
    expect((await send('GET /v2/', basic('vera'))).status).toBe(401);
    expect((await send('GET /v2/', basic('vera', `new-${passphrase}`))).status).toBe(200);
  });
});

describe('a context', { timeout: 120_000 }, () => {
  const shell = (script: string) =>
    cluster.bed.host(1).mustExec(`set -e; cd /root; export HOME=/root; ${script} <pass`);

  test("does not send production's passphrase to a staging host", async () => {
    await shell(
      'trellis context add moved https://10.44.0.1:8443 --ca ca.pem; trellis login --context moved --operator paula',
    );
    const moved = `sed -i s/10.44.0.1/10.44.0.2/ .config/trellis/*.json; trellis login --context moved`;
    await expect(shell(moved)).rejects.toThrow('the host is in environment staging');
    expect(JSON.stringify(await cluster.ask(1, 'audit/ls'))).not.toContain('paula');
  });

  test('sets up a second factor, which every host and the registry then enforce', async () => {
    const login = (context: string, more = '') =>
      shell(`trellis login --context ${context} --operator alma ${more}`);
    for (const n of [1, 2])
      await shell(`trellis context add h${n} https://10.44.0.${n}:8443 --ca ca.pem`);
    await login('h1');
    const enable = async (more: string) =>
      JSON.parse(await shell(`trellis totp enable --context h1 --json ${more}`));
    const { setup, secret } = await enable('');
    const code = () => `--code ${totpCode(base32nopad.decode(secret), Date.now())}`;
    const { recoveryCodes } = await enable(`--setup ${setup} ${code()}`);
    await expect(login('h1')).rejects.toThrow('TOTP_REQUIRED');
    await login('h1', `--code ${recoveryCodes[0]}`);
    await must('alma', 'totp/require', { who: 'admins' });
    await eventually(
      async () =>
        /"admins".*"recoveryCodes":9/.test(JSON.stringify(await cluster.ask(1, 'totp/status'))),
      { withinMs: 20_000 },
    );
    await expect(login('h2', `--code ${recoveryCodes[0]}`)).rejects.toThrow('TOTP_REFUSED');
    await login('h2', code());
    const pulls = [];
    for (const who of ['alma', 'paula', 'otto'])
      pulls.push((await send('GET /v2/', basic(who))).status);
    expect(pulls).toEqual([401, 403, 200]);
    const stored = await cluster.bed
      .host(0)
      .exec(['grep', '-rlF', '-e', secret, '-e', recoveryCodes[0], '/var/lib/trellis']);
    expect(stored.stdout + cluster.log(0)).not.toMatch(
      new RegExp(`^/var|${secret}|${recoveryCodes[0]}`),
    );
  });

  test('keeps the second factor from a token alone, and the enrollment code closed', async () => {
    await expect(shell('trellis totp reset alma --context h1 --yes')).rejects.toThrow(
      'totp disable',
    );
    const rows = await cluster.ask<{ name: string }[]>(0, 'operator/ls');
    expect(rows.filter(({ name }) => name === 'alma')).toMatchObject([{ state: 'active' }]);
  });

  test('replaces a key and reports success, unless that would lock its owner out', async () => {
    const renew =
      'chmod 600 pass; trellis operator passwd --new-key --context h1 --passphrase-file pass';
    await expect(shell(renew)).rejects.toThrow('could not log in over HTTPS');
    await must('alma', 'totp/require', { who: 'off' });
    expect(await shell(renew)).toContain('alma has a new key');
  });
});

test('logins of the registry count toward the request limit', async () => {
  await eventually(
    async () => (await call('nobody', 'operator/login', unknown)).code === 'RATE_LIMITED',
    { withinMs: 20_000, everyMs: 1 },
  );
  const replies = await Promise.all(
    ['a', 'b', 'c'].map((pass) => send('GET /v2/', basic('stan', pass))),
  );
  expect(replies.map(({ body }) => body).join()).toContain('too many requests from');
});
