/** How many there are of a service, and where. */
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
  ])('%s spreads over the hosts', (fields, count) => {
    const { a, errors } = service(fields);
    expect(errors).toEqual([]);
    expect(a).toMatchObject({ count, role: 'main' });
    expect(a).not.toHaveProperty('follows');
    expect(a).not.toHaveProperty('imageVolumes');
  });

  test('runs where its project runs when there is nothing about its place', () => {
    const { a } = service('deploy: { replicas: 1 }');
    expect(a).toMatchObject({ follows: 'my-shop1' });
    expect(a).not.toHaveProperty('count');
  });
});

describe('a service with data on the host of its project', () => {
  test('runs several times on that host, and services that wait for it wait for all of it', () => {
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
      /where one alone can publish a port: it has data/,
    ],
    ['volumes: ["v:/v"]\ndeploy: { mode: global }', /cannot be on every host: it has data/],
    ['volumes: ["v:/v"]\nx-trellis: { spread: true }', /it has data of the project/],
    ['volumes: ["/mnt/x:/x"]\ndeploy: { mode: global }', /it uses \/mnt\/x, which belongs to one/],
    ['volumes: ["v:/v"]\nscale: 99', /must be at most 32/],
    ['deploy: { replicas: many }', /must be a whole number/],
    ['deploy: { mode: global-job }', /deploy\.mode \(global-job\) is not supported yet/],
  ])('%s is refused with words', (fields, words) => {
    expect(service(fields).errors).toEqual([expect.stringMatching(words)]);
  });

  test('is refused when two of its names would become one', () => {
    const text =
      'services: { a: { image: x, scale: 2, volumes: ["v:/v"] }, a-2: { image: x } }\nvolumes: { v: }';
    expect(read(text).errors[0]).toContain('a and a-2 are both my-shop1-a-2 on the cluster');
  });

  test('is refused on several hosts in a network that is `internal`', () => {
    const text =
      'services: { a: { image: x, networks: [n], deploy: { mode: global } } }\nnetworks: { n: { internal: true } }';
    expect(read(text).errors[0]).toContain('`internal`, which one host alone can keep');
  });
});

test('a service with 0 instances is switched off, and nobody waits for it', () => {
  const made = read(
    'services:\n  a: { image: x, deploy: { replicas: 0 }, ports: ["80:80"], volumes: ["v:/v"] }\n  b: { image: x, depends_on: [a] }\nvolumes: { v: }',
  );
  expect(made.errors).toEqual([]);
  const { 'my-shop1-a': a, 'my-shop1-b': b } = made.services;
  expect(a).toMatchObject({ count: { perRole: 0 } });
  for (const field of ['follows', 'mounts', 'ports']) expect(a).not.toHaveProperty(field);
  expect(b).not.toHaveProperty('waitFor');
});

test('constraints on labels choose hosts; others are reported', () => {
  const { a, warnings } = service(
    'deploy: { placement: { constraints: ["node.labels.disk == ssd", node.platform.os==linux, node.role==manager] } }',
  );
  expect(a).toMatchObject({ placement: { where: { disk: 'ssd' } }, follows: 'my-shop1' });
  expect(warnings).toEqual([expect.stringContaining('node.role==manager is not used')]);
});

test.each([
  ['{ condition: any }', undefined],
  ['{ condition: none }', 'never'],
  ['{ condition: on-failure, max_attempts: 3, delay: 5s }', 'on-error:3'],
  ['{}', undefined],
])('restart_policy %s counts where there is no `restart`', (policy, restart) => {
  expect(service(`deploy: { restart_policy: ${policy} }`).a['restart']).toBe(restart);
  expect(service(`restart: "no"\ndeploy: { restart_policy: ${policy} }`).a['restart']).toBe(
    'never',
  );
});

test('data without copies has a lease all the same', () => {
  const text = (copies: number) =>
    `x-trellis: { copies: ${copies} }\nservices: { a: { image: x, volumes: ["v:/v"] } }\nvolumes: { v: }`;
  const path = '/srv/trellis/my-shop1';
  expect(read(text(0)).storage).toEqual({ 'my-shop1': { role: 'main', path, exclusive: true } });
  expect(read(text(2)).errors[0]).toContain('x-trellis.copies can only be 0');
  expect(read('x-trellis: { copys: 0 }\nservices: { a: { image: x } }').errors[0]).toContain(
    'did you mean copies?',
  );
});

test('`allow` under x-trellis narrows who may use the published ports', () => {
  const allowing = (text: string) => service(`ports: ["8081:80"]\nx-trellis: { allow: ${text} }`);
  expect(allowing('[10.1.2.3/8, "fd00::1"]').a).toMatchObject({
    allow: ['10.0.0.0/8', 'fd00::1/128'],
  });
  expect(allowing('192.0.2.7').a).toMatchObject({ allow: ['192.0.2.7/32'] });
  expect(JSON.stringify(allowing('[office]').errors)).toContain('x-trellis.allow');
  expect(allowing('{ a: b }').errors).not.toEqual([]);
});
