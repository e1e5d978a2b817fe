/** Tests that public keys are accepted as people paste them, and that no input becomes more than its own line. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { withMarkedLines } from '../../../plugins/accounts/host/user-keys.ts';
import { formatKey, parseKeys, storedKeys } from '../../../plugins/accounts/schema/keys.ts';
import { sampleKey } from './sample-key.ts';

function keyOf(type: string, ...sizes: number[]): string {
  const fields = [Buffer.from(type), ...sizes.map((size) => Buffer.alloc(size, 0xfb))];
  const parts = fields.flatMap((field) => [
    Buffer.from([0, 0, field.length >> 8, field.length & 255]),
    field,
  ]);
  return `${type} ${Buffer.concat(parts).toString('base64')}`;
}

function read(text: string): readonly string[] | string {
  const parsed = parseKeys(text);
  return 'keys' in parsed ? parsed.keys.map(formatKey) : parsed.fault;
}

const [key, other] = [sampleKey(1), sampleKey(2)];
const rsa = keyOf('ssh-rsa', 3, 385);
const wrap = (text: string, end: string): string => text.replaceAll(/.{70}/g, `$&${end}`);
const options =
  'restrict,from="192.0.2.0/24,!192.0.2.1,2001:DB8:0::/48,*.example.com",command="echo \\"a  b\\""';

test.each([
  ['a byte order mark and CRLF', `\ufeff${key} anna@pc\r\n`, [`${key} anna@pc`]],
  ['tabs and invisible characters', ` ${key.replace(' ', '\u00a0\u200b')}\ta  b `, [`${key} a b`]],
  ['wrapped lines', `${wrap(rsa, '\r\n  ')} anna\n${key}`, [`${rsa} anna`, key]],
  ['lines that YAML has folded', `${wrap(rsa, ' ')} anna`, [`${rsa} anna`]],
  ['a line for each word', `${rsa.replace(' ', '\n')}\nanna@pc\n`, [`${rsa} anna@pc`]],
  ['lost padding', rsa.replace(/=+$/, ''), [rsa]],
  ['comment lines', `# Anna\n\n${key}\n${other} Jürgen 🔑`, [key, `${other} Jürgen 🔑`]],
  ['a repeated key', `${key} old\n${key} new`, [`${key} new`]],
  ['options', `${options} ${key} ci`, [`${options} ${key} ci`]],
  ['options on their own line', `${other}\nrestrict\n${key}`, [other, `restrict ${key}`]],
  ['control characters', `${key} a\u001b[2J\0b\u2028c\u0085d`, [`${key} a [2J b c d`]],
  [
    'the RFC 4716 format',
    `---- BEGIN SSH2 PUBLIC KEY ----\r\nComment: "rsa-key-\\\r\n2026"\r\n${wrap(rsa.slice(8), '\r\n')}\r\n---- END SSH2 PUBLIC KEY ----\r\n`,
    [`${rsa} rsa-key-2026`],
  ],
  ['an ECDSA key', keyOf('ecdsa-sha2-nistp256', 8, 65), [keyOf('ecdsa-sha2-nistp256', 8, 65)]],
])('accepts %s', (_title, text, lines) => {
  expect(read(text)).toEqual(lines);
});

test.each([
  [
    '-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2\n-----END OPENSSH PRIVATE KEY-----',
    'private key',
  ],
  ['PuTTY-User-Key-File-3: ssh-ed25519\nhunter2', 'private key'],
  [`${key}\n-----BEGIN RSA PRIVATE KEY-----\nhunter2`, 'private key'],
  ['-----BEGIN PUBLIC KEY-----\nhunter2', 'ssh-keygen -i'],
  ['hunter2', 'not an SSH public key'],
  [`${key} anna\nMatch User hunter2`, 'not an SSH public key'],
  [`hunter2 ${key}`, 'not an authorized_keys option'],
  [`command="a\nhunter2" ${key}`, 'not an authorized_keys option'],
  [`command="hunter2\\" ${key}`, 'not an authorized_keys option'],
  [`from="10.44.0.1/24" ${key}`, 'from= option'],
  [`restrict,FROM="hunter2,!2001:db8::1/64" ${key}`, 'from= option'],
  [`from="10.44.0.0/33" ${key}`, 'from= option'],
  [`${key} anna${other} ben`, 'two keys on one line'],
  [`${key.slice(0, -9)} anna@pc`, 'incomplete'],
  [`${key}AAAA`, 'incomplete'],
  [key.replace('ssh-ed25519', 'ssh-rsa'), 'incomplete'],
  [keyOf('ssh-rsa', 3, 129), 'less than 2048 bits'],
  [keyOf('ssh-dss', 129, 21, 128, 128), 'unsupported type'],
  [Array.from({ length: 33 }, (_, index) => sampleKey(index)).join('\n'), 'more than 32 keys'],
])('rejects input %# without quoting it', (text, words) => {
  expect(read(text)).toEqual(expect.stringContaining(words));
  expect(read(text)).not.toContain('hunter2');
});

test('every accepted key is one printable line that parses to itself', async () => {
  const piece = fc.oneof(
    fc.constantFrom(key, rsa, options, '\n', '\r', ' ', ' =', '#', '"', '\\'),
    fc.string({ unit: 'binary', maxLength: 4 }),
  );
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 8 }), (pieces) => {
      const lines = read(`${other} ${pieces.join('')}`);
      fc.pre(typeof lines !== 'string');
      expect(lines.join('')).not.toMatch(/\p{Cc}/u);
      expect(storedKeys(lines).map(formatKey)).toEqual(lines);
    }),
    { numRuns: 300 },
  );
});

test("the fallback changes only marked lines of a user's file", () => {
  const own = `# caf\u00e9\r\n${other} no final line feed`;
  const both = withMarkedLines(own, [key, rsa]);
  expect(both).toBe(`${key} (managed by Trellis)\n${rsa} (managed by Trellis)\n${own}`);
  expect(withMarkedLines(both.replace('\n', '\nadded\n'), [])).toBe(`added\n${own}`);
});
