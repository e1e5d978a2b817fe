/** Tests secrets in desired-state files, from parsing through planning to a host's desired state. */
import { beforeEach, describe, expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import type { SecretRef } from '../../../crdt/files/secrets.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { evaluateInstance } from '../../../daemon/health/services/conditions.ts';
import { renderWithSecrets } from '../../../daemon/plan/files/file-content.ts';
import { decidedHash } from '../../../daemon/replication/plans/plan-pointer.ts';
import { withSecretValues } from '../../../plugins/docker/containers/secret-values.ts';
import type { SecretSource } from '../../../plugins/secrets-api.ts';
import { SecretsCluster } from './cluster.ts';
import { withGiven } from '../../../daemon/plan/files/resolve-values.ts';
import { containerSpec } from '../../../daemon/plan/render/render.ts';
import { hostOf, inputsOf, serviceOf, sha256 } from '../../property/plan/plan-arbitraries.ts';
import type { SeenInstance } from '../../../daemon/health/services/start-failures.ts';

let cluster: SecretsCluster;

beforeEach(() => {
  cluster = new SecretsCluster();
});

const app = (fields = ''): string => `services:\n  app: { role: web, image: app, ${fields} }\n`;
const mounting = (template: string): string =>
  `files: { conf: { template: ${JSON.stringify(template)} } }\n${app('files: [{ file: conf, mount: /conf }]')}`;
const textOf = ({ name }: SecretRef): string => String(cluster.bytesOf(name));

/** Returns the variables that the container engine receives. */
function variables(): readonly string[] | undefined {
  const instance = cluster.instanceOf('app');
  const Env = Object.entries(instance.env).map(([name, text]) => `${name}=${text}`);
  return withSecretValues({ Env }, instance, { textOf } as SecretSource).Env;
}

function renderedFile(): string | null {
  const content = cluster.instanceOf('app').files?.files[0]?.content;
  if (content === undefined || !('secrets' in content)) throw new Error('the file has no secrets');
  return renderWithSecrets(content.template!, content.secrets, textOf);
}

describe('the parser', () => {
  test.each([
    ['secrets:\n  a b: {}', 3, 'must be 1 to 200 letters'],
    ['secrets:\n  a: { generate: 4 }', 3, 'secrets.a.generate'],
    ['secrets:\n  a: { length: 32 }', 3, 'generate'],
    ['secrets:\n  a:\n    perHost: true', 4, 'secrets.a.perHost requires generate'],
    ['secrets:\n  a: { version: abc }', 3, 'unknown field secrets.a.version'],
    ['config:\n  a: { secret: true, default: b }', 3, 'is secret and cannot have a default'],
    [app('secrets: [none]'), 3, 'there is no secret named none; declare it under secrets'],
    [`secrets: { token: {} }\n${app('secrets: [tokn]')}`, 4, 'did you mean token?'],
    [app('env: { A: "{{secret.none}}" }'), 3, 'there is no secret named none'],
    [app('command: ["{{secret.none}}"]'), 3, 'there is no secret named none'],
    [app('health: { exec: ["{{secret.none}}"] }'), 3, 'there is no secret named none'],
    [app('env: { A: "{{secret.a | upcase}}" }'), 3, 'only available in file templates'],
    [`secrets: { a: {} }\n${app('secrets: [{ secret: a, owner: www }]')}`, 4, 'numeric UID'],
    [`secrets: { a: {} }\n${app('secrets: [{ secret: a, file: ../a }]')}`, 4, 'secrets[0].file'],
    [
      `secrets: { a: {}, b: {} }\n${app('secrets: [a, { secret: b, file: a }]')}`,
      4,
      'mounts two secrets at /run/secrets/a',
    ],
  ])('reports %j on line %i: %s', (text, line, message) => {
    expect(parseDesiredFile(`apiVersion: trellis/v1\n${text}`, 'f')).toMatchObject({
      errors: [{ line, message: expect.stringContaining(message) }],
    });
  });

  test.each(['hunter2', '{ value: hunter2 }'])(
    'rejects the value %s without repeating it',
    (value) => {
      const read = parseDesiredFile(`apiVersion: trellis/v1\nsecrets: { a: ${value} }`, 'f');
      expect(read).toMatchObject({ errors: [{ line: 2 }] });
      expect(JSON.stringify(read)).not.toContain('hunter2');
    },
  );

  test('knows existing secrets in a file that is large enough for a worker thread', async () => {
    await cluster.put('token', 'value');
    await cluster.apply(`${app('secrets: [token]')}${'# padding\n'.repeat(8_000)}`);
    expect(cluster.instanceOf('app').secrets).toMatchObject([{ name: 'token' }]);
  });
});

describe('a volatile secret', () => {
  beforeEach(() => cluster.put('key', 'value', { volatile: true }));

  test.each([
    [app('env: { A: "{{secret.key}}" }'), 'writes variables and commands to disk'],
    [app('command: ["{{secret.key}}"]'), 'writes variables and commands to disk'],
    [app('health: { exec: ["{{secret.key}}"] }'), 'writes variables and commands to disk'],
    [
      'files: { conf: { template: "{{ secret.key }}", path: /srv/conf, role: web } }',
      "secret key is volatile and cannot be written to a host's disk",
    ],
  ])('is refused in %j', async (text, message) => {
    await expect(cluster.apply(text)).rejects.toThrow(message);
    const { services, configFiles } = cluster.node.envView();
    expect(services.size + configFiles.size).toBe(0);
  });

  test('is accepted in a mounted template', async () => {
    await cluster.apply(mounting('key={{ secret.key }}'));
    expect(cluster.instanceOf('app').hasVolatileSecrets).toBe(true);
    expect(renderedFile()).toBe('key=value');
  });
});

test('a secret that a variable uses cannot become volatile', async () => {
  await cluster.put('key', 'value');
  await cluster.apply(app('env: { A: "{{secret.key}}" }'));
  const refused = cluster.apply('secrets: { key: { volatile: true } }', { source: 'other' });
  await expect(refused).rejects.toThrow('app: secret key is volatile');
});

describe('a secret without a value', () => {
  const text = `secrets: { token: {} }\n${app('secrets: [token]')}`;

  test('lets a new service be planned, with a warning', async () => {
    const { plan } = await cluster.apply(text);
    expect(plan?.warnings).toContain(
      'secret token has no value, so app will wait for it: run `trellis secret put token`',
    );
    expect(cluster.instanceOf('app').secrets).toEqual([{ name: 'token', version: '' }]);
  });

  test('is refused for a running service', async () => {
    await cluster.apply(app());
    const { spec } = cluster.instanceOf('app');
    await expect(cluster.apply(text)).rejects.toThrow('run `trellis secret put token` first');
    expect(cluster.instanceOf('app').spec).toBe(spec);
  });
});

test('apply generates a value once, and only renew replaces it', async () => {
  const text = 'secrets: { session: { generate: 20 } }';
  await cluster.apply(text);
  const first = String(cluster.bytesOf('session'));
  expect(first).toMatch(/^[A-Za-z0-9]{20}$/);
  expect((await cluster.apply(text)).hash).toBe(null);
  await cluster.run('secret/renew', { names: ['session'] });
  expect(String(cluster.bytesOf('session'))).toMatch(new RegExp(`^(?!${first})\\w{20}$`));
});

test('a configuration value with `secret: true` is stored only in the vault', async () => {
  const text = `config: { db.password: { secret: true } }\n${app('env: { A: "{{config.db.password}}" }')}`;
  await cluster.apply(text, { set: { 'db.password': 'hunter2' } });
  expect(variables()).toEqual(['A=hunter2']);
  const { node } = cluster;
  const leaves = [...node.doc.objectIds()].map((id) => [...node.doc.leaves(id)]);
  const readable = JSON.stringify([leaves, node.committedPlan(), cluster.view()]);
  expect(readable).toContain('db.password');
  expect(readable).not.toContain('hunter2');
  await expect(cluster.run('config/set', { name: 'db.password', text: 'x' })).rejects.toThrow(
    'trellis secret put db.password',
  );
});

test('an unknown secret in a template is reported with both line numbers', async () => {
  await expect(cluster.apply(mounting('a\n{{ secret.none }}'))).rejects.toThrow(
    /line 2: .*template line 2: there is no secret named none/,
  );
});

test('a template applies filters to the value, under both spellings of a name', async () => {
  await cluster.put('db.password', 'a"b c');
  await cluster.apply(
    mounting("{{ secret.db.password | json }} {{ secret['db.password'] | url_encode }}"),
  );
  expect(renderedFile()).toBe(String.raw`"a\"b c" a%22b+c`);
});

test('a value is never expanded again', async () => {
  const [other] = (await cluster.put('other', 'leaked')).secrets;
  const value = `$& $$c 'd"e\\f #g {{h}} {{ secret.other }} {{secret.other@${other?.version}}} {% if %}`;
  await cluster.put('odd', value);
  const env = 'env: { A: "<{{secret.odd}}>", B: "{{secret.other}}" }, files:';
  await cluster.apply(
    mounting('<{{ secret.odd }}> {{ secret.other }}').replace('app, files:', `app, ${env}`),
  );
  expect(variables()).toEqual([`A=<${value}>`, 'B=leaked']);
  expect(renderedFile()).toBe(`<${value}> leaked`);
});

test('a new value recreates only the containers that use it with `onChange: restart`', async () => {
  const services = `services:
  app: { role: web, image: app, secrets: [token] }
  live: { role: web, image: app, secrets: [{ secret: token, onChange: reload }] }
  plain: { role: web, image: app }
`;
  await cluster.put('token', 'one');
  await cluster.apply(services);
  const before = cluster.view().instances;
  await cluster.put('token', 'two');
  const changed = before.filter(({ service, spec }) => cluster.instanceOf(service).spec !== spec);
  expect(changed.map(({ service }) => service)).toEqual(['app']);
});

test('a service without secrets keeps the container hash that it had before secrets existed', async () => {
  await cluster.put('unused', 'value');
  const text = `config: { a: { default: b } }
files: { conf: { template: '{{ config.a }}' } }
${app('env: { A: "{{config.a}}" }, health: { exec: [check, "{{ x }}"] }, files: [{ file: conf, mount: /conf }]')}`;
  await cluster.apply(text);
  const read = parseDesiredFile(`apiVersion: trellis/v1\n${text}`, 'f');
  // Object IDs are part of the hash, so the service needs a fixed one.
  const fixed = 'ok' in read ? read.ok.services.map((spec) => serviceOf(0, spec)) : [];
  const { services } = withGiven({ ...cluster.node.planInputs(), services: fixed }, []);
  const self = { id: hostOf(0).id, name: 'h0', meta: {} };
  const place = { clusterId: cluster.node.clusterId, sha256, slot: '0', self };
  expect(containerSpec(services[0]!, inputsOf(services, [hostOf(0)]), place)).toBe(
    '7db846c3fdbe8b45',
  );
  expect(services[0]?.given).not.toHaveProperty('secrets');
});

test("the hash of an operator's decisions covers the versions of secrets", async () => {
  const hash = (): string => decidedHash(cluster.node.planInputs(), systemCrypto);
  await cluster.put('token', 'one');
  const before = hash();
  await cluster.put('token', 'two');
  expect(hash()).not.toBe(before);
});

test('an export has the declarations but no versions, and applying it changes nothing', async () => {
  await cluster.apply(`secrets: { session: { generate: 16, perHost: true }, key: { volatile: true } }
config: { mail: { secret: true } }
${app('secrets: [session, { secret: key, file: /etc/key, mode: "0400" }]')}`);
  const { text } = await cluster.run<{ text: string }>('desired/export', { format: 'yaml' });
  expect(text).toContain('perHost: true');
  expect(text).not.toMatch(/[0-9a-f]{32}/);
  expect(await cluster.run('desired/apply', { text, noPush: true })).toMatchObject({ hash: null });
});

test('a secret cannot be removed or pruned while a service uses it', async () => {
  await cluster.put('token', 'value');
  await cluster.apply('secrets: { session: { generate: 16 } }', { source: 'secrets' });
  await cluster.apply(app('secrets: [token, session]'));
  await expect(cluster.run('secret/rm', { names: ['token'] })).rejects.toThrow(
    'secret token is used by app',
  );
  await expect(cluster.apply('', { source: 'secrets', prune: true })).rejects.toThrow('app');
  expect([...cluster.node.envView().secrets.keys()]).toHaveLength(2);
});

test('`secret rm` removes all the given secrets or none, and prints the command that restores them', async () => {
  for (const name of ['a', 'b']) await cluster.put(name, 'value');
  expect((await cluster.cli(['secret', 'rm', 'a', 'c', '--yes'])).exit).not.toBe(0);
  expect(cluster.node.envView().secrets.size).toBe(2);
  expect((await cluster.cli(['secret', 'rm', 'a', 'b', 'a', '--yes'])).output).toMatch(
    /^removed secrets a and b; .*`trellis history undo [0-9a-f]{12}`/,
  );
  expect(cluster.node.envView().secrets.size).toBe(0);
});

test('a secret that a variable uses cannot get a binary value', async () => {
  await cluster.put('key', 'value');
  await cluster.put('mounted', 'value');
  await cluster.apply(app('env: { A: "{{secret.key}}" }, secrets: [mounted]'));
  await expect(cluster.put('key', 'a\0')).rejects.toThrow('is not text, but app uses it');
  await cluster.put('mounted', 'a\0');
});

test('a dry run counts the secrets that would get a new value', async () => {
  const text = 'secrets: { key: { generate: 8 } }';
  await cluster.apply('secrets: { key: {} }', { source: 'a' });
  const input = `apiVersion: trellis/v1\n${text}`;
  const args = ['apply', '-f', '-', '--source', 'a', '--dry-run'];
  expect((await cluster.cli(args, { input })).output).toContain(
    '1 field and 1 secret would change',
  );
});

test('many secrets are abbreviated, and `secret ls` filters them by prefix', async () => {
  const names = Array.from({ length: 100 }, (_, i) => `key${i}`);
  const input = names.map((name) => `${name}=value\n`).join('');
  const lines = async (...args: string[]): Promise<string[]> =>
    (await cluster.cli(args, { input })).output.trimEnd().split('\n');
  expect((await lines('secret', 'import', '-')).slice(20, -2)).toEqual([
    expect.stringContaining('80 more secrets'),
  ]);
  expect(await lines('secret', 'ls', 'key9')).toHaveLength(12);
  expect(await lines('secret', 'ls', 'x')).toEqual(['no secret has a name that starts with x']);
  await cluster.apply(app(`secrets: [${names.join()}]`));
  expect(await lines('service', 'show', 'app')).toContainEqual(
    expect.stringMatching(/^secrets .* and 95 more$/),
  );
});

test.each([
  'secret big is not text, so it cannot be used in a variable, command or template',
  'a template cannot be rendered with the values of big',
])('an instance fails permanently if %s', (reason) => {
  const seen = { instance: 'app-0', host: 'h1', state: 'failed', lastEnd: null, restarts: 0 };
  expect(
    evaluateInstance({ ...seen, reason: `CONFLICT: ${reason}` } as SeenInstance),
  ).toMatchObject({
    cause: `app-0 on h1 cannot start: ${reason}`,
    isLasting: true,
  });
});

test('the history names a secret or value that an apply replaced', async () => {
  const text = `secrets: { token: {} }\nconfig: { color: {} }\n${app('secrets: [token]')}`;
  const messageAfter = async (token: string, color: string): Promise<string | undefined> => {
    await cluster.apply(text, { source: 'shop', secrets: { token: btoa(token) }, set: { color } });
    return cluster.node.historyList.find(({ message }) => message.startsWith('apply'))?.message;
  };
  expect(await messageAfter('first', 'red')).toBe('apply shop: 3 created, 0 changed, 0 removed');
  expect(await messageAfter('second', 'red')).toBe('apply shop: update secret token');
  expect(await messageAfter('second', 'blue')).toBe('apply shop: update value color');
});
