/** A login belongs to one host, so a site for Trellis itself may change hosts only if that one fails. */
import { createServer as createHttpsServer } from 'node:https';
import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { apiPool } from '../../../plugins/sites/plan/render-balancer.ts';
import { eventually } from '../../await.ts';
import { candidate, freePort, site, startHaproxy } from './haproxy.ts';
import { listen, selfSigned } from './instances.ts';

test('a new haproxy stays with a busy daemon, and leaves it once it has stopped', async () => {
  const [port, keys] = [await freePort(), selfSigned()];
  const daemon = (name: string) => createHttpsServer(keys, (_, response) => response.end(name));
  const busy = daemon('h1');
  const slowHandshakes = createServer({ pauseOnConnect: true }, (socket) => {
    // This delay is the fault under test: it exceeds the connect timeout of other sites.
    setTimeout(() => busy.emit('connection', socket), 2_500);
  });
  await listen(slowHandshakes, 1, port);
  await listen(daemon('h2'), 2, port);
  const pool = {
    ...apiPool({ hosts: [], facts: () => [] } as never),
    candidates: [1, 2].map((host) => candidate(host, { port, serving: 0 })),
  };
  const sites = [site('a.test', { pool: pool.key })];
  await using haproxy = await startHaproxy({ sites, pools: [pool], trust: [], caPem: keys.cert });
  const responder = async () => (await haproxy.ask('a.test')).body;

  expect([await responder(), await responder()]).toEqual(['h1', 'h1']);

  slowHandshakes.close();
  await eventually(async () => (await responder()) === 'h2', { withinMs: 30_000 });
});
