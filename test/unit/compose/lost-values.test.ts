import { describe, expect, test } from 'vitest';
import { objectsIn } from '../../../crdt/compose/export/objects.ts';
import { lostValues } from '../../../crdt/compose/lost-values.ts';
import { objectInFile } from '../../../crdt/kinds/object.ts';
import { read } from './project.ts';

type Values = Readonly<Record<string, string>>;

const beside = { './data': null, './app.env': 'SECRET=$SECRET\nPLAIN' };

function textWith(file: string, variables: Values): string | null {
  const { errors, services, storage } = read(file, { variables, beside });
  return errors.length > 0 ? null : JSON.stringify({ apiVersion: 'trellis/v1', services, storage });
}

/** Returns the services as an export of the environment would list them. */
function applied(file: string, variables: Values): object {
  const text = textWith(file, variables);
  if (text === null) throw new Error('cannot be read');
  const { services } = objectsIn(text);
  return Object.fromEntries(services.map((one) => [one.name, objectInFile('service', one)]));
}

/** Returns the variables reported as lost for a service with these fields when only those in `more` are still set. */
function lost(fields: string, before: Values, { after = fields, more = {} } = {}): string[] {
  const file = (lines: string): string =>
    `services:\n  a:\n    image: demo/a:1\n    ${lines.replaceAll('\n', '\n    ')}\nvolumes: { v: }`;
  const unset = Object.keys(before).filter((name) => !Object.hasOwn(more, name));
  const readWith = (values: Values) => textWith(file(after), { ...more, ...values });
  return lostValues({ unset, services: applied(file(fields), before), readWith });
}

describe('detects an unset variable that had a value at the last apply', () => {
  test.each([
    ['ports: ["${X}:80"]', '8080'],
    ['ports: ["${X}:8080:80"]', '127.0.0.1'],
    ['ports: [{ target: 80, published: "${X}" }]', '8080'],
    ['environment: { PASSWORD: "$X" }', 'secret'],
    ['environment: [X]', 'secret'],
    ['volumes: ["${X}:/data"]', './data'],
    ['volumes: ["${X}:/data"]', '/mnt/photos'],
    ['volumes: ["${X}:/data"]', 'v'],
    ['volumes: ["${X}/db:/data"]', '/mnt/photos'],
    ['volumes: ["${X}/db:/data"]', './more'],
    ['volumes: [{ type: bind, source: "${X}", target: /data }]', '/mnt/photos'],
    ['command: serve --port ${X} --all', '80'],
    ['user: "${X}"', '1000'],
    ['hostname: "${X}"', 'mail'],
    ['mem_limit: "${X}"', '512m'],
    ['cpus: "${X}"', '0.5'],
    ['restart: "${X}"', 'always'],
    ['restart: "${X}"', 'no'],
    ['network_mode: "${X}"', 'host'],
    ['stop_grace_period: "${X}"', '30s'],
    ['labels: ["site.${X}.rule=all"]', 'shop'],
    ['platform: "${X}"', 'linux/arm64'],
  ])('in %s, with the previous value %s', (fields, value) => {
    expect(lost(fields, { X: value })).toEqual(['X']);
    // A variable that was already empty has lost nothing.
    expect(lost(fields, { X: '' })).toEqual([]);
  });

  test("in a service's env_file", () => {
    expect(lost('env_file: ./app.env', { SECRET: 'a', PLAIN: 'b' })).toEqual(['SECRET', 'PLAIN']);
  });
});

test('reports all lost variables at once', () => {
  const fields = [
    'ports: ["${BIND}:${WEB_PORT}:80", "443:443"]',
    'environment: { URL: "db://${DB_USER}:${DB_PASSWORD}@db/${DB_NAME}", MORE: "$MORE" }',
    'volumes: ["${DATA}:/data"]',
  ].join('\n');
  const values = {
    BIND: '127.0.0.1',
    WEB_PORT: '8080',
    DB_USER: 'shop',
    DB_PASSWORD: 'secret',
    DB_NAME: 'shop',
    DATA: './data',
  };
  expect(lost(fields, { ...values, MORE: '' })).toEqual(Object.keys(values));
});

test('does not report a variable that was empty before or is new in the file', () => {
  const before = 'ports: ["${BIND}:8080:80"]\nenvironment: { A: "1$OPTION" }';
  const after = `${before.replace('8080', '9090').replace('1$', '2$')}\nhostname: "$NAME"\ntty: true`;
  const none = { BIND: '', OPTION: '', NAME: '' };
  expect(lost(before, none, { after })).toEqual([]);
  expect(lost('tty: true', { PORT: '' }, { after: 'ports: ["$PORT:80"]' })).toEqual([]);
});

test('reports no lost variables for a new service', () => {
  const readWith = (values: Values) => textWith('services: { a: { image: a, user: $X } }', values);
  expect(lostValues({ unset: ['X'], services: {}, readWith })).toEqual([]);
  expect(lostValues({ unset: ['X'], services: {}, readWith: () => null })).toEqual([]);
});
