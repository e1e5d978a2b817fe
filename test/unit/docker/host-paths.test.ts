import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import type { DesiredInstance, DesiredView, PluginContext } from '../../../plugins/api.ts';
import { HostPaths } from '../../../plugins/docker/containers/host-paths.ts';
import { Timers } from '../../../plugins/timers.ts';

let [stateDir, path] = ['', ''];
let timers: Timers;

beforeEach(() => {
  stateDir = mkdtempSync(join(tmpdir(), 'trellis-host-paths-'));
  path = join(stateDir, 'media');
  mkdirSync(path);
  timers = new Timers(systemClock);
});
afterEach(() => {
  timers.stop();
  rmSync(stateDir, { recursive: true });
});

/** Checks the path as a daemon does that has just started. */
async function start(scope?: 'local'): Promise<{ paths: HostPaths; problem: string | null }> {
  const quiet = (): void => undefined;
  const context = { stateDir, timers, requestReconcile: quiet, reportDamage: quiet };
  const paths = new HostPaths(context as unknown as PluginContext);
  const settings = { hostPaths: { '/media': path }, pathScopes: { [path]: scope } };
  const instance = { settings } as unknown as DesiredInstance;
  paths.follow({ hostName: 'h1', instances: [instance] } as unknown as DesiredView);
  return { paths, problem: await paths.check(instance) };
}

test('a directory that has vanished is reported until it returns, unless it is declared local', async () => {
  await start();
  rmSync(path, { recursive: true });
  expect((await start()).problem).toBe(`${path} no longer exists`);
  expect((await start('local')).problem).toBeNull();
  mkdirSync(path);
  expect((await start()).problem).toBeNull();
});

test('a directory that has become a file is reported until the change is accepted', async () => {
  await start();
  rmSync(path, { recursive: true });
  writeFileSync(path, '');
  const { paths, problem } = await start();
  expect(problem).toBe(`${path} was a directory, but is now a file`);
  expect(await paths.accept(true)).toEqual([problem]);
  expect((await start()).problem).toBe(problem);
  await paths.accept(false);
  expect((await start()).problem).toBeNull();
});
