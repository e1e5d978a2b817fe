/** Tests login links for the web UI: what they grant, how often they work, and which logouts revoke them. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { SessionId } from '../../../crdt/ids.ts';
import type { LoginAnswer, LoginLinkAnswer } from '../../../daemon/answers/operator.ts';
import { LoginLinks } from '../../../daemon/trust/login-links.ts';
import { reachableAt } from '../../../daemon/net/local-addresses.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { newCluster, passphrase } from '../trust/cluster.ts';
import type { TestCluster } from '../trust/cluster.ts';
import { overHttps, overSocket, startWorld } from './world.ts';
import type { Answer, World } from './world.ts';

let cluster: TestCluster;
let world: World;

beforeAll(async () => {
  cluster = await newCluster();
  world = await startWorld(cluster);
});
afterAll(async () => world.stop());
/** Logs in once for all tests, because unlocking a key is slow. */
async function logIn(): Promise<void> {
  if (world.logins.current() === null)
    await world.logins.login({ operator: 'ada', passphrase, isKept: true });
}

const here = (command: string, body: object = {}): Promise<Answer> =>
  overSocket(world, { path: `/api/v1/${command}`, body });
const page = (command: string, body: object = {}, token?: string): Promise<Answer> =>
  overHttps(world, cluster.founding.caPem, {
    path: `/api/v1/${command}`,
    body,
    headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
  });

async function codeOfLink(): Promise<string> {
  await logIn();
  const { url } = (await here('operator/link')).json<LoginLinkAnswer>();
  return /^https:\/\/127\.0\.0\.1:8443\/ui\/#code=([\w-]{22,})$/.exec(url)?.[1] ?? '';
}

async function openPage(): Promise<{ token: string; session: SessionId }> {
  const answer = (await page('operator/redeem', { code: await codeOfLink() })).json<LoginAnswer>();
  return { token: answer.token ?? '', session: answer.session as SessionId };
}

test('a login link works once, for the operator who created it, and requires a login on the host', async () => {
  const code = await codeOfLink();
  const first = await page('operator/redeem', { code });
  expect(first.json()).toMatchObject({ operator: 'ada', token: expect.any(String) });
  const { token = '' } = first.json<LoginAnswer>();
  expect((await page('operator/whoami', {}, token)).json()).toMatchObject({ operator: 'ada' });
  const second = await page('operator/redeem', { code });
  expect([second.status, second.json()]).toMatchObject([
    401,
    { error: { code: 'LOGIN_LINK_REFUSED', message: expect.stringContaining('trellis ui') } },
  ]);
  expect((await page('operator/link', {}, token)).json()).toMatchObject({
    error: { code: 'FORBIDDEN' },
  });
  expect(JSON.stringify(world.audited)).not.toContain(code);
  const late = await codeOfLink();
  await here('operator/logout');
  expect((await here('operator/link')).json()).toMatchObject({ error: { code: 'LOGIN_REQUIRED' } });
  expect((await page('operator/redeem', { code: late })).json()).toMatchObject({
    error: { details: { reason: 'the login that created it is no longer valid' } },
  });
});

test("the web UI gets its own session key, so logging out there leaves the host's login active", async () => {
  const { token, session } = await openPage();
  const own = world.logins.current()?.id as SessionId;
  expect(session).not.toBe(own);
  expect((await page('invite/create', {}, token)).status).toBe(200);
  expect(cluster.roster.sessions().map(({ id }) => id)).toContain(session);
  expect((await page('operator/logout', {}, token)).json()).toMatchObject({ operators: ['ada'] });
  expect((await page('operator/whoami', {}, token)).status).toBe(401);
  expect(cluster.roster.endOf(session)).toMatchObject({ subject: 'session', id: session });
  expect(cluster.roster.endOf(own)).toBeNull();
  expect((await here('invite/create')).status).toBe(200);
});

test('an invitation created in the web UI stays valid after the web UI logs out', async () => {
  const { token } = await openPage();
  const made = (await page('invite/create', {}, token)).json<{ id: string }>();
  await page('operator/logout', {}, token);
  await here('operator/logout');
  expect(cluster.roster.invites().map(({ id }) => id)).toContain(made.id);
});

test('revokes one browser session by ID, and all of them on logout from the host', async () => {
  const [one, other] = [await openPage(), await openPage()];
  await page('invite/create', {}, one.token);
  const ended = await here('operator/logout', { login: one.session.slice(0, 8) });
  expect(ended.json()).toMatchObject({ ended: [{ operator: 'ada', session: one.session }] });
  expect((await page('operator/whoami', {}, one.token)).status).toBe(401);
  expect((await page('operator/whoami', {}, other.token)).status).toBe(200);
  expect(world.logins.current()?.operator).toBe('ada');
  await here('operator/logout');
  expect((await page('operator/whoami', {}, other.token)).status).toBe(401);
});

test('a login code expires after ten minutes, and the oldest is evicted when there are too many', () => {
  let nowMs = 0;
  const links = new LoginLinks({ ...systemClock, monotonicMs: () => nowMs });
  const [early, late] = [links.make('a'), links.make('b')];
  nowMs = 599_999;
  expect(links.take(early)).toBe('a');
  nowMs = 600_000;
  expect(links.take(late)).toBeNull();
  const codes = Array.from({ length: 17 }, (_, i) => links.make(String(i)));
  expect(codes.map((code) => links.take(code))).toEqual([
    null,
    ...codes.slice(1).map((_, i) => String(i + 1)),
  ]);
});

test.each([
  ['0.0.0.0', ['10.0.0.5', 'fd00::5', '10.0.0.5'], ['10.0.0.5']],
  ['::', ['10.0.0.5', 'fd00::5'], ['10.0.0.5', 'fd00::5']],
  ['0.0.0.0', ['127.0.0.1'], ['127.0.0.1']],
  ['127.0.0.1', ['10.0.0.5'], ['127.0.0.1']],
])('a listener on %s, on a host with addresses %j, is reachable at %j', (listen, all, expected) => {
  expect(reachableAt(listen, all)).toEqual(expected);
});
