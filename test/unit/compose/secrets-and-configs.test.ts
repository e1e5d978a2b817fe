/** Tests secrets and configs in Compose files. */
import { expect, test } from 'vitest';
import { modeOf } from '../../../crdt/compose/file-modes.ts';
import { read } from './project.ts';

const file = (service: string, top: string) =>
  `services:\n  a:\n    image: demo/a:1\n    ${service}\n${top}`;

test('sends configs and secrets from any source as files and keeps them out of the desired state', () => {
  const made = read(
    file(
      'secrets: [one, { source: two, target: own/two, uid: "103", mode: 0440 }]\n    configs: [conf, { source: conf, target: /etc/app.conf }]\n    volumes: ["./x.conf:/x.conf"]',
      `secrets: { one: { file: ./one.txt }, two: { environment: TWO } }
configs: { conf: { content: "port=$PORT" } }`,
    ),
    { beside: { './one.txt': 'first', './x.conf': '' }, variables: { TWO: 'hidden', PORT: '80' } },
  );
  expect([made.errors, made.warnings]).toEqual([[], []]);
  expect(made.packed).toEqual([
    './x.conf',
    './one.txt',
    'hidden {"mode":288,"uid":103}',
    'port=80 {"mode":292}',
    'port=80 {"mode":292}',
  ]);
  const places = ['/x.conf', '/run/secrets/one', '/run/secrets/own/two', '/conf', '/etc/app.conf'];
  expect(Object.keys(made.services['my-shop1-a']?.['carries'] as object)).toEqual(places);
  expect(JSON.stringify(made.services)).not.toContain('hidden');
});

test.each([
  [
    '{ external: true }',
    /^6: secrets\.s\.external is not supported yet; save it to a file next to/,
  ],
  ['{ environment: NONE }', /^6: secrets\.s: variable NONE is not set; set it in \.env/],
  ['{ file: ./none }', /^6: \.\/none: no such file/],
  ['{ file: ./x, template_driver: golang }', /^6: secrets\.s\.template_driver is not supported/],
  ['{}', /^6: secrets\.s requires `file`, `environment` or `content`/],
])('reports the unavailable secret %s only if a service uses it', (declared, words) => {
  const of = (service: string) => read(file(service, `secrets:\n  s: ${declared}`)).errors;
  expect(of('secrets: [s]')).toEqual([expect.stringMatching(words)]);
  expect(of('tty: true')).toEqual([]);
});

test.each([
  ['0440', 0o440],
  ['440', 0o440],
  ['0o440', 0o440],
  // The decimal values that tools write for 0440, 0400 and 0644.
  ['288', 0o440],
  ['256', 0o400],
  ['420', 0o644],
  ['755', 0o755],
  ['rw', null],
  ['99999', null],
])('parses the file mode %s', (text, mode) => {
  expect(modeOf(text)).toBe(mode);
});
