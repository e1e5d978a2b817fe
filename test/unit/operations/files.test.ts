/** Tests configuration values and files from the command line through to a host's desired state, without containers. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import { removeOperations } from '../../../daemon/operations/desired/remove-objects.ts';
import { exportOperations } from '../../../daemon/operations/desired/export.ts';
import type { PlanAnswer } from '../../../daemon/answers/edit.ts';
import { editDocument } from '../../../daemon/operations/edit-document.ts';
import { filesOperations } from '../../../plugins/files/operations/files.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import { activeRollouts } from '../../../daemon/health/services/rollout-progress.ts';
import { rollbackOperations } from '../../../daemon/operations/services/rollback.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { neededBlobs } from '../../../daemon/member/blob-replicas.ts';
import { decodePlanInputs } from '../../../crdt/plan-shape.ts';
import { encode } from '../../../crdt/codec.ts';
import { renderView } from '../../../daemon/plan/render/render.ts';
import type { DesiredView } from '../../../plugins/api.ts';
import { fakeClient } from '../cli/fake-client.ts';
import { fakeTerminal } from '../cli/terminal.ts';
import { FakeNode, runOperation } from './fake-node.ts';

const operations = [
  ...applyOperations,
  ...exportOperations,
  ...filesOperations,
  ...removeOperations,
  ...rollbackOperations,
  ...serviceOperations,
];

let node: FakeNode;
let directory: string;

beforeEach(() => {
  node = new FakeNode(['h1', 'h2']);
  for (const host of node.hostList) host.roles = ['web', 'database'];
  node.host('h2').meta = { dc: 'west' };
  directory = mkdtempSync(join(tmpdir(), 'trellis-files-'));
  writeFileSync(join(directory, 'west.ini'), 'west {{ config.shop.currency }}\n');
});

afterEach(() => rmSync(directory, { recursive: true }));

const run = <T>(name: string, given: object): Promise<T> =>
  runOperation(operations, name, given, { node }) as Promise<T>;

async function cli(argv: readonly string[], options: Parameters<typeof fakeTerminal>[0] = {}) {
  const terminal = fakeTerminal(options);
  const calls = operations.map(({ group, command }) => `${group}/${command}`);
  const answers = calls.map((call) => [call, (params: object) => run(call, params)] as const);
  const client = fakeClient(Object.fromEntries(answers), [{ type: 'result', data: null }]);
  const exit = await runCli(argv, terminal, () => client);
  node.runEverything();
  node.completeChanges();
  return { exit, stdout: terminal.stdout(), stderr: terminal.stderr(), opened: client.opened };
}

function apply(text: string, flags: readonly string[] = [], answers?: string[]) {
  const file = join(directory, 'site.yaml');
  writeFileSync(file, `apiVersion: trellis/v1\n${text}`);
  return cli(['apply', '-f', file, ...flags], answers === undefined ? {} : { answers });
}

/** Writes fields without validation, as a merge of concurrent edits can. */
async function merge(puts: readonly LeafPut[]): Promise<void> {
  const write = {
    ...filesOperations.find(({ command }) => command === 'unset'),
    run: (context) => editDocument(context, { message: 'merged', puts }),
  } as Operation;
  await runOperation([write], 'config/unset', { name: 'any' }, { node });
}

function viewOf(name: string): DesiredView {
  const { inputs, plan } = node.committedPlan()!;
  const { id, meta } = node.host(name);
  return renderView({
    clusterId: node.clusterId,
    env: node.env,
    self: { id, name, meta, advertise: '' },
    placements: plan.placements.filter(({ host }) => host === id),
    storage: [],
    keep: [],
    inputs,
    live: [],
    held: new Map(),
    holders: new Map(),
    heldBackBy: new Map(),
    leaseRoot: '',
    reach: () => null,
    sha256: (bytes) => systemCrypto.sha256(bytes),
  });
}

const shopOn = (name: string) => viewOf(name).instances.find(({ service }) => service === 'shop')!;
const contentOn = (name: string) => shopOn(name).files?.files[0]?.content;

