/** A browser logs in through a real OpenID Connect issuer, and is refused for every kind of wrong response. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { OidcStatus } from '../../plugins/oidc/commands.ts';
import { clientId, clientSecret, startIssuer } from '../testbed/oidc-issuer.mjs';
import { launch, pageOf, rowOf } from './browser.ts';
import { passphrase } from './create-cluster.ts';
import { PageWorld } from './world.ts';

const people = {
  ann: { preferred_username: 'ann<b>\u001b[2J', groups: ['/Ops Team', 'staff'] },
  bob: { email: 'bob@example.com', groups: ['shop-team', 'staff'] },
  cai: { preferred_username: 'cai', groups: ['staff'] },
  dee: { preferred_username: 'dee', groups: ['sales'] },
  eli: { preferred_username: 'eli' },
};
const service = (name: string) =>
  `apiVersion: trellis/v1\nservices: { ${name}: { role: web, image: 'demo/site:1' } }`;

let world: PageWorld;
let base: string;
let browser: Browser;
let issuer: Awaited<ReturnType<typeof startIssuer>>;

const press = (page: Page, name: string | RegExp) =>
  page.getByRole('button', { name }).last().click();
const refusal = (page: Page) => page.getByRole('alert').filter({ hasText: /\w/ }).innerText();

async function visit(path = '') {
  const { page, go, errors } = await pageOf(browser, { world, base }, null);
  page.setDefaultTimeout(20_000);
  onTestFinished(() => page.context().close());
  await go(path);
  return { page, errors };
}

async function logIn(user: string, path = '', prepare?: (page: Page) => Promise<unknown>) {
  const { page, errors } = await visit(path);
  await prepare?.(page);
  await press(page, /^Continue with 127/);
  await page.getByLabel('User').fill(user);
  await press(page, 'Sign in');
  return { page, errors };
}

/** Calls the API with the token of the page's login. */
async function callerOf(page: Page) {
  await page.locator('#main').waitFor();
  const { token } = JSON.parse(await page.evaluate("sessionStorage.getItem('trellis.session')"));
  return async (name: string, data = {}) => {
    const headers = { authorization: `Bearer ${token}` };
    return await (await page.request.post(`${base}/api/v1/${name}`, { headers, data })).json();
  };
}

beforeAll(async () => {
  [world, browser] = await Promise.all([
    PageWorld.make('shop', { hostCount: 2, roles: ['web'], startWallMs: Date.now() }),
    launch(),
  ]);
  for (const source of ['shop', 'blog'])
    await world.call('desired/apply', { source, text: service(`${source}-web`) });
  base = await world.open();
  issuer = await startIssuer({ people, redirectUris: [`${base}/ui/login`] });
}, 120_000);

afterEach(() => void Object.assign(issuer, { tamper: null, hasOtherKey: false }));

afterAll(async () => {
  issuer?.stop();
  await browser?.close();
  await world?.stop();
});

test('an admin sets the issuer and maps groups, in the web UI and the API', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await go('single-sign-on');
  await press(page, 'Set up');
  await page.getByLabel('Issuer URL').fill(`${issuer.url}/wrong`);
  await page.getByLabel('Client ID').fill(clientId);
  await page.getByLabel('Client secret').fill(`${clientSecret}\n`);
  await press(page, /^Save$/);
  expect(await refusal(page)).toContain('HTTP 404');
  await page.getByLabel('Issuer URL').fill(`${issuer.url}/.well-known/openid-configuration`);
  await press(page, /^Save$/);
  await press(page, 'Map a group');
  await page.getByLabel('Group', { exact: true }).fill('staff');
  await press(page, /^Map$/);
  await rowOf(page, 'oidc-prod-staff').waitFor();
  await world.call('oidc/map', { group: '/Ops Team', right: 'operator' });
  const status = await world.call<OidcStatus>('oidc/map', {
    group: 'shop-team',
    projects: ['shop'],
  });
  expect(status).toMatchObject({
    issuer: { url: issuer.url, hasClientSecret: true },
    redirectUris: expect.arrayContaining([`${base}/ui/login`]),
    mappings: [
      { rights: [{ right: 'operator', env: 'prod' }] },
      { rights: [{ project: 'shop' }] },
      { rights: [{ right: 'viewer' }] },
    ],
  });
  expect(JSON.stringify(status)).not.toContain(clientSecret);
  expect(await world.call('token/ls')).toEqual([]);
  expect(errors).toEqual([]);
});

