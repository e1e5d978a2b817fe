/** Tests uploaded certificates and which hosts receive private keys. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { newAccount } from '../../../plugins/sites/certificates/account.ts';
import { serveKeys } from '../../../plugins/sites/certificates/exchange.ts';
import type { KeyStreams } from '../../../plugins/sites/certificates/exchange.ts';
import { covers, readCertificate } from '../../../plugins/sites/certificates/pem.ts';
import type { SiteCertificate } from '../../../plugins/sites/certificates/pem.ts';
import { CertificateStore } from '../../../plugins/sites/certificates/store.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import {
  issueCertificate,
  createCertificateAuthority,
} from '../../../daemon/trust/certificates.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import type { MessageStream } from '../../../daemon/net/rpc.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const nowWallMs = Date.now();
const authority = await createCertificateAuthority({
  clusterName: 'ca',
  clusterId: 'c',
  nowWallMs,
});
const make = (name: string) =>
  issueCertificate({ authority, dnsNames: [name], addresses: [], nowWallMs });
const [{ certPem, keyPem }, other] = [await make('a.test'), await make('b.test')];
const [leaf = '', issuer = ''] = certPem.split(/(?<=END CERTIFICATE-----\n)/);
const good = readCertificate(certPem + keyPem) as SiteCertificate;
const dir = mkdtempSync(join(tmpdir(), 'trellis-keys-'));
afterAll(() => rmSync(dir, { recursive: true }));

test.each([
  ['with the key first', keyPem + certPem],
  ['with the chain in reverse order', issuer + leaf + keyPem],
  ['saved on Windows', `\uFEFF${certPem}${keyPem}`.replaceAll('\n', '\r\n')],
  [
    'with text between blocks and a duplicate leaf',
    `Bag Attributes\n${leaf}\n\nsubject=x\n${certPem}${keyPem}`,
  ],
  ['that is indented as in YAML', (certPem + keyPem).replaceAll(/^/gm, '    ')],
])('reads the same certificate from a file %s', (_, text) => {
  expect(good.names).toEqual(['a.test']);
  expect(readCertificate(text)).toEqual(good);
});

test.each([
  [certPem, 'it contains no private key'],
  [keyPem, 'it contains no certificate'],
  [certPem + other.keyPem, 'the key belongs to another certificate'],
  [certPem + keyPem.replaceAll('PRIVATE KEY', 'ENCRYPTED PRIVATE KEY'), 'its key is encrypted'],
  [certPem.replace(/\n.{20}/, '\n') + keyPem, 'is corrupt'],
])('rejects an unusable certificate file and gives the reason (%#)', (text, words) => {
  expect(readCertificate(text)).toEqual({ fault: expect.stringContaining(words) });
});

test('matches exactly one DNS label with a wildcard', () => {
  expect(
    ['x.a.test', 'a.test', 'y.x.a.test', '*.a.test'].map((domain) => covers(['*.a.test'], domain)),
  ).toEqual([true, false, false, true]);
});

test('reports a certificate file that was corrupted while the daemon was down, and loads the others', () => {
  const store = new CertificateStore(join(dir, 'damaged'));
  for (const id of ['acme/a.test', 'own/office']) store.put({ ...good, id, origin: '' });
  writeFileSync(store.pathOf('own/office'), '');
  const again = new CertificateStore(join(dir, 'damaged'));
  expect([[...again.held.keys()], [...again.damaged.keys()]]).toEqual([
    ['acme/a.test'],
    [store.pathOf('own/office')],
  ]);
});

test('sends a private key only to the load balancers of its sites', async () => {
  const node = new FakeNode(['h1', 'h2', 'h3', 'h4']);
  for (const [name, role] of Object.entries({ h1: 'lb', h2: 'lb', h3: 'web', h4: 'edge' }))
    node.host(name).roles = [role];
  const text = `apiVersion: trellis/v1
services: { shop: { role: web, image: "shop:1", ports: [80] } }
sites: { a.test: { service: shop }, b.test: { service: shop, lb: edge, tls: off } }`;
  await runOperation(applyOperations, 'desired/apply', { text }, { node });
  const store = new CertificateStore(join(dir, 'served'));
  for (const id of ['acme/a.test', 'own/unused']) store.put({ ...good, id, origin: '' });
  store.putAccount(newAccount(nowWallMs));
  let serve: Parameters<KeyStreams['onStream']>[0];
  serveKeys(
    { onStream: (handle: typeof serve) => (serve = handle) } as unknown as KeyStreams,
    node,
    store,
    new Timers(systemClock),
  );
  const given = async (host: string): Promise<string[]> => {
    const sent: string[] = [];
    const messages = ReadableStream.from([
      Buffer.from('account\nacme/a.test\nown/unused\n../account'),
    ]);
    const send = async (bytes: Uint8Array) =>
      void sent.push(Buffer.from(bytes).toString().split(' ')[1]!);
    await serve(node.host(host).node, { messages, send } as unknown as MessageStream);
    return sent;
  };
  expect([await given('h2'), await given('h3'), await given('h4')]).toEqual([
    ['account', 'acme/a.test'],
    [],
    [],
  ]);
});

test('signs certificates in a process that has loaded the ACME client first', () => {
  const script = `await import('./plugins/sites/certificates/acme.ts');
    const { createCertificateAuthority } = await import('./daemon/trust/certificates.ts');
    const made = await createCertificateAuthority({ clusterName: 'ca', clusterId: 'c', nowWallMs: Date.now() });
    process.stdout.write(made.keyPem);`;
  const options = { cwd: join(import.meta.dirname, '../../..'), encoding: 'utf8' } as const;
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', script], options);
  expect(output).toContain('BEGIN PRIVATE KEY');
});
