/** Tests the records of sites against local stand-ins for the providers' APIs. */
import { describe, expect, onTestFinished, test } from 'vitest';
import type { TakeOverAnswer } from '../../../plugins/sites/operations/site-answers.ts';
import { failingRecords, foreignRecords } from '../../../plugins/sites/dns/status.ts';
import { recheckMs } from '../../../plugins/sites/dns/updater.ts';
import { stableMs } from '../../../plugins/sites/dns/wanted.ts';
import { dnsTopic } from '../../../plugins/sites/schema/dns-fact.ts';
import { addresses, DnsWorld } from '../../unit/sites/dns-world.ts';
import { serveApi, type Reply } from './api-server.ts';
import { providerRoutes } from './dns-routes.ts';
import { MockZone } from './mock-zone.ts';

const [one, two, three] = addresses;
const [token, www] = ['the-valid-token', 'www.shop.test'];
const variables = {
  Cloudflare: 'CF_DNS_API_TOKEN',
  Hetzner: 'HETZNER_API_TOKEN',
  DigitalOcean: 'DO_AUTH_TOKEN',
};
const serverError: Reply = [500, { message: `bad ${token}` }];

/** `intercept` gets each request as its route and its parameters, and may replace the response. */
async function startWith([provider, routesFor]: (typeof providerRoutes)[number], names: string[]) {
  const zone = new MockZone();
  const spy = { count: 0, intercept: (_request: string): Reply | false => false };
  const routes = routesFor(zone);
  for (const [key, route] of Object.entries(routes))
    routes[key] = {
      ...route,
      respond(request) {
        spy.count += 1;
        return spy.intercept(`${key} ${JSON.stringify(request)}`) || route.respond(request);
      },
    };
  const api = await serveApi(token, routes);
  onTestFinished(() => {
    api.close();
    // Cloudflare describes a new record with the schema of a stored one, whose ID the server assigns.
    expect(api.state.violations.filter((text) => !text.endsWith("property 'id'"))).toEqual([]);
  });
  const world = await new DnsWorld(`${variables[provider]}=${token}`, api.base).publish(...names);
  const takeOver = (dryRun = false) =>
    world.run<TakeOverAnswer>('site/take-over', { domain: www, dryRun });
  return { api, zone, spy, world, node: world.node, takeOver };
}

