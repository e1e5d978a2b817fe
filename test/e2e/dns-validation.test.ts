/** Tests DNS validation without a hook: Pebble checks the records that nsupdate adds to a BIND server. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { CertificateRow } from '../../plugins/sites/operations/site-answers.ts';
import { eventually } from '../await.ts';
import { bindPrograms } from '../testbed/cached-files.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { siteImage } from '../testbed/site-image.ts';

let cluster: TestCluster;
let outside: ExternalMachine;
let h1: LocalHost;
const [key, wrongKey] = [randomBytes(32).toString('base64'), randomBytes(32).toString('base64')];
const soon = { withinMs: 30_000, everyMs: 250 };

beforeAll(async () => {
  const home = await bindPrograms();
  cluster = await TestCluster.create({ hosts: 1, roles: [['web']], daemonEnv: relaxedTimeouts });
  h1 = cluster.bed.host(0);
  outside = await ExternalMachine.beside(cluster, { hasDns: false });
  for (const program of ['nsupdate', 'dig']) {
    const script = `#!/bin/sh\nLD_LIBRARY_PATH=${home}/libs exec ${home}/usr/bin/${program} "$@"\n`;
    h1.writeFile(`/usr/local/bin/${program}`, script, 0o755);
  }
  const zone = [
    '$TTL 60',
    '@ SOA ns admin 1 60 60 60 60',
    '@ NS ns',
    `ns A ${outside.host.ip}`,
    '* CNAME proxy.test.',
    '_acme-challenge.eu TXT "other"\n',
  ];
  outside.host.writeFile('/run/shop.zone', zone.join('\n'));
  outside.host.writeFile(
    '/run/named.conf',
    `options { directory "/run"; recursion no; dnssec-validation no; notify no; };
    controls { };
    key trellis { algorithm hmac-sha256; secret "${key}"; };
    zone shop.test { type primary; file "shop.zone"; update-policy { grant trellis zonesub TXT; }; };`,
  );
  const named = [`${home}/usr/sbin/named`, '-g', '-n', '1', '-c', '/run/named.conf'];
  await outside.host.spawn(named, { label: 'named', env: { LD_LIBRARY_PATH: `${home}/libs` } });
  await eventually(async () => (await values()) === '"other"', soon);
  await siteImage(h1, 'demo/site:1', { version: '1' });
  await cluster.json(0, ['env', 'set', 'acme.directory', await outside.startAuthority(86_400)]);
}, 600_000);

afterAll(() => cluster?.destroy());

const values = async (): Promise<string> =>
  (await h1.mustExec('dig +short TXT _acme-challenge.eu.shop.test')).trim();
const add = (...words: string[]) => cluster.json(0, ['site', 'add', ...words, '--yes']);
const tsig = (secret: string): string[] => [
  `RFC2136_NAMESERVER=${outside.host.ip}:53`,
  'RFC2136_TSIG_KEY=trellis',
  `RFC2136_TSIG_SECRET=${secret}`,
  'RFC2136_TSIG_ALGORITHM=hmac-sha256.',
];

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
  await put(tsig(wrongKey));
  await certificateShows('*.eu.shop.test', "the TSIG key's name, secret or algorithm is wrong");
});

test('gets a wildcard certificate for a subdomain, and removes only its own value', async () => {
  await put(tsig(key));
  await certificateShows('*.eu.shop.test', '"state":"valid"');
  await eventually(
    async () => (await outside.visit('https://a.eu.shop.test/', h1)).status === 200,
    soon,
  );
  expect(await values()).toBe('"other"');
});

test('validates an ordinary domain by DNS behind a proxy', async () => {
  await cluster.json(0, ['env', 'set', 'lb.trust', '198.51.100.0/24']);
  await add('www.shop.test', '--service', 'shop');
  await certificateShows('www.shop.test', '"state":"valid"');
});

test('explains an unknown zone, and never logs a key', async () => {
  await add('*.unknown.test', '--service', 'shop');
  await certificateShows('*.unknown.test', 'no zone contains this name');
  for (const one of [key, wrongKey]) expect(cluster.log(0)).not.toContain(one);
});
