/** Tests writable mounts of single files next to a Compose file. */
import { expect, test } from 'vitest';
import { read } from './project.ts';

const beside = {
  './acme.json': '',
  './conf/app.yml': '',
  './conf/../conf/app.yml': '',
  './full/': '',
  './a b': '',
};

/** Reads a project with the given fields per service and returns each service's file mounts. */
function keptBy(services: Record<string, string>) {
  const lines = Object.entries(services).map(
    ([name, fields]) => `  ${name}:\n    image: x\n${fields}`,
  );
  const made = read(`services:\n${lines.join('\n')}`, { beside, projectName: 'shop' });
  expect(made.errors).toEqual([]);
  const of = (field: string) =>
    Object.fromEntries(
      Object.keys(services).map((name) => [name, made.services[`shop-${name}`]?.[field]]),
    );
  return { keeps: of('keeps'), carries: of('carries'), warnings: made.warnings };
}

test("stores a writable file in the project's storage and shares it with readers", () => {
  const { keeps, carries, warnings } = keptBy({
    web: '    volumes: ["./acme.json:/acme.json", "./conf/../conf/app.yml:/app.yml:z", "./a b:/c"]',
    other: '    volumes: ["./conf/app.yml:/app.yml:ro", "./full:/full:ro"]',
    reader: '    volumes: [{ type: bind, source: ./a b, target: /x, read_only: true }]',
    alone: '    volumes: ["./full:/full:ro"]',
  });
  expect(warnings).toEqual([]);
  expect(keeps['web']).toEqual({
    '/acme.json': 'single/acme.json',
    '/app.yml': 'single/conf/app.yml',
    '/c': expect.stringMatching(/^single\/a_b-[0-9a-f]+$/),
  });
  expect(Object.keys(carries['web'] as object)).toEqual(['/acme.json', '/app.yml', '/c']);
  // Other services see what web writes.
  expect(keeps['other']).toEqual({ '/app.yml': 'single/conf/app.yml:ro' });
  expect(keeps['reader']).toEqual({ '/x': expect.stringMatching(/^single\/a_b-[0-9a-f]+:ro$/) });
  expect(keeps['alone']).toBeUndefined();
});

test('mounts the stored copy of a read-only directory that another service writes to', () => {
  const { services } = read(
    'services: { acme: { image: x, volumes: ["./full:/out"] }, web: { image: x, volumes: ["./full/:/in:ro"] } }',
    { beside: { './full/': '', './full//': '' }, projectName: 'shop' },
  );
  const { mounts, carries, keeps } = services['shop-web']!;
  expect(mounts).toEqual({ '/in': expect.stringMatching(/^files\/full:ro,begin=/) });
  expect([carries, keeps]).toEqual([undefined, undefined]);
});

test('only distributes a file that no service writes to', () => {
  const { keeps, carries } = keptBy({ web: '    volumes: ["./acme.json:/acme.json:ro"]' });
  expect(keeps['web']).toBeUndefined();
  expect(Object.keys(carries['web'] as object)).toEqual(['/acme.json']);
});

test('makes a file read-only for a service on several hosts and warns with its line', () => {
  const fields =
    '    scale: 2\n    volumes:\n      - ./full:/full:ro\n      - ./acme.json:/acme.json/';
  const { keeps, carries, warnings } = keptBy({ web: fields });
  expect(keeps['web']).toBeUndefined();
  expect(Object.keys(carries['web'] as object)).toEqual(['/full', '/acme.json']);
  expect(warnings).toEqual([
    expect.stringMatching(
      /^7: services\.web\.volumes \/acme\.json is not writable in the container/,
    ),
  ]);
});
