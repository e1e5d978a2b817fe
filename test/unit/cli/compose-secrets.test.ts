/** Tests what the CLI sends and says for a Compose project with secrets, given the project's last apply. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { objectsIn } from '../../../crdt/compose/export/objects.ts';
import { objectInFile } from '../../../crdt/kinds/object.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';
import type { Params } from '../../../daemon/commands/client.ts';

let dir: string;
let level: number;
let last: { text: string; secrets: Record<string, string>; secretChoices?: unknown } | null;

const write = (name: string, text: string): void =>
  writeFileSync(path.join(dir, name), text, { mode: 0o600 });
const remove = (name: string): void => rmSync(path.join(dir, name));
const project = (fields: string, top = ''): void =>
  write('compose.yaml', `name: shop\nservices: { db: { image: 'demo/db:1', ${fields} } }\n${top}`);

beforeEach(() => {
  dir = mkdtempSync(path.join(tmpdir(), 'trellis-secrets-'));
  [level, last] = [7, null];
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function ground(): object {
  const host = { name: 'h1', roles: [], isSelf: true, isAlive: true, leaseFault: null };
  const { secrets = {}, secretChoices } = last ?? {};
  return {
    level,
    project: last && {
      role: 'main',
      mayMove: true,
      source: 'shop',
      hasFiles: false,
      secretChoices,
    },
    secrets: Object.fromEntries(Object.keys(secrets).map((name) => [name, 'shop'])),
    roles: [],
    hosts: [host],
  };
}

async function apply(...flags: string[]) {
  const terminal = fakeTerminal({});
  const { services } = objectsIn(last?.text ?? '{}');
  const client = fakeClient({
    'project/ground': ground,
    'desired/export': () => ({
      services: Object.fromEntries(services.map((one) => [one.name, objectInFile('service', one)])),
    }),
    'desired/diff': ({ secrets }) => ({
      secrets: Object.entries(secrets as object).flatMap(([name, value]) =>
        last?.secrets[name] === value ? [] : name,
      ),
    }),
    'desired/apply': () => ({}),
  });
  const code = await runCli(['apply', '-f', dir, '--json', ...flags], terminal, () => client);
  const sent: Params = client.asked.find(({ call }) => call === 'desired/apply')?.params ?? {};
  const { secrets = {}, ...others } = sent as { secrets?: Record<string, string> } & Params;
  const text = sent['text'] as string;
  if (code === 0)
    last = {
      text,
      secrets: { ...last?.secrets, ...secrets },
      secretChoices: sent['secretChoices'] ?? last?.secretChoices,
    };
  const values = Object.entries(secrets).map(([name, value]) => [name, atob(value)] as const);
  const said = terminal.stderr() + terminal.stdout();
  return { code, text, said, others, values: Object.fromEntries(values) };
}

test('sends values only in `secrets`, including variables that .env builds from them', async () => {
  write('.env', 'DB_PASSWORD=zq1\nARGS=--auth=${DB_PASSWORD}\n');
  project('environment: [DB_PASSWORD], command: [$ARGS]');
  const { values, others, said } = await apply('--verbose');
  expect(values).toEqual({ 'shop.DB_PASSWORD': 'zq1', 'shop.ARGS': '--auth=zq1' });
  expect(JSON.stringify(others) + said).not.toContain('zq');
  expect(said).toContain('new secrets: shop.ARGS and shop.DB_PASSWORD');
  expect((await apply('--verbose')).said).not.toContain('new secrets');
});

test('changes nothing below level 7, and advises changing the old values after the upgrade', async () => {
  level = 6;
  project('environment: { PASSWORD: zq1 }');
  const before = await apply();
  expect([before.values, before.text]).toEqual([{}, expect.stringContaining('"zq1"')]);
  expect((await apply('--secret', 'PASSWORD')).said).toContain('secrets require feature level 7');
  level = 7;
  expect((await apply()).said).toContain('that use shop.db.PASSWORD are recreated once');
  expect((await apply()).said).not.toContain('recreated');
});

test('remembers --secret and --plain, and refuses a mistyped name or a value', async () => {
  project('environment: { LICENSE: zq1, CACHE_SALT: v2 }');
  expect((await apply('--secret', 'LICENCE')).said).toContain('shop has no variable');
  const typed = await apply('--secret', 'LICENSE=zq1');
  expect([typed.code === 0, typed.said.includes('zq1')]).toEqual([false, false]);
  await apply('--secret', 'LICENSE', '--plain', 'shop.db.CACHE_SALT');
  const again = await apply();
  expect(again.values).toEqual({ 'shop.db.LICENSE': 'zq1' });
  expect(again.others).not.toHaveProperty('secretChoices');
  expect((await apply('--plain', 'LICENSE')).values).toEqual({});
});

test.each([
  ['environment: { PASSWORD: $DB_PASSWORD }', 'DB_PASSWORD'],
  ['environment: [DB_PASSWORD]', 'DB_PASSWORD'],
  ["environment: { PASSWORD: '${DB_PASSWORD:-changeme}' }", 'DB_PASSWORD'],
  ["environment: { URL: 'pg://u:${DB_PASSWORD}@db' }", 'DB_PASSWORD'],
  ["environment: { URL: 'pg://u:${WORD}@db' }", 'WORD'],
  ["environment: { URL: 'pg://u:literal@db/${WORD}' }", 'WORD'],
  ["environment: { API_TOKEN: 'Bearer ${WORD}' }", 'WORD'],
  ['configs: [ini]', 'DB_PASSWORD'],
])('refuses to lose the variable in %s, and accepts an empty one', async (fields, name) => {
  project(
    `${fields}, labels: { a: '$NEVER' }`,
    'configs: { ini: { content: "pw=${DB_PASSWORD}" } }',
  );
  write('.env', `${name}=zq1`);
  expect([(await apply()).code, (await apply()).code]).toEqual([0, 0]);
  write('.env', '');
  const refused = await apply();
  expect([refused.code, refused.said]).toEqual([
    3,
    expect.stringMatching(`are not set: ${name}\\b[^,]`),
  ]);
  write('.env', `${name}=`);
  expect((await apply()).code).toBe(0);
});

test('refuses to lose a variable in the apply that first stores secrets', async () => {
  level = 6;
  project("environment: { URL: 'pg://u:literal@db/${WORD}' }");
  write('.env', 'WORD=shop');
  await apply();
  level = 7;
  write('.env', '');
  expect((await apply()).said).toContain('last applied are not set: WORD');
});

test('with --keep-secrets, sends the same project from a directory that has no values', async () => {
  project(
    "env_file: app.env, environment: { A: '${DB_PASSWORD:?}', B_TOKEN: '$WORD' }, secrets: [key, pin], configs: [ini]",
    'secrets: { key: { file: key }, pin: { environment: PIN } }\nconfigs: { ini: { content: "pw=${DB_PASSWORD}" } }',
  );
  write('.env', 'DB_PASSWORD=zq1\nWORD=zq2\nPIN=1234');
  write('app.env', 'API_KEY=zq3\nMODE=fast');
  write('key', 'zq4');
  const first = await apply();
  expect(Object.keys(first.values)).toHaveLength(6);
  for (const name of ['.env', 'app.env', 'key']) remove(name);
  expect((await apply()).code).not.toBe(0);
  const kept = await apply('--keep-secrets');
  expect([kept.code, kept.values, kept.said]).toEqual([0, {}, expect.stringContaining('keeping')]);
  expect(JSON.parse(kept.text)).toEqual(JSON.parse(first.text));
});

test('never silently ignores an edit to a config that uses a stored password', async () => {
  const config = (content: string): void =>
    project(
      'environment: [API_TOKEN], configs: [ini]',
      `configs: { ini: { content: '${content}' } }`,
    );
  const fromGit = () => apply('--keep-secrets', '--confine', dir, '--project', 'shop');
  config('pw=$API_TOKEN');
  write('.env', 'API_TOKEN=zq1');
  await apply();
  remove('.env');
  config('new=on pw=$API_TOKEN');
  const kept = await apply('--keep-secrets');
  expect([kept.code, kept.said]).toEqual([0, expect.stringContaining('without any edits')]);
  const { code, said } = await fromGit();
  expect([code === 0, said]).toEqual([false, expect.stringContaining('secret put shop.ini')]);
  config('$API_TOKEN');
  expect(objectsIn((await fromGit()).text).services[0]?.secrets).toEqual([
    { secret: 'shop.API_TOKEN', file: '/ini' },
  ]);
  project("entrypoint: [run, '$API_TOKEN']");
  expect((await fromGit()).said).toContain('pass it in `environment` instead');
});

test('names all missing secrets of a deployment from Git at once', async () => {
  project('environment: { DB_PASSWORD: $DB_PASSWORD, API_TOKEN: $API_TOKEN }');
  const { code, said } = await apply('--keep-secrets', '--confine', dir, '--project', 'shop');
  expect(code).not.toBe(0);
  for (const name of ['DB_PASSWORD', 'API_TOKEN']) expect(said).toContain(`put shop.${name}`);
});

test('recommends --keep-secrets only if it would keep a missing secret', async () => {
  project('environment: [DB_PASSWORD, MODE]');
  write('.env', 'DB_PASSWORD=zq1\nMODE=fast');
  await apply();
  const withoutAdvice = 'are not set: MODE; set it in .env; write';
  write('.env', 'DB_PASSWORD=zq1');
  expect((await apply()).said).toContain(withoutAdvice);
  remove('.env');
  expect((await apply()).said).toContain('with --keep-secrets');
  expect((await apply('--keep-secrets')).said).toContain(withoutAdvice);
});

test('with --keep-secrets, refuses a missing variable in a field that needs its value', async () => {
  project("environment: [API_TOKEN], labels: { a: '$API_TOKEN' }");
  write('.env', 'API_TOKEN=zq1');
  await apply();
  remove('.env');
  const { code, said } = await apply('--keep-secrets');
  expect([code === 0, said]).toEqual([false, expect.stringContaining('set API_TOKEN in .env')]);
});

test.each([
  ['environment: [DB_PASSWORD]', 'DB_PASSWORD=pa$zq1'],
  ['env_file: .env', 'URL=pg://u:pa$ZQ1@db'],
  ['environment: { PASSWORD: pa$zq1 }', ''],
  ['environment: [PASSWORD=$zq1]', ''],
  ['environment: [DB_PASSWORD]', 'DB_PASSWORD=pa${zq1}ss'],
  ['environment: [DB_PASSWORD]', 'DB_PASSWORD=pa!$ZQ1'],
  ['env_file: .env', 'URL=pg://u:${zq1}ss@db'],
  ['env_file: .env', `URL=pg://u:pa$zq1@db/${'x'.repeat(600)}`],
  ["environment: { PASSWORD: 'pa${zq1}' }", ''],
])('does not repeat the part of a password after a $ in %s', async (fields, env) => {
  project(fields);
  write('.env', env);
  const { said } = await apply();
  expect(said).toContain('the text after a $ is read as a variable');
  expect(said).not.toMatch(/zq1/i);
});

test('refuses a new password that is cut at a $, without repeating the rest', async () => {
  project('env_file: app.env');
  write('app.env', 'PASSWORD=first');
  await apply();
  write('app.env', 'PASSWORD=pa$zq1');
  const { code, said } = await apply();
  expect([code, said]).toEqual([3, expect.stringContaining('single quotes')]);
  expect(said).not.toContain('zq1');
});

test('names an unset variable that stands for a password', async () => {
  project("environment: { A_TOKEN: $FIRST, B_TOKEN: 'Bearer ${second}', C_TOKEN: $my_token }");
  const { said } = await apply();
  for (const name of ['FIRST', 'second', 'my_token']) expect(said).toContain(`variable ${name} is`);
});

test.each([
  'PASSWORD=pa${1zq}ss',
  'PASSWORD=pa${zq1?zq2}ss',
  'URL=pg://u:pa${zq1 zq2}@db',
  'URL="pg://u:pa"zq1@db"',
  'PASSWORD=zq1\nA=${B:?not $PASSWORD}',
  'PRIVATE_KEY=begin\nabc\nzq1+/zq2',
])('does not repeat a password in the error for the variables %j', async (env) => {
  project('env_file: app.env');
  write('.env', env);
  write('app.env', env);
  const { code, said } = await apply();
  expect([code === 0, said]).toEqual([false, expect.stringContaining('.env, line')]);
  expect(said).not.toContain('zq');
});

test.each([
  'PASSWORD: pa${1zq}ss',
  'PASSWORD: pa${zq1?zq2}ss',
  'PASSWORD: !zq12',
  'PASSWORD: @zq',
  'PASSWORD: *zq12',
  'PASSWORD: zq1: zq2',
  'PASSWORD:zq12\n      B: b',
  'URL=pg://u:zq12@db\n      B: b',
])('does not repeat a password in the error for the entry %j', async (entry) => {
  const fields = `image: demo/db:1\n    environment:\n      A: a\n      ${entry}`;
  write('compose.yaml', `services:\n  db:\n    ${fields}\n`);
  const { code, said } = await apply();
  expect([code === 0, said]).toEqual([false, expect.stringContaining('line 6')]);
  expect(said).not.toContain('zq');
});

test('shows the message of a required password', async () => {
  project("environment: { PASSWORD: '${WORD:?choose one}' }");
  expect((await apply()).said).toContain('WORD: choose one');
});

test('does not name the rest of a password as a lost variable', async () => {
  level = 6;
  project('environment: { PASSWORD: password }');
  await apply();
  project('environment: { PASSWORD: pa$zq1 }');
  const { code, said } = await apply();
  expect([code, said]).toEqual([3, expect.stringContaining('compose.yaml, line 2')]);
  expect(said).not.toContain('zq1');
});

test.each([
  ['', "URL='pg://u:${zq1}ss@db'"],
  ['', 'PASSWORD=zq1\nARGS=--auth=$PASSWORD'],
  ['PASSWORD: zq1', 'ARGS=--auth=$PASSWORD'],
])('keeps the password of the entries %j and %j out of the plan', async (entry, env) => {
  project(`env_file: app.env, environment: { ${entry} }`);
  write('app.env', env);
  const { code, said, others } = await apply();
  expect([code, JSON.stringify(others) + said]).toEqual([0, expect.not.stringContaining('zq')]);
});
