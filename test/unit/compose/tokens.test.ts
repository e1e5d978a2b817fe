/** Tests that credentials are recognized by their content. The values are generated, so that no scanner reports them. */
import { createHash, generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { replacePasswords } from '../../../crdt/compose/secrets/guess.ts';
import type { ComposeProject } from '../../../crdt/compose/read.ts';
import { secretNotes } from '../../../daemon/compose/project-secrets.ts';
import type { ProjectGround } from '../../../daemon/answers/project.ts';
import { read } from './project.ts';

const filler = (length: number): string => 'aB3dE6gH9'.repeat(20).slice(0, length);
const hex = createHash('sha256').update('trellis').digest('hex');
const base64 = (text: string): string => Buffer.from(text).toString('base64');
const part = (fields: object): string => Buffer.from(JSON.stringify(fields)).toString('base64url');
const keys = generateKeyPairSync('ed25519');
const privateKey = String(keys.privateKey.export({ type: 'pkcs8', format: 'pem' })).trim();
const publicKey = String(keys.publicKey.export({ type: 'spki', format: 'pem' }));
const typedKey = (type: string): string => privateKey.replaceAll('PRIVATE', `${type}PRIVATE`);
const token = `ghp_${filler(36)}`;

test.each<readonly [string, string]>([
  ...['ghp_', 'github_pat_', 'glpat-', 'sk_live_', 'xoxb-1-', 'sk-', 'sk-proj-', 'AIza', 'hf_'].map(
    (prefix) => ['use * here', prefix + filler(40)] as const,
  ),
  ...['', 'RSA ', 'EC ', 'OPENSSH '].flatMap((type) => [
    ['*\n', typedKey(type)] as const,
    ['*', base64(typedKey(type))] as const,
  ]),
  ['{"private_key":"*"}', privateKey.replaceAll('\n', '\\n')],
  ['{"a":"*"}', privateKey.replaceAll(/(?<=\n.{20}).{30}/g, '\\/').replaceAll('\n', '\\n')],
  ['*', base64(JSON.stringify({ type: 'service_account', private_key: privateKey }))],
  ['{"type":"service_account","private_key": "*"}', 'MIIE\\"vQ'],
  ['{"web":{"client_id":"shop","clientSecret":"*"}}', filler(12)],
  ['{"kty":"OKP","crv":"Ed25519","d":"*"}', keys.privateKey.export({ format: 'jwk' }).d!],
  ['*', `AKIA${filler(16).toUpperCase()}`],
  ['*', ['AGE', 'SECRET', 'KEY', `1${filler(58).toUpperCase()}`].join('-')],
  ['*', `${part({ alg: 'HS256' })}.${part({ role: 'admin' })}.${filler(43)}`],
  ['https://hooks.slack.com/services/*', `T0001/B0001/${filler(24)}`],
  ['https://discord.com/api/webhooks/*', `1234567890/${filler(68)}`],
  ['https://api.telegram.org/*/sendMessage', `bot123456789:AA${filler(33)}`],
  ['https://*@sentry.example.com/1', hex.slice(0, 32)],
  ['https://example.com/hook?a=1&access_token=*&b=2', filler(12)],
  ['https://example.com/map?key=*', filler(30)],
  ['AccountName=shop;AccountKey=*;Suffix=x', `${filler(86)}==`],
  ['Authorization: Bearer *', filler(32)],
])('finds credential %# in %j', (text, value) => {
  const whole = text.replace('*', () => value);
  expect(replacePasswords(whole, () => '*')).toBe(text);
});

test.each([
  publicKey,
  base64(publicKey),
  JSON.stringify(keys.publicKey.export({ format: 'jwk' })),
  '{"key":"name","private_key_id":"12ab","token":"${TOKEN}","password":"","private_key":"/run/key"}',
  publicKey.replaceAll('PUBLIC KEY', 'CERTIFICATE'),
  `ssh-ed25519 ${filler(68)} anna@laptop`,
  `age1${filler(58).toLowerCase()}`,
  `pk_live_${filler(24)}`,
  `docker://demo/web@sha256:${hex}`,
  hex,
  'task-runner-for-the-nightly-reports-of-2027',
  'tskey-rotation-for-all-the-hosts',
  'postgres://reporting_user_of_the_shop_in_2027@db/shop',
  'https://example.com/?key=name&max_tokens=100000000&token=${TOKEN}',
  `grep -- '${privateKey.split('\n')[0]}' key.pem`,
])('leaves text %# readable', (text) => expect(replacePasswords(text, () => '*')).toBe(text));

test('scans a megabyte of repeated prefixes within the time limit of a test', () => {
  for (const piece of [
    'eyJ',
    'eyJ-',
    'sk-',
    'hvs.',
    '://a',
    '?token',
    'LS0tLS1CRUdJTi',
    '1',
    '+eyJ',
  ]) {
    const text = piece.repeat(2 ** 17 / piece.length);
    expect(replacePasswords(text, (found) => found)).toBe(text);
  }
});

const file = `name: shop
services:
  web: { image: x, environment: { UPSTREAM: $UPSTREAM, HOOK: 'https://u:pw1@h/?token=${hex}' } }
  proxy: { image: x, configs: [tls] }
  db: { image: x, environment: { DIGEST: 'sha256:${hex.slice(1)}' } }
configs: { tls: { content: ${JSON.stringify(privateKey)} } }`;
const variables = { UPSTREAM: token };

test('stores credentials as secrets, and leaves the other services unchanged', () => {
  const made = read(file, { variables, secrets: { secret: [], plain: [], stored: {} } });
  expect(new Set(Object.values(made.secrets))).toEqual(new Set([hex, privateKey, 'pw1', token]));
  expect(made.services['shop-db']).toEqual(read(file, { variables }).services['shop-db']);
});

test.each([privateKey, 'MIIEvQ'])(
  'stores key %# in the JSON of an ordinary variable once',
  (key) => {
    const account = JSON.stringify({ private_key: `${key}\n` });
    const text = `name: shop\nservices: { web: { image: x, environment: { ACCOUNT: '${account}' } } }`;
    const made = read(text, { secrets: { secret: [], plain: [], stored: {} } });
    expect(Object.values(made.secrets)).toEqual([expect.stringContaining(key.slice(0, 6))]);
    expect(JSON.stringify(made.services)).not.toContain(key.slice(0, 6));
  },
);

test('explains the recreation if the value was readable next to another secret', () => {
  const withToken = (text: string) => ({
    services: { 'shop-web': { env: { HOOK: `https://u:{{secret.shop.A}}@h/?token=${text}` } } },
  });
  const made = {
    text: JSON.stringify(withToken('{{secret.shop.B}}')),
    secrets: { values: new Map([['shop.B', new TextEncoder().encode(hex)]]) },
  } as unknown as ComposeProject;
  const notes = secretNotes(made, {} as ProjectGround, withToken(hex), {});
  expect(notes.join('\n')).toContain('the services that use shop.B are recreated once');
});
