import { expect, test } from 'vitest';
import { missingIn, restoreSecrets, withoutSecrets } from '../../../daemon/ui/add/secrets.ts';

const x = '<not-kept>';

test.each([
  ['DB_PASSWORD=hunter2', `DB_PASSWORD=${x}`],
  ['DB_PASSWORD=two words\nLEVEL=info', `DB_PASSWORD=${x}\nLEVEL=info`],
  ["  API_KEY: 'a: b'\n  LEVEL: info", `  API_KEY: ${x}\n  LEVEL: info`],
  ['env: { TOKEN: abc, LEVEL: info }', `env: { TOKEN: ${x}, LEVEL: info }`],
  ['{"env": {"SECRET":"a\\"b","LEVEL":"info"}}', `{"env": {"SECRET":${x},"LEVEL":"info"}}`],
  ['- "DB_PASSWORD=a b"\n- A=1', `- "DB_PASSWORD=${x}"\n- A=1`],
  [
    'docker run -e MYSQL_ROOT_PASSWORD=my-secret-pw -d mysql',
    `docker run -e MYSQL_ROOT_PASSWORD=${x} -d mysql`,
  ],
  ['docker run -e "PASSWORD=a b" -e P="1" mysql', `docker run -e "PASSWORD=${x}" -e P="1" mysql`],
  [
    'command: redis-server --requirepass abc --port 1',
    `command: redis-server --requirepass ${x} --port 1`,
  ],
  ["command: ['--token', 'abc', '-v']", `command: ['--token', '${x}', '-v']`],
  ['app --password "two words" -v', `app --password "${x}" -v`],
  ["command: ['--token', 'a,b c', '-v']", `command: ['--token', '${x}', '-v']`],
  ['docker run -eDB_PASSWORD=abc nginx', `docker run -eDB_PASSWORD=${x} nginx`],
  ['ADMIN_PW=abc\nWPA_PSK=def', `ADMIN_PW=${x}\nWPA_PSK=${x}`],
  ['url: redis://a:b@c@db', `url: redis://a:${x}@db`],
  ['DATABASE=postgres://shop:abc@db/shop', `DATABASE=postgres://shop:${x}@db/shop`],
  ['  TLS_KEY: |\n    line 1\n    line 2\n  LEVEL: info', `  TLS_KEY: ${x}\n  LEVEL: info`],
  [
    'a: |\n  -----BEGIN PRIVATE KEY-----\n  abc\n  -----END PRIVATE KEY-----',
    `a: |\n  -----BEGIN PRIVATE KEY-----${x}-----END PRIVATE KEY-----`,
  ],
])('removes the secret from %j', (text, kept) => {
  expect(withoutSecrets(text)).toBe(kept);
  expect(withoutSecrets(kept)).toBe(kept);
});

test.each([
  'DB_PASSWORD=${DB_PASSWORD}',
  'PASSWORD:\nLEVEL: info',
  'image: demo/keycloak:26\nrole: web',
  'placement: { policy: spread, key: dc }',
  'url: https://example.test:8443/a',
])('leaves %j unchanged', (text) => expect(withoutSecrets(text)).toBe(text));

test('lists the secrets that must be entered again', () => {
  const text = `env:\n  DB_PASSWORD: ${x}\n  A: 1\n  - "TOKEN=${x}"\n  command: app --pass ${x}`;
  expect(missingIn(text)).toEqual(['DB_PASSWORD', 'TOKEN', 'pass']);
  expect(missingIn('A=1')).toEqual([]);
});

test('restores the secrets on unchanged lines from the original text', () => {
  const was = 'env:\n  A: 1\n  TOKEN: abc\n  OTHER_TOKEN: def\n';
  const typed = withoutSecrets(was).replace('A: 1', 'A: 2').replace('OTHER_TOKEN', 'NEW_TOKEN');
  expect(restoreSecrets(typed, was)).toBe(`env:\n  A: 2\n  TOKEN: abc\n  NEW_TOKEN: ${x}\n`);
});

test("removes the contents of a Compose file's secrets, but not of its configs", () => {
  const text = (value: string): string =>
    `secrets:\n  pin:\n    content: ${value}\nconfigs:\n  ini:\n    content: a\nURL: db://u:${value}@db\n`;
  expect(withoutSecrets(text('a/b'))).toBe(text(x));
});

// A quadratic implementation would exceed the test timeout on this input.
test('processes a large file in linear time', () => {
  const key = 'f'.repeat(2_000_000);
  const blocks = Array.from(
    { length: 50_000 },
    (_, i) => `  KEY_${i}: |\n    line\n  PASS_${i}: |\n    x\n`,
  );
  expect(withoutSecrets(`a: ${key}\n${blocks.join('')}`)).not.toContain('    x\n');
});

test("does not restore one service's secret into another service", () => {
  const file = (a: string, b: string): string => `a:\n  TOKEN: ${a}\nb:\n  TOKEN: ${b}\n`;
  expect(restoreSecrets(file(x, x), file('abc', 'def'))).toBe(file(x, x));
  expect(restoreSecrets(file(x, x), file('abc', 'abc'))).toBe(file('abc', 'abc'));
});
