/** Tests DNS validation without a hook: Pebble checks the records that nsupdate adds to a BIND server. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { CertificateRow } from '../../plugins/sites/operations/site-answers.ts';
import { eventually } from '../await.ts';
import { startBind, type BindServer } from '../testbed/bind-server.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { siteImage } from '../testbed/site-image.ts';

let cluster: TestCluster;
let outside: ExternalMachine;
let h1: LocalHost;
let server: BindServer;
const wrongKey = randomBytes(32).toString('base64');
const soon = { withinMs: 30_000, everyMs: 250 };

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1, roles: [['web']], daemonEnv: relaxedTimeouts });
  h1 = cluster.bed.host(0);
  outside = await ExternalMachine.beside(cluster, { hasDns: false });
  server = await startBind(cluster, outside, [
    '* CNAME proxy.test.',
    '_acme-challenge.eu TXT "other"',
  ]);
  await siteImage(h1, 'demo/site:1', { version: '1' });
  await cluster.json(0, ['env', 'set', 'acme.directory', await outside.startAuthority(86_400)]);
}, 600_000);

afterAll(() => cluster?.destroy());

const add = (...words: string[]) => cluster.json(0, ['site', 'add', ...words, '--yes']);

/** Stores the lines as an editor on Windows would save them. */
async function put(lines: readonly string[]): Promise<void> {
  h1.writeFile('/run/dns.env', `\uFEFF${lines.join('\r\n')}\r\n`);
  await cluster.json(0, ['secret', 'put', 'dns', '/run/dns.env']);
}

const certificateShows = (name: string, text: string): Promise<boolean> =>
  eventually(async () => {
    const rows = await cluster.ask<CertificateRow[]>(0, 'cert/ls');
    expect(JSON.stringify(rows.find((one) => one.name === name))).toContain(text);
    return true;
  }, soon);

test('explains an unrecognized secret and a wrong key', async () => {
  await put(['OTHER_TOKEN=x']);
  await cluster.json(0, ['env', 'set', 'acme.dnsSecret', 'dns']);
  await add('*.eu.shop.test', '--image', 'demo/site:1', '--service', 'shop');
  await certificateShows('*.eu.shop.test', 'it sets none of CF_DNS_API_TOKEN');
  await put(server.secretLines(wrongKey));
  await certificateShows('*.eu.shop.test', "the TSIG key's name, secret or algorithm is wrong");
});

test('gets a wildcard certificate for a subdomain, and removes only its own value', async () => {
  await put(server.secretLines());
  await certificateShows('*.eu.shop.test', '"state":"valid"');
  await eventually(
    async () => (await outside.visit('https://a.eu.shop.test/', h1)).status === 200,
    soon,
  );
  expect(await server.query('_acme-challenge.eu.shop.test', 'TXT')).toEqual(['"other"']);
});

test('validates an ordinary domain by DNS behind a proxy', async () => {
  await cluster.json(0, ['env', 'set', 'lb.trust', '198.51.100.0/24']);
  await add('www.shop.test', '--service', 'shop');
  await certificateShows('www.shop.test', '"state":"valid"');
});

test('explains an unknown zone, and never logs a key', async () => {
  await add('*.unknown.test', '--service', 'shop');
  await certificateShows('*.unknown.test', 'no zone contains this name');
  for (const one of [server.key, wrongKey]) expect(cluster.log(0)).not.toContain(one);
});
