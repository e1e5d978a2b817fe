/** Tests the records of sites against BIND on loopback. */
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import { providerSolver } from '../../../plugins/sites/certificates/dns-providers.ts';
import { Timers } from '../../../plugins/timers.ts';
import { eventually } from '../../await.ts';
import { bindWrapper, namedConfig, zoneFile } from '../../testbed/bind-server.ts';
import { bindPrograms } from '../../testbed/cached-files.ts';
import { addresses, DnsWorld } from '../../unit/sites/dns-world.ts';
import { freePort } from '../balancer/haproxy.ts';

const dir = mkdtempSync(`${tmpdir()}/trellis-bind-`);
const [port, key] = [await freePort(), randomBytes(32).toString('base64')];
let named: ChildProcess;

const secretWith = (token: string): string =>
  `RFC2136_NAMESERVER=127.0.0.1:${port}\nRFC2136_TSIG_KEY=trellis\nRFC2136_TSIG_SECRET=${token}\nRFC2136_TSIG_ALGORITHM=hmac-sha256`;

async function query(name: string, type = 'A'): Promise<string[]> {
  const resolver = new Resolver({ timeout: 1_000, tries: 1 });
  resolver.setServers([`127.0.0.1:${port}`]);
  return ((await resolver.resolve(name, type)) as string[]).flat().toSorted();
}

beforeAll(async () => {
  const home = await bindPrograms();
  const records = ['* CNAME proxy.test.', 'old CNAME elsewhere.test.', 'mail 3600 A 192.0.2.1'];
  const options = `listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; }; pid-file none; session-keyfile none;`;
  writeFileSync(`${dir}/shop.zone`, zoneFile('127.0.0.1', records));
  writeFileSync(`${dir}/named.conf`, namedConfig(dir, key, options));
  writeFileSync(`${dir}/nsupdate`, bindWrapper(home, 'nsupdate'), { mode: 0o755 });
  process.env['PATH'] = `${dir}:${process.env['PATH']}`;
  named = spawn(`${home}/usr/sbin/named`, ['-g', '-n', '1', '-c', `${dir}/named.conf`], {
    env: { LD_LIBRARY_PATH: `${home}/libs` },
    stdio: 'ignore',
  });
  await eventually(() => query('ns.shop.test'), { withinMs: 30_000, everyMs: 100 });
}, 600_000);

afterAll(async () => {
  named.kill();
  await once(named, 'exit');
  rmSync(dir, { recursive: true });
});

test('follows the load balancers, and does not mistake a wildcard for the records of a name', async () => {
  const names = ['*.eu.shop.test', 'shop.test', 'www.shop.test'];
  const world = await new DnsWorld(secretWith(key)).publish(...names, 'unknown.test');
  const all = () => Promise.all(names.map((name) => query(name.replace('*', 'any'))));
  world.node.host('h3').meta = { 'public-address': '192.0.2.3,2001:db8::3' };
  await world.advance();
  expect(Object.values(await world.states())).toEqual(['ok', 'ok', 'failing', 'ok']);
  expect(await all()).toEqual(names.map(() => addresses));
  expect(await query('shop.test', 'AAAA')).toEqual(['2001:db8::3']);
  await world.lose('h3');
  expect(await all()).toEqual(names.map(() => addresses.slice(0, 2)));
  await expect(query('shop.test', 'AAAA')).rejects.toMatchObject({ code: 'ENODATA' });
});

test('replaces foreign records only when told to', async () => {
  const names = ['*.shop.test', 'mail.shop.test', 'old.shop.test'];
  const world = await new DnsWorld(secretWith(key)).publish(...names);
  await world.advance();
  await world.advance(30_000);
  expect(Object.values(await world.states())).toEqual(['foreign', 'foreign', 'foreign']);
  for (const domain of names) {
    await world.run('site/take-over', { domain });
    expect(await query(domain)).toEqual(addresses);
    expect(await world.run('site/take-over', { domain, dryRun: true })).toEqual({ plan: [] });
  }
});

test('reports a wrong key without repeating it', async () => {
  const wrong = randomBytes(32).toString('base64');
  const world = await new DnsWorld(secretWith(wrong)).publish('new.shop.test');
  await world.advance();
  expect(await world.states()).toEqual({ 'new.shop.test': 'failing' });
  expect(JSON.stringify(await world.run('site/dns'))).not.toContain(wrong);
});

test('adds and removes the challenge of a certificate', async () => {
  const timers = new Timers(systemClock);
  const server = { host: '127.0.0.1', port, key: 'hmac-sha256:trellis', token: key };
  const solver = providerSolver({ provider: 'RFC 2136', ...server }, timers);
  const name = '_acme-challenge.ns.shop.test';
  for (const value of ['mine', 'other']) await solver.present({ name, value }, timers.stopped);
  await solver.cleanup({ name, value: 'mine' });
  expect(await query(name, 'TXT')).toEqual(['other']);
});
