/** Checks that the reference for the desired-state file matches the parser's behavior. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { Ajv } from 'ajv';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { fileDocsFile, renderFileDocs } from '../../../bootstrap/generate/file-docs.ts';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import type { Described } from '../../../crdt/kinds/field.ts';
import { nameInFile } from '../../../crdt/kinds/group.ts';
import { objectKinds, tableOf } from '../../../crdt/kinds/kinds.ts';
import { everyField, fileReference, fileSchema } from '../../../crdt/kinds/reference.ts';
import type { FieldReference } from '../../../crdt/kinds/reference.ts';
import { fieldInFile } from '../../../daemon/commands/views/format-change.ts';
import { containerSpec } from '../../../daemon/plan/render/render.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeClient } from '../cli/fake-client.ts';
import { fakeTerminal } from '../cli/terminal.ts';
import { root } from '../house/repository.ts';
import {
  hostOf,
  inputsOf,
  serviceOf,
  sha256,
  storageOf,
} from '../../property/plan/plan-arbitraries.ts';

const validate = new Ajv({ strict: true, allowUnionTypes: true, strictTypes: false }).compile(
  fileSchema(),
);

test('file-format.md matches the field tables (regenerate it with npm run generate)', () => {
  expect(readFileSync(fileDocsFile, 'utf8')).toBe(renderFileDocs());
});

test('the JSON schema accepts the sample file, and reports the location of an error', () => {
  const sample = readFileSync(path.join(root, 'bootstrap/sample/site.yaml'), 'utf8');
  expect(validate(parse(sample)), JSON.stringify(validate.errors)).toBe(true);
  expect(
    validate(parse(sample.replace('protocol', 'x').replace('container: 80', 'container: no'))),
  ).toBe(false);
  expect(validate.errors?.map((error) => error.instancePath)).toContain(
    '/services/site/ports/0/container',
  );
  expect(validate(parse(sample.replace('image:', 'imgae:')))).toBe(false);
});

/** Additional fields that the example of each field requires. */
const prerequisites: Readonly<Record<string, string>> = {
  'storage.driver': 'exclusive: true',
  'storage.size': 'driver: iscsi, exclusive: true',
  'storage.copies': 'driver: iscsi, exclusive: true, size: 1Gi',
  'storage.lease': 'exclusive: true',
  'storage.placement': 'exclusive: true',
  'services.lease': 'exclusive: true',
  'lease.fence': 'profile: fast',
  'lease.fenceCommand': 'fence: command',
  'placement.hosts': 'policy: order',
  'placement.key': 'policy: score',
  'ports.expose': 'host: 8080',
  'ports.reach': 'host: 8080',
  'health.interval': 'tcp: http',
  'health.timeout': 'tcp: http',
  'health.retries': 'tcp: http',
  'health.startPeriod': 'tcp: http',
  'services.mounts': 'follows: data',
  'services.imageVolumes': 'follows: data',
  'services.addresses': "networks: { shop: [] }, subnets: { shop: '172.30.9.0/24' }",
  'services.health': 'ports: [{ name: http, container: 80 }]',
  'services.internal': 'networks: { shop: [] }',
  'services.keeps': `follows: data, carries: { /acme.json: ${'a'.repeat(64)} }`,
  'services.placement': 'exclusive: true',
  'services.subnets': 'networks: { shop: [] }',
  'services.scale': 'count: { perRole: { max: 4 } }, resources: { cpu: 1 }',
  'storage.standbys': 'driver: sync, exclusive: true',
  'files.path': 'role: web',
  'secrets.perHost': 'generate: 32',
  'files.role': 'path: /etc/one',
};
const needed: Readonly<Record<string, string>> = {
  roles: '',
  services: 'role: web, image: demo/site:1',
  storage: 'role: web, path: /srv/shop',
  ports: 'name: http, container: 80',
  scale: 'cpu: 50%',
  provider: 'name: dev, size: local, max: 1, region: east, secret: db-password',
  backup: 'repository: offsite',
  dependsOn: 'service: db',
  'services.files': 'file: shop.ini, mount: /etc/shop.ini',
  'services.secrets': 'secret: db-password',
  variants: 'when: { dc: west }',
};

/** Builds a one-line YAML map with the example of a field and the other fields that it requires. */
function mapWith(
  above: string,
  { name, example }: Pick<FieldReference, 'name' | 'example'>,
): string {
  const lacksText = ['files', 'variants'].includes(above) && name !== 'template';
  const lines = [
    needed[above] ?? '',
    lacksText ? 'content: text' : '',
    prerequisites[`${above}.${name}`] ?? '',
    example ?? '',
  ];
  const fields = parse(`{ ${lines.filter((line) => line !== '').join(', ')} }`, {
    uniqueKeys: false,
  }) as object;
  return JSON.stringify(fields);
}