describe.each(providerRoutes)('%s', (...provider) => {
  const start = (...names: string[]) => startWith([provider[0], provider[1]], names);
  const ttl = provider[0] === 'DigitalOcean' ? 30 : 60;

  test('follows the load balancers for an apex, a wildcard and a subdomain', async () => {
    const names = ['shop.test', '*.shop.test', www];
    const { zone, world, node } = await start(...names);
    const expectAll = (values: readonly string[]): void =>
      expect(names.map((name) => zone.values(name))).toEqual([values, values, values]);
    zone.add({ name: 'shop.test', type: 'MX', value: 'mail.test' });
    node.host('h3').meta = { 'public-address': `${three},2001:DB8::3` };
    await world.advance();
    expect(zone.remove(zone.find('shop.test', 'MX')[0]!.id)).toBe(true);
    expectAll([...addresses, '2001:db8::3']);
    expect(zone.find(www).map((record) => record.ttl)).toEqual([ttl, ttl, ttl, ttl]);
    for (const name of ['_trellis', '_trellis-wildcard', '_trellis.www'])
      expect(zone.values(`${name}.shop.test`)).toEqual([expect.stringContaining(node.clusterId)]);
    await world.lose('h3');
    expectAll([one, two]);
    node.host('h3').liveness = 'alive';
    await world.advance();
    expectAll([one, two]);
    await world.advance(stableMs);
    expectAll([...addresses, '2001:db8::3']);
    await world.set('dns.ttl', '5m');
    await world.advance();
    expect(zone.find(www).map((record) => record.ttl)).toEqual([300, 300, 300, 300]);
  });

  test('makes no request while nothing changes, except in the periodic check', async () => {
    const { zone, spy, world } = await start(www);
    await world.advance();
    await world.advance(stableMs);
    zone.remove(zone.find(www)[0]!.id);
    spy.count = 0;
    await world.advance(recheckMs - 1);
    expect(spy.count).toBe(0);
    await world.advance(1);
    expect(zone.values(www)).toEqual(addresses);
  });

  test('keeps the records if no load balancer works, the site is removed or the setting is off', async () => {
    const { zone, world, node } = await start(www, 'shop.test');
    await world.advance();
    await world.run('site/rm', { site: 'shop.test' });
    for (const { name } of node.hostList) node.setFact('balancer', name, { state: 'failed' });
    await world.advance();
    expect(await world.states()).toEqual({ [www]: 'waiting' });
    await world.set('dns.records', 'off');
    node.setFact('balancer', 'h1', { state: 'running' });
    await world.advance(recheckMs);
    expect([zone.values(www), zone.values('shop.test')]).toEqual([addresses, addresses]);
    expect(node.facts(dnsTopic)).toEqual([]);
  });

  test.each([
    ['A', '198.51.100.1'],
    ['CNAME', 'elsewhere.test'],
  ])('replaces a foreign %s record only when told to', async (type, value) => {
    const { zone, world, node, takeOver } = await start(www);
    zone.add({ name: www, type, value });
    await world.advance();
    expect(foreignRecords(node)).toMatchObject([{ subject: www }]);
    expect((await takeOver(true)).plan.join()).toContain(value);
    expect([zone.values(www), zone.values(`_trellis.${www}`)]).toEqual([[value], []]);
    await takeOver();
    await world.advance();
    expect(zone.values(www)).toEqual(addresses);
    expect(zone.find(www).map((record) => record.ttl)).toEqual([ttl, ttl, ttl]);
    expect(await world.states()).toEqual({ [www]: 'ok' });
  });

  test('restores a CNAME record if its replacement is rejected', async () => {
    const { zone, spy, world, takeOver } = await start(www);
    zone.add({ name: www, type: 'CNAME', value: 'elsewhere.test' });
    await world.advance();
    spy.intercept = (request) => request.includes(one) && serverError;
    await expect(takeOver()).rejects.toMatchObject({ code: 'CONFLICT' });
    expect(zone.values(www)).toEqual(['elsewhere.test']);
  });

  test('removes nothing after a failure halfway, updates other names, and tries again', async () => {
    const { zone, spy, world, node } = await start(www, 'shop.test', 'unknown.test');
    await world.advance();
    await world.advance(stableMs);
    spy.intercept = (request) => /^POST.*www/.test(request) && serverError;
    node.host('h3').meta = { 'public-address': '192.0.2.4' };
    await world.advance();
    expect(zone.values(www)).toEqual(addresses);
    expect(zone.values('shop.test')).toEqual([one, two, '192.0.2.4']);
    expect(failingRecords(node).map(({ subject }) => subject)).toEqual(['unknown.test', www]);
    expect(JSON.stringify([node.facts(dnsTopic), node.events()])).not.toContain(token);
    spy.intercept = () => false;
    await world.advance(1_999);
    expect(zone.values(www)).toEqual(addresses);
    await world.advance(1);
    expect(zone.values(www)).toEqual([one, two, '192.0.2.4']);
  });

  test.each([
    [90_000, { 'retry-after': '90' }],
    [
      60_000,
      { 'retry-after': 'Fri, 01 Jan 2021 00:01:00 GMT', date: 'Fri, 01 Jan 2021 00:00:00 GMT' },
    ],
    [2_000, {}],
  ])('waits %i ms after status 429 with %j', async (waitMs, headers) => {
    const { zone, spy, world, node } = await start(www);
    await world.advance();
    spy.intercept = () => [429, { message: 'slow down' }, headers];
    await world.lose('h3');
    Object.assign(spy, { count: 0, intercept: () => false });
    node.setFact('balancer', 'h2', { state: 'failed' });
    await world.advance(waitMs - 1);
    expect([spy.count, await world.states()]).toEqual([0, { [www]: 'failing' }]);
    await world.advance(1);
    expect(zone.values(www)).toEqual([one]);
  });

  test('changes nothing without a quorum, or right after regaining it', async () => {
    const { zone, spy, world, node } = await start(www);
    await world.advance();
    [world.hasQuorum, spy.count] = [false, 0];
    for (const name of ['h2', 'h3']) node.host(name).liveness = 'dead';
    await world.advance(recheckMs);
    expect(failingRecords(node)).toHaveLength(1);
    world.hasQuorum = true;
    await world.advance(5_000);
    expect(spy.count).toBe(0);
    node.host('h2').liveness = 'alive';
    await world.advance(5_000);
    expect(zone.values(www)).toEqual([one, two]);
  });

  test('stops between two requests when the lease expires', async () => {
    const { zone, spy, world } = await start(www);
    await world.advance();
    spy.intercept = (request) => {
      world.isExpired ||= !request.startsWith('GET');
      return false;
    };
    await world.lose('h2', 'h3');
    expect(zone.values(www)).toEqual([one, three]);
  });
});

test("keeps Cloudflare's proxy in front of a name", async () => {
  const { zone, world, takeOver } = await startWith(providerRoutes[0], [www]);
  zone.add({ name: www, type: 'A', value: one, ttl: 1, proxied: true });
  await world.advance();
  await takeOver();
  await world.advance(stableMs);
  expect(zone.find(www)).toMatchObject(
    addresses.map((value) => ({ value, ttl: 1, proxied: true })),
  );
});

test('changes nothing if the others count as dead just before the lease ends', async () => {
  const { zone, world, node } = await startWith(providerRoutes[0], [www]);
  await world.advance();
  for (const name of ['h2', 'h3']) node.host(name).liveness = 'dead';
  await world.advance();
  await world.advance(1_500);
  world.isExpired = true;
  await world.advance(1_000);
  expect(zone.values(www)).toEqual(addresses);
});

test('lets another host try if the provider is unreachable', async () => {
  const { api, world, node } = await startWith(providerRoutes[0], [www]);
  const epoch = () => node.fact(dnsTopic, node.self.node)?.value.epoch;
  api.close();
  for (const ms of [0, 2_000, 4_000]) await world.advance(ms);
  expect(epoch()).toBe(1);
  node.setFact(dnsTopic, 'h2', {});
  await world.advance();
  expect(epoch()).toBe(0);
});