const example = `roles: { lb: {}, web: {}, database: {} }
config:
  shop.currency: { default: EUR }
  shop.sender: { description: address that orders are mailed from }
files:
  shop-ini:
    template: |
      db = {{ services.db.host }}:{{ services.db.ports.sql }}
      money = {{ config.shop.currency }}, mail = {{ config.shop.sender }}
    variants: [{ when: { dc: west }, template: { from: ./west.ini } }]
services:
  shop: { role: web, image: "demo/shop:3", count: { perHost: 1 }, ports: [{ name: http, container: 8080 }], files: [{ file: shop-ini, mount: /etc/shop.ini }] }
  db: { role: database, image: "demo/pg:16", exclusive: true, ports: [{ name: sql, container: 5432 }] }
`;
const sender = ['--set', 'shop.sender=a&b@example.com'];

const withFile = (file: string, more = '') => `files: { one: ${file} }
services: { shop: { role: web, image: "demo/shop:3", count: { perHost: 1 }, files: [{ file: one, mount: /etc/one }]${more} } }
`;

test('plan and apply note that a service belongs to another file', async () => {
  const shop = (more: string) => `services: { shop: { role: web, image: "demo/shop:3"${more} } }`;
  await apply(shop(', stopGrace: 3s'));
  const copy = join(directory, 'copy.yaml');
  writeFileSync(copy, `apiVersion: trellis/v1\n${shop('')}`);
  for (const command of ['plan', 'apply'])
    expect((await cli([command, '-f', copy])).stdout).toMatch(
      /service shop belongs to \S+site\.yaml/,
    );
});

describe('values', () => {
  test('rejects a missing value with its line number, and writes nothing', async () => {
    const { exit, stderr } = await apply(example);
    expect(exit).toBe(2);
    expect(stderr).toContain(
      'line 5: config.shop.sender (address that orders are mailed from) has no value in this environment: add `--set shop.sender=VALUE`',
    );
    expect(node.envView().values.size).toBe(0);
  });

  test('prompts once for a missing value, and gives each host its file variant', async () => {
    const { exit, stderr } = await apply(example, [], ['a&b@example.com']);
    expect([exit, stderr]).toEqual([0, expect.stringContaining('shop.sender (address that')]);
    const port = node.envView().numbers.get('db/sql');
    expect(contentOn('h1')).toEqual({
      text: `db = db.${node.env}.internal:${port}\nmoney = EUR, mail = a&b@example.com\n`,
    });
    expect(contentOn('h2')).toEqual({ text: 'west EUR\n' });
    expect((await apply(example)).exit).toBe(0);
    expect(decodePlanInputs(encode(node.committedPlan()?.inputs))).not.toBeNull();
  });

  test('dates a rollout caused by a value at the edit of that value', async () => {
    await apply(example, sender);
    await run('config/set', { name: 'shop.currency', text: 'USD' });
    const object = node.envView().values.get('shop.currency')!.id;
    node.historyList[0] = { ...node.historyList[0]!, atWallMs: 6_000 };
    node.past.writes = () => [{ object, pointer: '/value', value: 'USD' }];
    expect(activeRollouts(node).get('shop')?.since).toBe('1970-01-01T00:00:06.000Z');
  });

  test('get shows the source of a value, and unset restores the default', async () => {
    await apply(example, sender);
    const get = async () => (await cli(['config', 'get', 'shop.currency'])).stdout;
    expect(await get()).toMatch(/^EUR\ndefault value from .*site\.yaml/);
    const { stdout } = await cli(['config', 'set', 'shop.currency', 'USD']);
    expect(stdout).toMatch(/shop +value shop\.currency +2 instances, one at a time/);
    expect(stdout).toMatch(/value shop\.currency +"EUR" \(default\) → "USD" +used by shop/);
    expect(await get()).toMatch(/^USD\nspecific to this environment.*; the default is EUR/);
    await apply(example);
    expect(contentOn('h2')).toEqual({ text: 'west USD\n' });
    await cli(['config', 'unset', 'shop.currency']);
    expect(contentOn('h2')).toEqual({ text: 'west EUR\n' });
    expect((await cli(['config', 'unset', 'shop.sender'])).stderr).toContain('is required');
    expect((await cli(['config', 'set', 'shop.curency', 'x'])).exit).toBe(4);
  });

  test('inserts a value literally in env and command, even if it looks like a template', async () => {
    const text = `config: { word: {}, spare: { required: false } }
services: { shop: { role: web, image: "demo/shop:3", count: { perHost: 1 }, env: { A: "{{config.word}}{{ config.spare }}" }, command: [say, "{{config.word}}"] } }`;
    await apply(text, ['--set', 'word={{host.name}} $(id)']);
    expect(shopOn('h1')).toMatchObject({
      env: { A: '{{host.name}} $(id)' },
      command: ['say', '{{host.name}} $(id)'],
    });
    await run('service/update', { service: 'shop', variables: { B: '{{config.word}}' } });
    expect(shopOn('h1').env['B']).toBe('{{host.name}} $(id)');
  });

  test('keeps the running version and warns in the plan when a merge leaves a value unset', async () => {
    await apply(example, sender);
    const before = shopOn('h1');
    const { values, services } = node.envView();
    await merge([
      { object: values.get('shop.sender')!.id, pointer: '/own', value: null },
      { object: services.get('shop')!.id, pointer: '/image', value: 'demo/shop:4' },
    ]);
    const plan = await run<PlanAnswer>('plan/show', {});
    expect(plan.steps).toEqual([]);
    expect(plan.warnings).toContain(
      'shop stays as it is: value shop.sender is not set: `trellis config set shop.sender VALUE`',
    );
    await run('plan/apply', { id: plan.id });
    expect(shopOn('h1')).toEqual(before);
    await cli(['config', 'set', 'shop.sender', 'c@example.com']);
    expect(shopOn('h1').image).toBe('demo/shop:4');
  });

  test('restores the previous value and template on rollback', async () => {
    await apply(example, sender);
    const before = shopOn('h1').spec;
    await apply(example.replace('money =', 'cash ='), ['--set', 'shop.currency=USD']);
    expect(shopOn('h1').spec).not.toBe(before);
    await cli(['service', 'restart', 'shop']);
    await cli(['service', 'rollback', 'shop']);
    expect(shopOn('h1').spec).toBe(before);
  });
});

