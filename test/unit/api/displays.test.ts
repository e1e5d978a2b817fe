/** Tests that a wall display can watch the cluster without a login until it is revoked, and can access nothing else. */
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { z } from 'zod';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { DisplayAnswer } from '../../../daemon/answers/cluster.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import { Displays } from '../../../daemon/trust/displays.ts';
import { newCluster, passphrase } from '../trust/cluster.ts';
import type { TestCluster } from '../trust/cluster.ts';
import { overHttps, overSocket, startWorld } from './world.ts';
import type { Answer, World } from './world.ts';

/** A stub for the live stream that signals when a client connects and then waits to be aborted. */
const live: Operation = {
  group: 'cluster',
  command: 'live',
  summary: 'who follows',
  access: 'viewer',
  privilege: 'none',
  isMutation: false,
  isStream: true,
  params: z.strictObject({}),
  run: async ({ caller, io, signal }) => {
    followed.resolve();
    await io?.send(message);
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
    return caller.display?.name ?? null;
  },
};
const message = { mark: 'run.1', isWhole: true, at: '2026-01-01T00:00:00.000Z', set: {}, gone: {} };
let followed = Promise.withResolvers<void>();

let cluster: TestCluster;
let world: World;
beforeAll(async () => {
  cluster = await newCluster();
  world = await startWorld(cluster, { operations: [live] });
  await world.logins.login({ operator: 'ada', passphrase, isKept: true });
});
afterAll(async () => world.stop());

const here = (command: string, body: object = {}): Promise<Answer> =>
  overSocket(world, { path: `/api/v1/display/${command}`, body });

async function add(name: string): Promise<string> {
  const { url } = (await here('add', { name })).json<DisplayAnswer>();
  return /^https:\/\/127\.0\.0\.1:8443\/ui\/kiosk#display=([\w-]+)$/.exec(url)?.[1] ?? '';
}

const shown = (token: string, path: string, method = 'POST'): Promise<Answer> =>
  overHttps(world, cluster.founding.caPem, {
    path,
    method,
    headers: { authorization: `Bearer ${token}` },
  });

test("a display can stream the cluster's status until it is revoked, and can access nothing else", async () => {
  const token = await add('hall');
  const file = join(world.dir, 'displays.json');
  expect([statSync(file).mode & 0o777, readFileSync(file, 'utf8').includes(token)]).toEqual([
    0o600,
    false,
  ]);
  for (const [method, path] of [
    ['POST', '/api/v1/cluster/info'],
    ['POST', '/api/v1/display/ls'],
    ['POST', '/api/v1/display/add'],
    ['POST', '/api/v1/calls'],
    ['GET', '/api/v1/events'],
    ['GET', '/metrics'],
  ] as const) {
    const refused = await shown(token, path, method);
    expect([path, refused.status, refused.text]).toEqual([
      path,
      401,
      expect.stringContaining('this token is for the wall display hall'),
    ]);
  }
  followed = Promise.withResolvers();
  const following = shown(token, '/api/v1/cluster/live');
  await followed.promise;
  expect((await here('ls')).json()).toEqual([
    { name: 'hall', operator: 'ada', since: expect.any(String) },
  ]);
  expect((await here('rm', { name: 'hall' })).status).toBe(200);
  expect((await following).text).toContain('LOGIN_REQUIRED');
  expect((await shown(token, '/api/v1/cluster/live')).status).toBe(401);
});

test('rejects a duplicate or unknown display name and suggests the next command', async () => {
  await add('kitchen');
  expect((await here('add', { name: 'kitchen' })).text).toContain('trellis display rm kitchen');
  expect((await here('rm', { name: 'cellar' })).text).toContain('trellis display ls');
});

test('keeps displays across a restart, and starts even if their file is corrupt', () => {
  const file = join(world.dir, 'others.json');
  const made = { operator: 'ada', sinceWallMs: 1 };
  const token = new Displays(file, silentLog).add('hall', made);
  expect(new Displays(file, silentLog).find(token)?.name).toBe('hall');
  writeFileSync(file, '{"v":1,"displ');
  const after = new Displays(file, silentLog);
  expect(after.find(token)).toBeNull();
  after.add('hall', made);
  after.clear();
  expect(new Displays(file, silentLog).list()).toEqual([]);
});
