/** Tests replica counts and placement in Compose files. */
import { describe, expect, test } from 'vitest';
import { read, service } from './project.ts';

describe('a service without data', () => {
  test.each([
    ['deploy: { replicas: 3 }', { perRole: 3 }],
    ['scale: 2', { perRole: 2 }],
    ['deploy: { mode: global }', { perHost: 1 }],
    ['x-trellis: { spread: true }', { perRole: 1 }],
    [
      'deploy: { replicas: 4, placement: { max_replicas_per_node: 2 } }',
      { perRole: 4, perHost: { min: 0, max: 2 } },
    ],
  ])('spreads across hosts with %s', (fields, count) => {
    const { a, errors } = service(fields);
    expect(errors).toEqual([]);
    expect(a).toMatchObject({ count, role: 'main' });
    expect(a).not.toHaveProperty('follows');
    expect(a).not.toHaveProperty('imageVolumes');
  });

  test("runs on the project's host by default", () => {
    const { a } = service('deploy: { replicas: 1 }');
    expect(a).toMatchObject({ follows: 'my-shop1' });
    expect(a).not.toHaveProperty('count');
  });
});

describe("a service with data on the project's host", () => {
  test('runs all replicas on that host, and dependents wait for all of them', () => {
    const made = read(
      `services:
  a: { image: x, scale: 3, volumes: ["v:/v"] }
  b: { image: x, depends_on: { a: { condition: service_healthy } }, healthcheck: { test: "true" } }
volumes: { v: }`,
    );
    expect(made.errors).toEqual([]);
    expect(Object.keys(made.services)).toEqual([
      'my-shop1-a',
      'my-shop1-a-2',
      'my-shop1-a-3',
      'my-shop1-b',
    ]);
    expect(made.services['my-shop1-a-3']).toEqual(made.services['my-shop1-a']);
    expect(made.services['my-shop1-b']).toMatchObject({
      waitFor: { 'my-shop1-a': 'healthy', 'my-shop1-a-2': 'healthy', 'my-shop1-a-3': 'healthy' },
    });
  });

  test.each([
    [
      'volumes: ["v:/v"]\nscale: 2\nports: ["80:80"]',
      /only one replica can publish a port, and all must run on one host: it mounts project data/,
    ],
    [
      'volumes: ["v:/v"]\ndeploy: { mode: global }',
      /cannot run on every host: it mounts project data/,
    ],
    ['volumes: ["v:/v"]\nx-trellis: { spread: true }', /it mounts project data/],
    ['volumes: ["/mnt/x:/x"]\ndeploy: { mode: global }', /it uses \/mnt\/x, which belongs to one/],
    ['volumes: ["v:/v"]\nscale: 99', /must be at most 32/],
    ['deploy: { replicas: many }', /must be an integer/],
    ['deploy: { mode: global-job }', /deploy\.mode \(global-job\) is not supported yet/],
  ])('rejects %s with an explanation', (fields, words) => {
    expect(service(fields).errors).toEqual([expect.stringMatching(words)]);
  });

  test("is rejected if a replica's name collides with another service", () => {
    const text =
      'services: { a: { image: x, scale: 2, volumes: ["v:/v"] }, a-2: { image: x } }\nvolumes: { v: }';
    expect(read(text).errors[0]).toContain(
      'a and a-2 would both be named my-shop1-a-2 in the cluster',
    );
  });

  test('cannot run on several hosts if its only network is `internal`', () => {
    const text =
      'services: { a: { image: x, networks: [n], deploy: { mode: global } } }\nnetworks: { n: { internal: true } }';
    expect(read(text).errors[0]).toContain('`internal` networks, which cannot span hosts');
  });
});

test('disables a service with 0 replicas and drops dependencies on it', () => {
  const made = read(
    'services:\n  a: { image: x, deploy: { replicas: 0 }, ports: ["80:80"], volumes: ["v:/v"] }\n  b: { image: x, depends_on: [a] }\nvolumes: { v: }',
  );
  expect(made.errors).toEqual([]);
  const { 'my-shop1-a': a, 'my-shop1-b': b } = made.services;
  expect(a).toMatchObject({ count: { perRole: 0 } });
  for (const field of ['follows', 'mounts', 'ports']) expect(a).not.toHaveProperty(field);
  expect(b).not.toHaveProperty('waitFor');
});

test('selects hosts by label constraints and warns about other constraints', () => {
  const { a, warnings } = service(
    'deploy: { placement: { constraints: ["node.labels.disk == ssd", node.platform.os==linux, node.role==manager] } }',
  );
  expect(a).toMatchObject({ placement: { where: { disk: 'ssd' } }, follows: 'my-shop1' });
  expect(warnings).toEqual([expect.stringContaining('node.role==manager is ignored')]);
});

test.each([
  ['{ condition: any }', undefined],
  ['{ condition: none }', 'never'],
  ['{ condition: on-failure, max_attempts: 3, delay: 5s }', 'on-error:3'],
  ['{}', undefined],
])('uses restart_policy %s only if `restart` is not set', (policy, restart) => {
  expect(service(`deploy: { restart_policy: ${policy} }`).a['restart']).toBe(restart);
  expect(service(`restart: "no"\ndeploy: { restart_policy: ${policy} }`).a['restart']).toBe(
    'never',
  );
});

test('keeps the lease for storage that is not replicated', () => {
  const text = (copies: number) =>
    `x-trellis: { copies: ${copies} }\nservices: { a: { image: x, volumes: ["v:/v"] } }\nvolumes: { v: }`;
  const path = '/srv/trellis/my-shop1';
  expect(read(text(0)).storage).toEqual({ 'my-shop1': { role: 'main', path, exclusive: true } });
  expect(read('x-trellis: { copys: 0 }\nservices: { a: { image: x } }').errors[0]).toContain(
    'did you mean copies?',
  );
});

test('restricts published ports to the networks in x-trellis.allow', () => {
  const allowing = (text: string) => service(`ports: ["8081:80"]\nx-trellis: { allow: ${text} }`);
  expect(allowing('[10.1.2.3/8, "fd00::1"]').a).toMatchObject({
    allow: ['10.0.0.0/8', 'fd00::1/128'],
  });
  expect(allowing('192.0.2.7').a).toMatchObject({ allow: ['192.0.2.7/32'] });
  expect(JSON.stringify(allowing('[office]').errors)).toContain('x-trellis.allow');
  expect(allowing('{ a: b }').errors).not.toEqual([]);
});

test('reads `copies` as the number of standbys', () => {
  const withCopies = (settings: string) =>
    read(
      `x-trellis: { ${settings} }\nservices: { a: { image: x, volumes: ["v:/v"] } }\nvolumes: { v: }`,
    );
  for (const [copies, standbys] of [
    ['1', 1],
    ['"2"', 2],
    ['all', 'all'],
  ] as const)
    expect(withCopies(`copies: ${copies}`).storage).toMatchObject({
      'my-shop1': { driver: 'sync', standbys },
    });
  for (const copies of ['7', '-1', '1.5', 'two', '[2]'])
    expect(withCopies(`copies: ${copies}`).errors[0]).toContain('from 0 to 6, or all');
  expect(withCopies('copies: 2, volume: 1GiB').errors[0]).toContain('can only be 0 with `volume`');
});