function fileWith(field: FieldReference): string {
  const [section = '', ...names] = field.path.split('.');
  const above = names.length === 1 ? section : (names[0] ?? '');
  const inner =
    names.length > 2 ? { name: names[1]!, example: `${names[1]}: { ${field.example} }` } : field;
  let value = mapWith(/^services\.(files|secrets)(?=\.)/.exec(field.path)?.[0] ?? above, inner);
  if (names.length > 1) {
    const isList = ['ports', 'dependsOn', 'files', 'secrets', 'variants'].includes(above);
    const example = `${above}: ${isList ? `[${value}]` : value}`;
    // Unlike the rest of `placement`, this field is only for regular services.
    const name = field.path === 'services.placement.prefer' ? field.name : above;
    value = mapWith(section, { name, example });
  }
  const others = 'data: { role: web, path: /srv/data }';
  return `apiVersion: trellis/v1
roles: { ${section === 'roles' ? `one: ${value}` : ''} }
services: { db: { role: web, image: demo/db:1, ports: [{ name: sql, container: 5432 }] }, ${section === 'services' ? `one: ${value}` : ''} }
storage: { ${section === 'storage' ? `one: ${value}` : others} }
config: { ${section === 'config' ? `one: ${value}` : ''} }
files: { shop.ini: ${section === 'files' ? value : '{ content: text }'} }
secrets: { db-password: ${section === 'secrets' ? value : '{}'} }
`;
}

test.each(everyField().map((field) => [field.path, field] as const))(
  'the parser and the JSON schema accept the example for %s',
  (_path, field) => {
    expect(field.example).not.toBeNull();
    const text = fileWith(field);
    const read = parseDesiredFile(text, 'f');
    expect('errors' in read ? read.errors.map(({ message }) => message) : [], text).toEqual([]);
    expect(validate(parse(text)), JSON.stringify(validate.errors)).toBe(true);
  },
);

const fields = fileReference().find(({ name }) => name === 'services')?.fields ?? [];

const storage = [storageOf(0, { name: 'data', path: '/srv/data' })];

test.each(
  fields.flatMap(({ name, change, ...field }) =>
    change === null ? [] : [[name, change, field] as const],
  ),
)('changing %s has the documented effect on containers: %s', (name, change, field) => {
  const specOf = (text: string): string => {
    const read = parseDesiredFile(text, 'f');
    if ('errors' in read) throw new Error(JSON.stringify(read.errors));
    const spec = read.ok.services.find((one) => one.name === 'one');
    const service = serviceOf(0, spec!);
    return containerSpec(service, inputsOf([service], [hostOf(0)], { storage }), {
      clusterId: 'c1'.repeat(16) as never,
      sha256,
      slot: '0',
      self: { id: hostOf(0).id, name: 'h0', meta: {} },
    });
  };
  const without = specOf(
    fileWith({ ...field, name, change, example: name === 'image' ? 'image: demo/other:1' : '' }),
  );
  const isSame = specOf(fileWith({ ...field, name, change })) === without;
  expect(isSame).toBe(change === 'nothing');
});

test('history uses the same field names as the file format', () => {
  const wrong: string[] = [];
  const look = (parts: Described, leaves: string, names: string): void => {
    for (const [key, part] of Object.entries(parts)) {
      const { leaf = key, form, isFreeText } = part;
      const name = nameInFile(key, part);
      // Skip `publish`, which stores the reach of each port separately from the ports.
      if (name === null || key === 'publish' || isFreeText === true) continue;
      if (fieldInFile(leaves + leaf) !== names + name)
        wrong.push(`${leaves}${leaf}: ${names}${name}`);
      if (form.isList !== true) look(form.parts ?? {}, `${leaves}${leaf}/`, `${names}${name}/`);
    }
  };
  for (const kind of objectKinds) look(tableOf(kind).fields, '', '');
  expect(wrong).toEqual([]);
});

async function help(...words: string[]) {
  const terminal = fakeTerminal({});
  const exit = await runCli(['help', 'file', ...words], terminal, () => fakeClient({}));
  return { exit, out: terminal.stdout(), error: terminal.stderr() };
}

test('help lists the fields, explains one by path or name, and suggests corrections for typos', async () => {
  expect((await help()).out).toMatch(/\n {2}ports +The ports that the container listens on/);
  const ports = await help('services.ports');
  expect(ports.out).toContain('example       ports: [{ name: http, container: 80, host: 8080 }]');
  expect(ports.out).toMatch(/Fields of each item\n {2}name /);
  expect(await help('ports')).toEqual(ports);
  expect((await help('stopGrace')).out).toMatch(/at most 1h\n {2}default +10s/);
  expect((await help('lease.profile')).out).toMatch(
    /^services\.lease\.profile, storage\.lease\.profile: /,
  );
  expect((await help('restart')).out).toContain('feature level  2; ');
  expect((await help('services.lease')).out).toContain(
    'The command to run for `fence: command`.\n',
  );
  expect((await help('compose')).out).toMatch(
    /depends_on.*Not supported\n.* {2}volumes_from +copy/s,
  );
  const slip = await help('prots');
  expect([slip.exit, slip.out]).toEqual([2, '']);
  expect(slip.error).toContain('did you mean `trellis help file services.ports`?');
  expect(JSON.parse((await help('--schema')).out)).toEqual(fileSchema());
});
