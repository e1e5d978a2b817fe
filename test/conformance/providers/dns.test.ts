/** Tests DNS validation through local stand-ins for the providers' APIs, with Pebble as the certificate authority. */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import { newAccount } from '../../../plugins/sites/certificates/account.ts';
import { orderCertificate } from '../../../plugins/sites/certificates/acme.ts';
import { providerSolver } from '../../../plugins/sites/certificates/dns-providers.ts';
import { Timers } from '../../../plugins/timers.ts';
import { eventually } from '../../await.ts';
import { freePort } from '../balancer/haproxy.ts';
import { serveApi, type Route } from './api-server.ts';
import { providerRoutes } from './dns-routes.ts';
import { MockZone } from './mock-zone.ts';

const dir = mkdtempSync(`${tmpdir()}/trellis-dns-`);
const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
const [authority, dns, management] = [await address(), await address(), await address()];
const timers = new Timers(systemClock);
const signal = timers.stopped;
const recordName = '_acme-challenge.eu.shop.test';
const record = { name: recordName, value: 'mine' };
const validToken = 'the-valid-token';
const servers: ChildProcess[] = [];

const configureDns = (action: string, value = '') =>
  fetch(`http://${management}/${action}`, {
    method: 'POST',
    body: JSON.stringify({ host: `${recordName}.`, value }),
  });

beforeAll(async () => {
  const options = {
    cwd: dir,
    stdio: 'ignore',
    env: { ...process.env, PEBBLE_VA_NOSLEEP: '1' },
  } as const;
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble -addext subjectAltName=IP:127.0.0.1 -keyout key -out cert';
  execFileSync('openssl', request.split(' '), options);
  process.env['SSL_CERT_FILE'] = `${dir}/cert`;
  const pebble = { listenAddress: authority, certificate: 'cert', privateKey: 'key' };
  writeFileSync(`${dir}/config`, JSON.stringify({ pebble }));
  const unused = ['-http01=', '-https01=', '-tlsalpn01='];
  servers.push(
    spawn(
      'pebble-challtestsrv',
      [`-dns01=${dns}`, `-management=${management}`, ...unused],
      options,
    ),
    spawn('pebble', ['-config', 'config', '-dnsserver', dns], options),
  );
  for (const one of [authority, management])
    await eventually(() => fetch(`http://${one}`), { withinMs: 60_000, everyMs: 200 });
});

afterAll(() => {
  for (const server of servers) server.kill();
  rmSync(dir, { recursive: true });
});

describe.each(providerRoutes)('%s', (provider, routesFor) => {
  async function start({ token = validToken, respond }: Partial<Route> & { token?: string } = {}) {
    const zone = new MockZone();
    const routes = routesFor(zone);
    if (respond) for (const key of Object.keys(routes)) routes[key] = { respond };
    const api = await serveApi(validToken, routes);
    onTestFinished(() => {
      api.close();
      // Cloudflare describes a new record with the schema of a stored one, whose ID the server assigns.
      expect(api.state.violations.filter((one) => !one.endsWith("required property 'id'"))).toEqual(
        [],
      );
    });
    return {
      zone,
      values: () => zone.find(recordName, 'TXT').map(({ value }) => value),
      solver: providerSolver({ provider, token, zoneToken: token }, timers, api.base),
    };
  }

  test('gets a wildcard certificate for a subdomain, and removes only its own value', async () => {
    const { zone, values, solver } = await start();
    zone.add({ name: recordName, type: 'TXT', value: 'other' });
    const publish = async (): Promise<void> => {
      await configureDns('clear-txt');
      for (const value of values()) await configureDns('set-txt', value);
    };
    const pem = await orderCertificate({
      directory: `https://${authority}/dir`,
      accountKey: newAccount(0).pem,
      email: null,
      profile: null,
      replaces: null,
      domain: '*.eu.shop.test',
      // The real wait would query this machine's name servers. The end-to-end test covers it.
      dns: { ...solver, wait: publish },
      signal,
      timers,
      onLeftOver: (reason) => expect.unreachable(reason),
    });
    expect(new X509Certificate(pem).subjectAltName).toBe('DNS:*.eu.shop.test');
    expect(values()).toEqual(['other']);
  });

  test('repeats an interrupted change without a duplicate or an error', async () => {
    const { values, solver } = await start();
    for (const _ of [1, 2]) await solver.present(record, signal);
    expect(values()).toEqual(['mine']);
    for (const _ of [1, 2]) await solver.cleanup(record);
    expect(values()).toEqual([]);
  });

  test('explains a wrong token', async () => {
    const { solver } = await start({ token: 'a-wrong-token' });
    await expect(solver.present(record, signal)).rejects.toThrow(
      `cannot add TXT record ${recordName} at ${provider}: the token is invalid`,
    );
  });

  test('explains an unknown zone', async () => {
    const { solver } = await start();
    const unknown = { ...record, name: '_acme-challenge.unknown.test' };
    await expect(solver.present(unknown, signal)).rejects.toThrow('no zone contains this name');
  });

  test.each([
    [500, /: bad \*\*\* \(HTTP 500\)$/],
    [200, /: unexpected response$/],
  ])('hides a token that a response with status %i repeats', async (status, message) => {
    const { solver } = await start({ respond: () => [status, { message: `bad ${validToken}` }] });
    await expect(solver.present(record, signal)).rejects.toThrow(message);
  });
});
