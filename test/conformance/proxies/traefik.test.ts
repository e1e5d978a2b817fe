/**
 * Real Traefik reads generated labels from a real Docker engine, and real haproxy serves the sites that they become.
 * No Trellis daemon runs, and one process answers for all services. Set TRELLIS_PROXY_SEED for other cases.
 */
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { bcrypt } from 'hash-wasm';
import { condaProgram } from '../../testbed/cached-files.ts';
import { createTestHost, importBusybox, type TestHost } from '../docker/engine.ts';
import type { Outcome } from './comparison.ts';
import { restrictingProxies, usualProxies } from './generated.ts';

let host: TestHost;
let outcomes: readonly Outcome[];

beforeAll(async () => {
  const traefik = await condaProgram('traefik');
  host = await createTestHost('traefik');
  await host.startEngine();
  await importBusybox(host, 'box');
  const hash = await bcrypt({ password: 'right', salt: new Uint8Array(16), costFactor: 4 });
  const seed = process.env['TRELLIS_PROXY_SEED'] ?? '1';
  const script = [
    process.execPath,
    join(import.meta.dirname, 'comparison.ts'),
    host.dir,
    traefik,
    seed,
    hash,
  ];
  outcomes = JSON.parse(
    await host.run('env', `DOCKER_HOST=unix://${host.socket}`, ...script),
  ) as Outcome[];
}, 600_000);

afterAll(() => host?.destroy());

test('no request that Traefik refuses or sends elsewhere reaches a service through Trellis', () => {
  const wrong = outcomes.flatMap(({ proxy, project, answers }) =>
    answers
      .filter(({ traefik, trellis }) => trellis !== null && trellis !== traefik)
      .slice(0, 1)
      .map((answer) => ({ proxy, ...project, ...answer })),
  );
  expect(wrong).toEqual([]);
});

test.each(usualProxies)('with Traefik set up by $title, usual projects are served', ({ title }) => {
  const own = outcomes.filter(({ proxy }) => proxy === title);
  const secure = own.filter(
    ({ project }) => project.twist === '' && JSON.stringify(project).includes('.tls"'),
  );
  const answers = own.flatMap((one) => one.answers);
  const [byTraefik, byTrellis] = (['traefik', 'trellis'] as const).map(
    (side) => answers.filter((one) => one[side] !== null).length,
  );
  expect(secure.length).toBeGreaterThan(2);
  expect(secure.filter((one) => one.answers.length === 0)).toEqual([]);
  expect(byTraefik).toBeGreaterThan(answers.length / 10);
  expect(byTraefik).toBeLessThan(answers.length * 0.9);
  expect(byTrellis).toBeGreaterThan(byTraefik! * 0.6);
});

test('behind the usual setups, a quarter of all projects is translated, although most have a twist', () => {
  const own = outcomes.filter(({ proxy }) => usualProxies.some(({ title }) => title === proxy));
  expect(own.filter(({ answers }) => answers.length > 0).length).toBeGreaterThan(own.length / 4);
});

test.each(restrictingProxies)('nothing is translated behind $title', ({ title }) => {
  const own = outcomes.filter(({ proxy }) => proxy === title);
  expect(own.length).toBeGreaterThan(40);
  expect(own.filter(({ refusals }) => refusals.length === 0)).toEqual([]);
});
