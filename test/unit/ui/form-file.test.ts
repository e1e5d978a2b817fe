import { describe, expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import { validateForm, fieldAt, formToYaml, formFields } from '../../../daemon/ui/add/form-file.ts';
import type { Form } from '../../../daemon/ui/add/form-file.ts';
import { readCompose } from '../../../crdt/compose/read.ts';
import { ExtraFiles } from '../../../daemon/compose/extra-files.ts';

const empty = Object.fromEntries(formFields.map((name) => [name, ''])) as unknown as Form;
const form = (given: Partial<Form>): Form => ({
  ...empty,
  name: 'site',
  image: 'demo/site:1',
  role: 'web',
  ...given,
});

/** Converts the form to a Compose file, and reads that as `apply` does. */
function read(given: Partial<Form>) {
  const made = readCompose({
    text: formToYaml(form(given)),
    fileName: 'form',
    directory: '',
    files: new ExtraFiles([]),
    variables: {},
    profiles: [],
    role: 'web',
    mayMove: true,
  });
  if ('errors' in made) throw new Error(JSON.stringify(made.errors));
  expect(made.ok.warnings).toEqual([]);
  const file = parseDesiredFile(made.ok.text, 'form');
  if ('errors' in file) throw new Error(JSON.stringify(file.errors));
  return file.ok;
}

describe('converting the form to a project', () => {
  test('needs only a name and an image', () => {
    expect(read({}).services).toMatchObject([{ name: 'site-app', image: 'demo/site:1' }]);
  });

  test('supports every field of a stateless service, and keeps dollar signs', () => {
    const given = {
      port: '8080:80, 9090',
      command: `httpd -f "two $words"`,
      env: '# level\nLEVEL=info\nMOTTO=a=b $c\n',
      count: '3',
      memory: '512m',
      health: '/healthz',
    };
    const [service] = read(given).services;
    expect(service).toMatchObject({
      count: { perRole: { min: 3, max: 3 } },
      command: ['httpd', '-f', 'two $words'],
      env: { LEVEL: 'info', MOTTO: 'a=b $c' },
      ports: [{ container: 80, host: 8080, expose: 'public' }, { container: 9090 }],
      resources: { memoryBytes: 512 << 20 },
    });
    expect(service?.health).toMatchObject({
      kind: 'http',
      port: service?.ports?.[0]?.name,
      path: '/healthz',
    });
  });

  test('keeps volumes in the storage of the project', () => {
    const { services, storage } = read({ data: '/var/lib/db' });
    expect(services[0]).toMatchObject({
      follows: 'site',
      mounts: { '/var/lib/db': 'volumes/var-lib-db:image' },
    });
    expect(storage).toMatchObject([{ name: 'site', driver: 'sync', isExclusive: true }]);
  });
});

test.each([
  [{ image: ' ' }, 'image'],
  [{ port: '80 http' }, 'port'],
  [{ command: 'sh -c "x' }, 'command'],
  [{ env: 'LEVEL info' }, 'env'],
  [{ count: '-1' }, 'count'],
  [{ memory: 'much' }, 'memory'],
  [{ data: 'data' }, 'data'],
  [{ health: '/healthz' }, 'health'],
])('reports %j as an error in its field', (given, field) => {
  expect(Object.keys(validateForm(form(given)))).toEqual([field]);
  expect(validateForm(form({}))).toEqual({});
});

test('maps the path of a validation error to its form field', () => {
  expect(fieldAt('services.site.ports[0].host')).toBe('port');
  expect(fieldAt('services.app.volumes')).toBe('data');
  expect(fieldAt('services.site')).toBe('name');
  expect(fieldAt('roles.web')).toBeNull();
});
