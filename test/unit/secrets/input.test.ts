/** Tests `secret put` and `secret import` with input as shells and editors produce it. */
import { beforeEach, describe, expect, test } from 'vitest';
import { SecretsCluster } from './cluster.ts';

let cluster: SecretsCluster;

beforeEach(() => {
  cluster = new SecretsCluster();
});

const utf16 = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le');
const special = String.raw`a$b$$c'd"e\f#g {{h}} =`;
const key = '-----BEGIN KEY-----\nMIIB\n-----END KEY-----\n';

describe('secret put', () => {
  const put = (input: string | Buffer, ...flags: string[]) =>
    cluster.cli(['secret', 'put', 'token', ...flags], { input });

  test.each<[string, string | Buffer, string]>([
    ['echo', 'pässword\n', 'dropped the final line feed'],
    ['Windows', 'pässword\r\n', 'dropped the final line feed'],
    ['an editor that leaves empty lines', 'pässword\n\n\n', 'dropped the final line feed'],
    ['Notepad', '\uFEFFpässword', 'dropped the byte-order mark'],
    ['PowerShell', utf16('pässword\r\n'), 'converted the value from UTF-16 and dropped'],
    ['big-endian UTF-16', utf16('pässword').swap16(), 'converted the value from UTF-16'],
  ])('stores only the line from %s, and says so', async (_, input, note) => {
    const { output } = await put(input);
    expect(String(cluster.bytesOf('token'))).toBe('pässword');
    expect(output).toContain(`note: ${note}`);
    expect(output).not.toContain('ssword');
  });

  test.each<[string, string | Buffer]>([
    ['special characters', special],
    ['several lines', key],
    ['several lines from Windows', key.replaceAll('\n', '\r\n')],
    ['several lines without a final line feed', key.trimEnd()],
    ['binary data that ends like a line', Buffer.of(0x80, 0xc3, 0x28, 0x0a)],
    ['binary data that starts like UTF-16', Buffer.of(0xff, 0xfe, 0x00, 0xd8, 0x41, 0x41)],
    ['the largest value', 'x'.repeat(65_536)],
  ])('stores %s unchanged', async (_, input) => {
    expect((await put(input)).output).not.toContain('note:');
    expect(cluster.bytesOf('token')).toEqual(Buffer.from(input));
  });

  test.each([`${special}\n`, '\uFEFFa\r\n', ''])(
    'stores %j unchanged with --exact',
    async (input) => {
      await put(input, '--exact');
      expect(cluster.bytesOf('token')).toEqual(Buffer.from(input));
    },
  );

  test('keeps the space that `echo` adds on Windows, and points it out', async () => {
    expect((await put('word \r\n')).output).toContain('starts or ends with a space');
    expect(String(cluster.bytesOf('token'))).toBe('word ');
  });

  test('prompts on a terminal', async () => {
    const { output } = await cluster.cli(['secret', 'put', 'token'], { answers: [special] });
    expect(output).toContain('Value of token: ');
    expect(String(cluster.bytesOf('token'))).toBe(special);
  });

  test('with --wait, waits for the hosts that write the secret into a file', async () => {
    await put('one');
    await cluster.apply(
      'files: { a: { template: "{{ secret.token }}", path: /srv/a, role: web } }',
    );
    // Hosts without a status count as having the newest plan.
    cluster.node.factList.clear();
    const waiting = cluster.put('token', 'two', { wait: true, watchMs: 0, timeoutMs: 1_000 });
    await expect(waiting).rejects.toThrow('waiting for files on h1 and h2');
  });

  test('changes nothing if the value is the same', async () => {
    await put('word');
    expect((await put('word\n')).output).toContain('secret token already has this value');
    expect(cluster.vault.values.size).toBe(1);
  });

  test.each([
    [['token'], '\n', 'the value is empty'],
    [['token'], 'x'.repeat(65_537), 'the limit is 64 kB'],
    [['token', 'hunter2'], '', 'not as an argument'],
    [['token=hunter2'], 'word', "a secret's name must be"],
  ])('refuses case %# without repeating the value', async (words, input, message) => {
    const { exit, output } = await cluster.cli(['secret', 'put', ...words], { input });
    expect(exit).not.toBe(0);
    expect(output).toContain(message);
    expect(output).not.toContain('hunter2');
    expect(cluster.vault.values.size).toBe(0);
  });
});

describe('secret import', () => {
  const load = (input: string | Buffer) =>
    cluster.cli(['secret', 'import', '-', '--prefix', 'shop.'], { input });
  const plain = "USER=jörg\nPASSWORD='a$b #c'\n";

  test.each<[string, string | Buffer]>([
    ['LF', plain],
    ['no final line feed', plain.trimEnd()],
    ['CRLF', plain.replaceAll('\n', '\r\n')],
    ['a byte-order mark', `\uFEFF${plain}`],
    ['UTF-16', utf16(plain.replaceAll('\n', '\r\n'))],
    ['comments and empty lines', "# Shop\n\nUSER=jörg # the owner\n\nPASSWORD='a$b #c' # new\n\n"],
    ['export and spaces', "export USER = jörg \n\tPASSWORD= 'a$b #c'\n"],
    ['colons and double quotes', 'USER: "jörg"\nPASSWORD: "a\\$b #c"\n'],
  ])('reads a file with %s', async (_, input) => {
    const { output } = await load(input);
    const values = ['shop.USER', 'shop.PASSWORD'].map((name) => String(cluster.bytesOf(name)));
    expect(values, output).toEqual(['jörg', 'a$b #c']);
  });

  test('reads a quoted value with several lines', async () => {
    await load(`KEY='${key}'\n`);
    expect(String(cluster.bytesOf('shop.KEY'))).toBe(key);
  });

  test.each<[string | Buffer, string]>([
    ['A=1\nB=x$hunter2\n', 'line 2 has a value with $ or #; put the value of B in single quotes'],
    ['A=1\nB= #hunter2\n', 'line 2 has a value with $ or #'],
    ['A=1\nB="hunter2\n', 'line 2 is not a valid NAME=value line'],
    ['A=1\nhunter2\n', 'line 2 is not a valid NAME=value line'],
    ['A=-----BEGIN KEY-----\nhunter2==\n-----END KEY-----\n', 'line 3 is not a valid NAME=value'],
    ['A=1\nB=\n', 'line 2 has an empty value'],
    ['A=1\nA=hunter2\n', 'line 2 repeats the name on line 1'],
    ['A=1\nB[0]=hunter2\n', 'line 2 has an invalid name'],
    ['A=1\rB=hunter2\r', 'it uses CR line endings'],
    [Buffer.from('A=1\nB=hunter2ä\n', 'latin1'), 'line 2 is not UTF-8 text'],
    ['# hunter2\n', 'it has no NAME=value lines'],
  ])('refuses %j as a whole, without repeating a value', async (input, message) => {
    const { exit, output } = await load(input);
    expect(exit).not.toBe(0);
    expect(output).toContain(message);
    expect(output).not.toContain('hunter2');
    expect(cluster.vault.values.size).toBe(0);
  });
});
