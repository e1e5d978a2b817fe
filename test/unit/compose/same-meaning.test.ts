/** Examples of Docker Compose semantics. `test/conformance/compose` compares generated files with Docker Compose itself. */
import { expect, test } from 'vitest';
import { readAllVariables, readVariables } from '../../../crdt/compose/env-text.ts';
import { read, service } from './project.ts';

const layered = (...texts: string[]) => {
  const [first = '', ...others] = texts.map(
    (fields) => `services:\n  a: { image: x, ${fields} }\n`,
  );
  const more = others.map((text, i) => ({ text, fileName: `${i + 2}.yaml` }));
  const made = read(`${first}  db: { image: x }\nnetworks: { front: , back: }`, { more });
  return { ...made, a: made.services['my-shop1-a'] };
};

test('treats # in a value as a comment only after a space', () => {
  const { ok, warnings } = readVariables('A=#s3cret\nB=a\t#b #c\nC= # note', {});
  expect(ok).toEqual({ A: '#s3cret', B: 'a\t#b', C: '# note' });
  expect(warnings).toMatchObject([{ file: '.env', line: 3 }]);
});

test('balances braces in a default value', () => {
  const fields = 'environment: { A: "${X:-http://h/{id}/y}" }';
  expect(service(fields).a['env']).toEqual({ A: 'http://h/{id}/y' });
  expect(service(fields, { variables: { X: 'set' } }).a['env']).toEqual({ A: 'set' });
});

test('interpolates an env_file with project variables, then `environment`, then earlier lines and files', () => {
  const beside = {
    'a.env': 'PW=secret\nPORT=1\nN=1',
    'b.env': 'N=2\nHOST=b\nURL=$PW@$HOST:$PORT/$N',
  };
  const made = service('env_file: [a.env, b.env]\nenvironment: { PORT: "5432" }', {
    beside,
    variables: { HOST: 'db' },
  });
  expect(made).toMatchObject({ warnings: [], a: { env: { URL: 'secret@db:5432/2' } } });
  const files = ['N=1', 'N=2\nM=$N'].map((text) => ({ text, fileName: '.env' }));
  expect(readAllVariables(files, {}).ok).toEqual({ N: '2', M: '2' });
});

test('rejects CR line endings instead of reading the file as one value', () => {
  expect(readVariables('A=1\rB=2\r', {}).errors).toMatchObject([{ file: '.env', line: 1 }]);
});

test('rejects variables that double in size on every line', () => {
  const { errors } = readVariables(`A=x\n${'A=$A$A\n'.repeat(60)}`, {});
  expect(errors[0]?.message).toContain('expand to more than 1 MiB');
});

test.each([
  'volumes: [{ type: volume, source: v, target: /v, read_only: maybe }]',
  'healthcheck: { disable: maybe }',
  'env_file: [{ path: a.env, required: maybe }]',
])('rejects %s with its line', (fields) => {
  expect(service(fields).errors).toContainEqual(expect.stringMatching(/^4: .* true or false$/));
});

test('reads `external: False` and `required: No` as false', () => {
  const text = `services: { a: { image: x, volumes: ["v:/v"], env_file: [{ path: a, required: No }] } }\nvolumes: { v: { external: False } }`;
  expect(read(text)).toMatchObject({ errors: [], warnings: [] });
});

test('merges network and dependency settings from an override file, but replaces a device', () => {
  const made = layered(
    'networks: { front: { aliases: [www] } }, depends_on: { db: { condition: service_healthy } }, devices: ["/dev/null:/dev/a"]',
    'networks: [front, back], depends_on: { db: { restart: true } }, devices: ["/dev/zero:/dev/a"]',
  );
  expect(made.a).toMatchObject({
    networks: { 'my-shop1.front': ['a', 'www'], 'my-shop1.back': ['a'] },
    waitFor: { 'my-shop1-db': 'healthy' },
    devices: ['/dev/zero:/dev/a'],
  });
});

test('does not treat a name that starts with x- as an extension', () => {
  const text = 'services: { x-ui: { image: "demo/ui:$TAG", labels: { x-tag: $TAG } } }';
  expect(read(text, { variables: { TAG: '1' } }).services).toMatchObject({
    'my-shop1-x-ui': { image: 'demo/ui:1', labels: { 'x-tag': '1' } },
  });
});

test('keeps an inherited dependency on a service in another file of the project', () => {
  const beside = { './common.yaml': 'services: { base: { image: x, depends_on: [db] } }' };
  const text = 'services: { a: { extends: { file: ./common.yaml, service: base } } }';
  const made = read('services: { db: { image: x } }', {
    beside,
    more: [{ text, fileName: '2.yaml' }],
  });
  expect(made.services['my-shop1-a']).toMatchObject({ waitFor: { 'my-shop1-db': 'started' } });
});

test.each([
  ['command: migrate && serve', { command: ['migrate'] }, 'is cut off at `&`'],
  [String.raw`command: printf "a\n"`, { command: ['printf', 'a\n'] }, 'Docker Compose 2'],
  ['command: a\u00A0b', { command: ['a\u00A0b'] }, 'non-breaking space'],
  ['environment: { V: 1.10 }', { env: { V: '1.10' } }, 'put the value in quotes'],
  ['ports: ["127.0.0.2:80:80"]', { ports: [{ reach: 'loopback' }] }, 'published on 127.0.0.1'],
])('warns about %s with its line', (fields, a, words) => {
  const made = service(fields);
  expect(made.a).toMatchObject(a);
  expect(made.warnings).toEqual([expect.stringMatching(/^4: /)]);
  expect(made.warnings[0]).toContain(words);
});

const many = (count: number, item: string): string =>
  Array.from({ length: count }, (_, i) => item.replace('N', String(i))).join(', ');
const long = 'x'.repeat(40_000);

test.each([
  ['ports', 'ports: ["10000-20000:10000-20000/udp"]', /more than 256 ports.*network_mode: host/],
  ['exposed ports', 'expose: ["1000-2000"]', /more than 256 ports.*remove the range/],
  ['variables', `environment: [${many(600, 'AN=1')}]`, /more than 512 variables; move/],
  ['a value', `environment: { A: ${long} }`, /longer than 32768 characters; move/],
  ['labels', `labels: [${many(300, 'aN=1')}]`, /more than 256 entries; move/],
  ['mounts', `volumes: [${many(300, 'v:/aN')}]`, /more than 256 entries; mount a common parent/],
  [
    'a script',
    `entrypoint: [sh, -c, ${long}]`,
    /longer than 32768 characters; move it to a script/,
  ],
  ['log files', 'logging: { options: { max-file: "200" } }', /logging .* 0 to 100; keep fewer/],
  [
    'a start period',
    'healthcheck: { test: a, start_period: 48h }',
    /start_period must be between.*; use/,
  ],
  ['a grace period', 'stop_grace_period: 2h', /must be between.*; use 1h/],
  ['restarts', 'restart: on-failure:99999', /at most 9999 retries; use on-failure/],
  ['a ulimit', 'ulimits: { memlock: 9223372036854775807 }', /write -1 for unlimited/],
  [
    'an alias',
    `networks: { default: { aliases: [${'a'.repeat(64)}] } }`,
    /alias "a+" .* at most 63/,
  ],
])('explains the limit on %s and suggests an alternative', (_, fields, words) => {
  expect(service(fields).errors).toEqual([expect.stringMatching(words)]);
});
