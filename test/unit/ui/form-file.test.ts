import { describe, expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import { validateForm, fieldAt, formToYaml, formFields } from '../../../daemon/ui/add/form-file.ts';
import type { Form } from '../../../daemon/ui/add/form-file.ts';

const empty = Object.fromEntries(formFields.map((name) => [name, ''])) as unknown as Form;
const form = (given: Partial<Form>): Form => ({
  ...empty,
  name: 'site',
  image: 'demo/site:1',
  role: 'web',
  ...given,
});

/** Converts the form to a file, and parses it with the same validation as the daemon. */
function read(given: Partial<Form>, mayMove = true) {
  const file = parseDesiredFile(formToYaml(form(given), { mayMove }), 'form');
  if ('errors' in file) throw new Error(JSON.stringify(file.errors));
  return file.ok;
}

describe('converting the form to a file', () => {
  test('creates one instance from a name, an image and a role', () => {
    expect(read({}).services).toEqual([
      { name: 'site', role: 'web', image: 'demo/site:1', count: { perRole: { min: 1, max: 1 } } },
    ]);
  });

  test('supports every field of a stateless service', () => {
    const given = {
      port: '8080:80, 9090',
      command: `httpd -f "two words"`,
      env: '# level\nLEVEL=info\nMOTTO=a=b c\n',
      count: '3',
      memory: '512m',
      health: '/healthz',
    };
    expect(read(given).services[0]).toMatchObject({
      count: { perRole: { min: 3, max: 3 } },
      command: ['httpd', '-f', 'two words'],
      env: { LEVEL: 'info', MOTTO: 'a=b c' },
      ports: [
        { name: 'http', container: 80, host: 8080, expose: 'public' },
        { name: 'p9090', container: 9090 },
      ],
      publish: { http: 'cluster' },
      resources: { memoryBytes: 512 << 20 },
      health: { kind: 'http', port: 'http', path: '/healthz' },
    });
  });

  test('creates a storage for volumes, which is exclusive if hosts can hold leases', () => {
    const { services, storage } = read({ data: '/var/lib/db' });
    expect(services[0]).toMatchObject({
      follows: 'site',
      imageVolumes: true,
      mounts: { '/var/lib/db': 'volumes/var-lib-db:image' },
    });
    expect(storage).toMatchObject([
      { name: 'site', path: '/srv/trellis/site', driver: 'sync', isExclusive: true },
    ]);
    expect(read({ data: '/var/lib/db' }, false).storage?.[0]).not.toHaveProperty('isExclusive');
  });
});

test.each([
  [{ name: 'My Site' }, 'name'],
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
  expect(fieldAt('storage.site.path')).toBe('data');
  expect(fieldAt('services.site')).toBe('name');
  expect(fieldAt('roles.web')).toBeNull();
});
