/** Tests projects that consist of several Compose files. */
import { describe, expect, test } from 'vitest';
import { read } from './project.ts';

describe('extends', () => {
  const common = `
services:
  base:
    image: demo/base:$TAG
    environment: { LEVEL: info, A: "1" }
    volumes: ["./conf:/conf", "./data:/data", "cache:/cache"]
    env_file: own.env
    depends_on: [elsewhere]
    command: serve
  half: { extends: base, command: half }
  unused: { image: "$NOBODY_NEEDS_THIS" }
`;
  const beside = {
    'common/services.yaml': common,
    './common/own.env': 'B=2',
    './common/conf/': '',
  };
  const extend = (fields: string, more = '') =>
    read(`services:\n  web:\n    extends: ${fields}\n    environment: { A: "2" }\n${more}`, {
      beside,
      variables: { TAG: '3' },
    });
  const volumes = 'volumes: { cache: }';

  test('inherits a service from another file and resolves its paths relative to that file', () => {
    const made = extend('{ file: common/services.yaml, service: half }', volumes);
    expect([made.errors, made.warnings]).toEqual([[], []]);
    expect(made.services['my-shop1-web']).toMatchObject({
      image: 'demo/base:3',
      command: ['half'],
      env: { LEVEL: 'info', A: '2', B: '2' },
      mounts: { '/data': 'files/common/data', '/cache': 'volumes/cache:image' },
    });
    expect(made.packed).toContain('./common/conf');
    // The base service's dependency is dropped because it is not in this project.
    expect(made.services['my-shop1-web']).not.toHaveProperty('waitFor');
  });

  test('reports volumes of the base service that this file does not declare', () => {
    const made = extend('{ file: common/services.yaml, service: base }');
    expect(made.places).toEqual(['common/services.yaml:6']);
    expect(made.errors[0]).toContain('refers to volume cache, which is not declared');
  });

  test('works within one file and in chains', () => {
    const made = read(
      'services:\n  a: { extends: { service: b }, tty: true }\n  b: { extends: c, image: demo/b:1 }\n  c: { image: c, command: [c] }',
    );
    expect(made.services['my-shop1-a']).toMatchObject({
      image: 'demo/b:1',
      command: ['c'],
      tty: true,
    });
    expect(made.errors).toEqual([]);
  });

  test.each([
    ['x', '2: services.a.extends: no such service: x'],
    ['{ service: x, file: none.yaml }', '2: services.a.extends: none.yaml: no such file'],
    ['b', '3: services.b.extends: a, b extend each other in a cycle'],
    ['{ file: none.yaml }', '2: services.a.extends: none.yaml: no such file'],
    ['{}', '2: services.a.extends must specify a service'],
  ])('rejects %s', (extended, words) => {
    const { errors } = read(
      `services:\n  a: { image: x, extends: ${extended} }\n  b: { image: x, extends: a }`,
    );
    expect(errors).toContain(words);
  });
});

describe('include', () => {
  const beside = {
    'db/compose.yaml':
      'services:\n  db:\n    image: "demo/db:$VERSION"\n    environment: [PASSWORD]\n    volumes: ["./init:/init", "data:/data"]\nvolumes: { data: }',
    './db/.env': 'VERSION=7\nPASSWORD=secret\nSHARED=of the database',
    './db/init/': '',
  };

  test.each(['db/compose.yaml', '{ path: db/compose.yaml }'])(
    'reads %s as a project with its own directory and variables',
    (item) => {
      const made = read(
        `include: [${item}]\nservices:\n  web: { image: "demo/web:1", depends_on: [db] }`,
        { beside },
      );
      expect([made.errors, made.warnings]).toEqual([[], []]);
      expect(made.services['my-shop1-db']).toMatchObject({
        image: 'demo/db:7',
        env: { PASSWORD: 'secret' },
        mounts: {
          '/init': expect.stringMatching(/^files\/db\/init:begin=/),
          '/data': 'volumes/data:image',
        },
      });
      expect(made.services['my-shop1-web']).toMatchObject({
        waitFor: { 'my-shop1-db': 'started' },
      });
    },
  );

  test("gives the including project's variables precedence", () => {
    const made = read('include: [db/compose.yaml]', {
      beside,
      variables: { VERSION: '8' },
    });
    expect(made.services['my-shop1-db']).toMatchObject({ image: 'demo/db:8' });
  });

  test('supports project_directory and env_file', () => {
    const item = '{ path: [db/compose.yaml, more.yaml], project_directory: ., env_file: v.env }';
    const made = read(`include: [${item}]\nservices: {}`, {
      beside: { ...beside, 'more.yaml': 'services: { db: { tty: true } }', 'v.env': 'VERSION=9' },
    });
    expect(made.services['my-shop1-db']).toMatchObject({
      image: 'demo/db:9',
      tty: true,
      mounts: { '/init': 'files/init' },
    });
  });

  test('rejects conflicting declarations and names both locations', () => {
    const both = (image: string) =>
      read(`include: [a.yaml]\nservices:\n  b: { image: ${image} }`, {
        beside: { 'a.yaml': 'services:\n  b: { image: x }' },
      });
    expect(both('x').errors).toEqual([]);
    const other = both('y');
    expect(other.places).toEqual(['compose.yaml:3']);
    expect(other.errors[0]).toContain(
      'services.b is defined differently in the included file a.yaml, line 2',
    );
  });

  test('rejects cycles, missing files and remote files', () => {
    const of = (item: string) =>
      read(`include: [${item}]\nservices: { a: { image: x } }`, {
        beside: { 'a.yaml': 'include: [b.yaml]', 'b.yaml': 'include: [a.yaml]' },
      }).errors;
    expect(of('a.yaml')).toEqual([
      '1: include: a.yaml, which includes b.yaml, which includes a.yaml: includes must not form a cycle',
    ]);
    expect(of('none.yaml')).toEqual(['1: include: none.yaml: no such file']);
    expect(of('oci://registry/x')[0]).toContain('is a remote file');
  });
});

describe('several files', () => {
  const first = 'services:\n  a: { image: "demo/a:1", dns: 1.1.1.1, build: ./a }';

  test('are merged in order', () => {
    const made = read(first, {
      more: [
        { fileName: 'b.yaml', text: 'services: { a: { dns: 8.8.8.8, x-note: 1 } }' },
        { fileName: 'c.yaml', text: '# nothing here\n---\n' },
        { fileName: 'd.yaml', text: 'services: { a: { image: "demo/a:2" } }' },
      ],
    });
    expect(made.errors).toEqual([]);
    expect(made.services['my-shop1-a']).toMatchObject({
      image: 'demo/a:2',
      dns: ['1.1.1.1', '8.8.8.8'],
    });
  });

  test('keep their own line numbers and all have their errors reported', () => {
    const made = read(first.replace('1.1.1.1', '[{}]'), {
      more: [{ fileName: 'b.yaml', text: 'services:\n  a: { tty: 7 }' }],
    });
    expect(made.places).toEqual(['compose.yaml:2', 'b.yaml:2']);
    const broken = { fileName: 'b.yaml', text: 'services: [' };
    expect(read('services: {', { more: [broken] }).places).toEqual(['compose.yaml:1', 'b.yaml:1']);
  });
});

test('rejects a dependency on a disabled service and names its profile', () => {
  const text = 'services:\n  a: { image: x, depends_on: [b] }\n  b: { image: x, profiles: [more] }';
  expect(read(text).errors).toEqual([
    '2: services.a.depends_on refers to b, which is only enabled with `--profile more`',
  ]);
  expect(read(text, { profiles: ['*'] }).errors).toEqual([]);
});