describe('files', () => {
  test('shows a content change and recreates the containers, and changes nothing on a second apply', async () => {
    await apply(withFile('{ content: "a\\nb\\n" }'));
    const before = shopOn('h1').spec;
    const changed = withFile('{ content: "a\\nc\\n" }');
    expect((await apply(changed)).stdout).toMatch(/file one +content +- "b"; \+ "c"/);
    expect(shopOn('h1').spec).not.toBe(before);
    const again = JSON.parse((await apply(changed, ['--json'])).stdout) as ApplyAnswer;
    expect([again.hash, again.plan?.services]).toEqual([null, []]);
  });

  test('does not recreate containers for reloadable content, and leaves other services unchanged', async () => {
    const other = 'services: { plain: { role: web, image: "demo/a:1", count: { perHost: 1 } } }';
    await run('desired/apply', { text: `apiVersion: trellis/v1\n${other}` });
    const [plain] = viewOf('h1').instances;
    await apply(withFile('{ content: a, onChange: reload }', ', reload: sigusr1'));
    const before = shopOn('h1');
    await cli(['file', 'put', 'one', '-'], { input: 'b' });
    expect(shopOn('h1')).toMatchObject({ spec: before.spec, files: { reload: 'USR1' } });
    expect(shopOn('h1').files?.hash).not.toBe(before.files?.hash);
    expect(viewOf('h1').instances).toContainEqual(plain);
  });

  test('uploads large content as a blob first, and keeps the blob for a rollback', async () => {
    writeFileSync(join(directory, 'big'), 'x'.repeat(70_000));
    const { opened } = await apply(withFile('{ content: { from: big } }'));
    const blob = opened[0]?.params['hash'];
    expect([opened[0]?.call, contentOn('h1')]).toEqual(['file/put', { blob }]);
    await apply(withFile('{ content: small }'));
    expect(neededBlobs(node.committedPlan()!.inputs)).toContain(blob);
  });

  test('exports files so that importing them again changes nothing', async () => {
    writeFileSync(join(directory, 'big'), Buffer.from([0xff, 0, 1]));
    const more = `files:
  logo: { content: { from: big }, mode: 600, owner: 33, drift: keep, path: /srv/logo, role: web }
  odd: { content: "  a\\r\\n\\n", onChange: none, variants: [{ when: { b: 1, a: x }, content: { from: big } }] }\n`;
    expect((await apply(example.replace('files:\n', more), sender)).exit).toBe(0);
    const { text } = await run<{ text: string }>('desired/export', {});
    expect(text).not.toContain('a&b@example.com');
    expect(await run('desired/diff', { text })).toMatchObject({ changes: [] });
    expect(viewOf('h2').hostFiles).toMatchObject([
      { path: '/srv/logo', mode: 0o600, isKept: true },
    ]);
    expect(await run('desired/export', { source: 'other', format: 'json' })).toEqual({
      apiVersion: 'trellis/v1',
    });
  });

  test.each([
    ['UTF-8 with a BOM and CRLF', Buffer.from('\ufeffä {{ host.name }}\r\n'), '644'],
    ['UTF-16', Buffer.from('\ufeffä {{ host.name }}\r\n', 'utf16le'), '0644'],
    ['plain UTF-8', Buffer.from('ä {{ host.name }}\n'), '0o644'],
  ])('renders the same content from a template saved as %s', async (_how, bytes, mode) => {
    writeFileSync(join(directory, 'saved'), bytes);
    await apply(withFile(`{ template: { from: saved }, mode: ${mode} }`));
    expect(shopOn('h1').files?.files).toMatchObject([{ content: { text: 'ä h1\n' }, mode: 0o644 }]);
  });

  test("converts CRLF to LF in a desired-state file, and preserves a file's bytes with `exact`", async () => {
    await apply(example.replaceAll('\n', '\r\n'), sender);
    expect(contentOn('h1')).toEqual({ text: expect.stringMatching(/^[^\r]+com\n$/) });
    writeFileSync(join(directory, 'saved'), 'a\r\n');
    const { opened } = await apply(withFile('{ content: { from: saved, exact: true } }'));
    const blob = Buffer.from(systemCrypto.sha256(Buffer.from('a\r\n'))).toString('hex');
    expect([opened.length, contentOn('h1')]).toEqual([1, { blob }]);
  });

  test('show renders a file for a host, and ls lists where it is mounted', async () => {
    await apply(example, sender);
    expect((await cli(['file', 'show', 'shop-ini', '--host', 'h2'])).stdout).toBe('west EUR\n');
    expect((await cli(['file', 'show', 'shop-ini'])).stdout).toContain('for hosts with dc=west');
    expect((await cli(['file', 'ls'])).stdout).toMatch(/shop-ini .*\/etc\/shop\.ini in shop/);
    expect((await cli(['config', 'ls'])).stdout).toMatch(/shop\.currency +EUR +default +shop/);
    const put = await cli(['file', 'put', 'shop-ini', '-'], { input: '{{ config.shop.curency }}' });
    expect(put.stderr).toContain('did you mean shop.currency?');
  });

  test('rejects content that would make the plan too large to replicate', async () => {
    const service = '{ role: web, image: "demo/a:1", files: [{ file: one, mount: /one }] }';
    const services = Array.from({ length: 60 }, (_, i) => `s${i}: ${service}`).join(', ');
    const text = `files: { one: { content: ${'a'.repeat(60_000)} } }\nservices: { ${services} }`;
    expect((await apply(text)).stderr).toContain('exceed 3 MB');
  });

  test('notes in a Compose export that files cannot be represented', async () => {
    await apply(withFile('{ content: a }'));
    const { text } = await run<{ text: string }>('desired/export', { format: 'compose' });
    expect(text).toMatch(/#.*files/);
  });

  test('help covers both the file commands and the fields of the desired-state file', async () => {
    expect((await cli(['help', 'file', 'put'])).stdout).toContain('Usage: trellis file put');
    expect((await cli(['help', 'file', 'files.drift'])).stdout).toContain('manual changes');
  });

  test('refuses to prune a file that a service from another source uses', async () => {
    await apply('files: { one: { content: a } }');
    const text = `apiVersion: trellis/v1\n${withFile('').replace(/^.*\n/, '')}`;
    await run('desired/apply', { text, source: 'other' });
    const { stderr } = await apply('roles: { web: {} }', ['--prune', '--yes']);
    expect(stderr).toContain('shop: there is no file named one');
  });
});

test.each(
  [
    [
      withFile('{ template: "a\\n{{ config.x }}" }'),
      'line 2: files.one.template: template line 2: there is no value named x',
    ],
    [withFile('{ template: "{{ .Name }} {{ title }}" }'), 'line 2: files.one.template'],
    [withFile('{ template: "{% include \'/etc/passwd\' %}" }'), 'there is no tag "include"'],
    [withFile('{ template: "{{ secret.a }}" }'), 'there is no secret named a'],
    [
      withFile('{ template: "{{ host.meta.dc }}" }'),
      'for h1, at template line 1: variable host.meta.dc is not defined',
    ],
    [withFile('{ template: "{{ services.shop.ports.a }}" }'), 'has no port named a'],
    [withFile('{ variants: [{ when: { dc: west }, content: a }] }'), 'has no variant for h1'],
    [withFile('{ template: a, content: b }'), 'has both template and content'],
    [withFile('{ mode: 644 }'), 'template or content is missing'],
    [withFile('{ content: a, mode: 4755 }'), 'three octal digits'],
    [withFile('{ content: a, owner: www-data }'), 'its owner must be a numeric ID'],
    [withFile('{ content: a, path: /etc/one }'), 'path requires role'],
    [
      withFile('{ content: a, path: /var/lib/trellis/key, role: web }'),
      'belongs to the system or to Trellis',
    ],
    [withFile(`{ content: ${'a'.repeat(70_000)} }`), 'is larger than 64 kB'],
    [withFile('{ content: { from: west.inn } }'), '/west.inn does not exist; did you mean'],
    [withFile('{ content: { from: /etc/passwd } }'), 'is outside'],
    [withFile('{ content: { from: ../../etc/passwd } }'), 'is outside'],
    [withFile('{ content: { from: link } }'), 'is outside'],
    [withFile('{ template: { from: latin } }'), 'is not valid UTF-8'],
    [withFile('{ content: a }', ', reload: KILL'), 'must be HUP'],
    [withFile('{ content: a }').replace('file: one', 'file: onne'), 'did you mean one?'],
    [withFile('{ content: a }', ', env: { A: "{{config.b}}" }'), 'there is no value named b'],
    ['config: { a: { secret: true, default: b } }', 'is secret and cannot have a default'],
    ['config: { a: { default: 1 }, a.b: { default: 2 } }', 'cannot both exist'],
  ].map(([text = '', words = '']) => ({ text, words })),
)('rejects an invalid file or value with the cause: $words', async ({ text, words }) => {
  symlinkSync('/etc/passwd', join(directory, 'link'));
  writeFileSync(join(directory, 'latin'), Buffer.from('Käse', 'latin1'));
  expect((await apply(text)).stderr).toContain(words);
  expect(node.envView().configFiles.size + node.envView().values.size).toBe(0);
});

test('the daemon never opens a path named in a submitted file', async () => {
  const text = `apiVersion: trellis/v1\n${withFile('{ content: { from: /etc/passwd } }')}`;
  await expect(run('desired/apply', { text })).rejects.toThrow('was not uploaded');
});

test('file rm removes a file that was created by mistake', async () => {
  await run('file/set', { name: 'x.cnf', text: 'x' });
  await run('file/rm', { name: 'x.cnf' });
  expect(node.envView().configFiles.size).toBe(0);
});

test('a plan mentions a reload only for files with `onChange: reload`', async () => {
  const mounts = '[{ file: told, mount: /a }, { file: quiet, mount: /b }]';
  const text = (announced: string, quiet: string): string =>
    `files: { told: { content: ${announced}, onChange: reload }, quiet: { content: ${quiet}, onChange: none } }
services: { app: { role: web, image: "demo/a:1", files: ${mounts} } }`;
  await apply(text('a', 'a'));
  const reported = async (announced: string, quiet: string): Promise<string> =>
    (await apply(text(announced, quiet), ['--dry-run'])).stdout;
  expect(await reported('a', 'b')).toContain('the process is not notified');
  expect(await reported('b', 'a')).toContain('reloaded');
});

const secretFor = (user: string, more = ''): string => `apiVersion: trellis/v1
files: { key: { content: x, mode: '0600', ${more} } }
services: { shop: { role: web, image: 'demo/shop:3', user: '${user}', files: [{ file: key, mount: /key }] } }
`;

test("a plan warns about a file that the service's user cannot read", async () => {
  const warnings = async (text: string) =>
    (await run<ApplyAnswer>('desired/apply', { text, dryRun: true })).plan?.warnings;
  expect(await warnings(secretFor('1000'))).toEqual([
    'shop runs as user 1000, which cannot read file key with mode 0600: set `owner: "1000"` on the file',
  ]);
  expect(await warnings(secretFor('1000', "owner: '1000'"))).toEqual([]);
  expect(await warnings(secretFor('0'))).toEqual([]);
});

test('moving a service to another source file produces no plan steps', async () => {
  await run('desired/apply', { text: secretFor('0'), source: 'one.yaml' });
  const given = { text: secretFor('0'), source: 'two.yaml', overwrite: true };
  const { plan } = await run<ApplyAnswer>('desired/apply', given);
  expect(node.envView().services.get('shop')?.source).toBe('two.yaml');
  expect(plan?.steps).toEqual([]);
});