test('an operator returns to their page, and every host names them in the history', async () => {
  const { page, errors } = await logIn('ann', 'projects');
  const call = await callerOf(page);
  expect(page.url()).toBe(`${base}/ui/projects`);
  expect(await call('service/restart', { service: 'blog-web' })).toHaveProperty('hash');
  const operator = expect.stringMatching(/^ann<b>\[2J \(oidc-prod-ops-team-\w+\)$/);
  await expect
    .poll(() => world.call('history/ls', {}, { host: 1 }), { timeout: 20_000 })
    .toContainEqual(
      expect.objectContaining({ operator, message: expect.stringContaining('blog-web') }),
    );
  expect(world.host(0).audited).toContainEqual(
    expect.objectContaining({ group: 'oidc', command: 'finish', operator }),
  );
  for (const name of ['token/create', 'oidc/off'])
    expect(await call(name, {})).toMatchObject({ error: { code: 'FORBIDDEN' } });
  expect(await call('plan/approve', { id: 'a'.repeat(32) })).toMatchObject({
    error: { code: 'FORBIDDEN' },
  });
  expect(world.host(1).node.approvals().operators).toEqual(['anna']);
  expect(errors).toEqual([]);
});

test('a viewer changes nothing, and a member of two groups chooses one', async () => {
  const viewer = await callerOf((await logIn('cai')).page);
  expect(await viewer('service/ls')).toHaveLength(2);
  expect(await viewer('service/restart', { service: 'shop-web' })).toMatchObject({
    error: { code: 'FORBIDDEN' },
  });
  const { page } = await logIn('bob');
  await press(page, /^shop-team/);
  const call = await callerOf(page);
  expect(await call('operator/whoami')).toMatchObject({
    operator: 'bob@example.com (oidc-prod-shop-team)',
    rights: [{ project: 'shop' }],
  });
  expect(await call('service/restart', { service: 'shop-web' })).toHaveProperty('hash');
  expect(await call('service/restart', { service: 'blog-web' })).toMatchObject({
    error: { code: 'FORBIDDEN' },
  });
});

test("logging out everywhere leaves the logins of the group's other members", async () => {
  const colleague = await callerOf((await logIn('cai')).page);
  const { page } = await logIn('bob');
  await press(page, /^staff/);
  const call = await callerOf(page);
  await call('operator/logout', { all: true });
  expect(await call('service/ls')).toMatchObject({ error: { code: 'LOGIN_REQUIRED' } });
  expect(await colleague('service/ls')).toHaveLength(2);
});

test.each([
  ['comes from another issuer', { tamper: { iss: 'https://other.example' } }],
  ['is for another audience', { tamper: { aud: 'other' } }],
  ['has the wrong nonce', { tamper: { nonce: 'other' } }],
  ['has expired', { tamper: { exp: 1_000 } }],
  ['signature is wrong', { hasOtherKey: true }],
])('refuses an ID token that %s', async (reason, fault) => {
  Object.assign(issuer, fault);
  const { page } = await logIn('ann');
  expect(await refusal(page)).toMatch(
    new RegExp(`^Single sign-on failed: the ID token.* ?${reason}`),
  );
  expect(await page.evaluate("sessionStorage.getItem('trellis.session')")).toBeNull();
});

test.each([
  ['state', 'has the wrong state'],
  ['iss', 'comes from another issuer'],
  ['code', 'the issuer refused'],
])('refuses a response with another %s', async (name, reason) => {
  const { page } = await logIn('ann', '', (opened) =>
    opened.route('**/oidc/finish', (route) => {
      const sent = route.request().postDataJSON();
      const url = new URL(sent.url);
      url.searchParams.set(name, 'other');
      return route.continue({ postData: { ...sent, url } });
    }),
  );
  expect(await refusal(page)).toContain(reason);
});

test("refuses a link with another browser's response", async () => {
  let stolen = '';
  const { page: own } = await logIn('ann', '', (opened) =>
    opened.route('**/oidc/finish', (route) => {
      stolen = route.request().postDataJSON().url;
      return route.abort();
    }),
  );
  await refusal(own);
  const { page } = await visit(stolen.slice(`${base}/ui/`.length));
  expect(await refusal(page)).toContain('has the wrong state');
});

test.each([
  ['dee', 'dee is in no group that has access (their groups: sales)'],
  ['eli', 'the issuer sent no claim "groups" for eli'],
])('refuses %s, who is not mapped', async (user, reason) => {
  expect(await refusal((await logIn(user)).page)).toContain(reason);
});

test("a group's key is not accepted for another group", async () => {
  const { secrets } = world.host(0).node.envView();
  const [ops = '', staff = ''] = [/ops-team/, /staff/].map(
    (name) => secrets.values().find((one) => name.test(one.name))!.version,
  );
  const { values } = world.vault;
  const own = values.get(staff)!;
  values.set(staff, values.get(ops)!);
  onTestFinished(() => void values.set(staff, own));
  expect(await refusal((await logIn('cai')).page)).toContain('does not belong to the group staff');
});

test('removing a mapping on another host ends its logins, and keeps its changes', async () => {
  const { page } = await logIn('ann');
  const call = await callerOf(page);
  await world.call('oidc/unmap', { group: '/Ops Team' }, { host: 1 });
  await expect
    .poll(() => call('service/ls'), { timeout: 20_000 })
    .toMatchObject({ error: { code: 'LOGIN_REQUIRED' } });
  expect(JSON.stringify(await world.call('history/ls'))).toContain('ann<b>');
  await page.getByRole('heading', { name: 'Session ended' }).waitFor();
  await press(page, /^Continue with/);
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  expect(await (await callerOf(page))('operator/whoami')).toMatchObject({
    rights: [{ right: 'viewer' }],
  });
});

test('a mapping is no part of a plan that awaits approval, and survives its withdrawal', async () => {
  world.addOperator('ben', [{ right: 'operator' }]);
  const idOf = (work: Promise<unknown>) =>
    work.then(
      () => 'deployed',
      (error) => error.details.id as string,
    );
  const id = await idOf(world.call('env/set', { key: 'approval', value: 'plans' }));
  await world.call('plan/approve', { id }, { operator: 'ben' });
  const pending = await idOf(world.call('service/restart', { service: 'blog-web' }));
  await world.call('oidc/map', { group: 'sales', right: 'operator' });
  const { page } = await logIn('dee', 'changes');
  const approve = page.getByRole('button', { name: 'Approve' });
  expect(await approve.getAttribute('title')).toContain('passphrase');
  await world.call('plan/withdraw', { id: pending });
  expect(await (await callerOf(page))('service/ls')).toHaveLength(2);
});

test('a passphrase works while the issuer is down', async () => {
  issuer.stop();
  const { page } = await visit();
  await press(page, /^Continue with/);
  expect(await refusal(page)).toContain('the issuer refused the connection');
  await page.getByLabel('Operator').fill('anna');
  await page.getByLabel('Passphrase').fill(passphrase);
  await press(page, /^Log in$/);
  expect(await (await callerOf(page))('oidc/off')).toMatchObject({ issuer: null });
  expect(await world.call('secret/ls')).toEqual([]);
});
