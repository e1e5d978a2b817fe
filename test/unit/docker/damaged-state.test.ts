/** Tests the state files whose loss could repeat a job, overwrite an edit or leave something unmanaged. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import type { DesiredInstance, PluginContext } from '../../../plugins/api.ts';
import { StartOrder } from '../../../plugins/docker/containers/start-order.ts';
import { ImageNames } from '../../../plugins/docker/images/image-names.ts';
import { PreRolloutCommands } from '../../../plugins/docker/rollout/pre-rollout.ts';
import { MountedFiles } from '../../../plugins/docker/volumes/mounted-files.ts';
import { Volumes } from '../../../plugins/docker/volumes/volumes.ts';
import { Supervisor } from '../../../plugins/host-services/supervisor.ts';

let context: PluginContext;
let reported: string[];

beforeEach(() => {
  reported = [];
  context = {
    stateDir: mkdtempSync(join(tmpdir(), 'trellis-damaged-')),
    clock: systemClock,
    reportDamage: (copy: string) => reported.push(copy),
  } as unknown as PluginContext;
});
afterEach(() => rmSync(context.stateDir, { recursive: true }));

const instanceWith = (fields: object) =>
  ({ instance: 'one-0', spec: 's', ...fields }) as DesiredInstance;
const refusal = { code: 'STATE_DAMAGED' };

describe.each([
  ['is truncated', '{"v":1,'],
  ['has the wrong content', '{"other":7}'],
  ['is a directory', null],
])('a state file that %s', (_, text) => {
  function damage(name: string): string {
    const path = join(context.stateDir, name);
    rmSync(path, { force: true });
    if (text === null) mkdirSync(path);
    else writeFileSync(path, text);
    return path;
  }

  test.each([
    ['ended.json', 'local'],
    ['.trellis-ended.json', 'sync'],
  ])('holds back only run-once jobs, until %s is deleted', (name, driver) => {
    const path = damage(name);
    const exclusive = { lease: 'l', epoch: 2 };
    const job = instanceWith({ whenEnded: 'never', work: 'w', exclusive });
    const web = instanceWith({ instance: 'web-0', exclusive });
    const view = {
      instances: [job, web],
      storage: [{ lease: 'l', driver, path: context.stateDir } as never],
    };
    const order = new StartOrder({ context, factOf: () => null });
    const waits = (one: DesiredInstance) => [
      order.waitsFor(one, { state: 'exited' }, view) !== null,
      order.awaitedToResume(one, view) !== null,
    ];
    expect(order.endOf(job, view)).toBeNull();
    expect(waits(job)).toEqual([true, true]);
    expect(waits(web)).toEqual([false, false]);
    expect(order.failures(view)).toMatchObject([{ item: 'one-0', ...refusal }]);
    rmSync(path, { recursive: true });
    expect(waits(job)).toEqual([false, false]);
    expect(order.failures(view)).toEqual([]);
  });

  test('refuses only the rollouts that have a pre-rollout command', async () => {
    damage('before.json');
    const commands = new PreRolloutCommands({ context } as never);
    const run = (replacement: object) =>
      commands.run(instanceWith({ replacement }), true, () => Promise.resolve({}));
    await run({});
    await expect(
      run({ before: { command: ['migrate'], lease: 'l', number: 1 } }),
    ).rejects.toMatchObject(refusal);
  });

  test('does not cause an edited configuration file to be overwritten', async () => {
    const file = { name: 'one', mount: '/one', mode: 0o600, owner: 'root', isKept: true };
    const instance = instanceWith({
      files: { hash: 'h', files: [{ ...file, content: { text: 'first' }, hash: 'h' }] },
    });
    const [mount] = await new MountedFiles(context).provide(instance);
    writeFileSync(mount!.source, 'edited');
    await new MountedFiles(context).give(instance);
    damage('given/one-0.s/taken.json');
    await expect(new MountedFiles(context).give(instance)).rejects.toMatchObject(refusal);
    expect(readFileSync(mount!.source, 'utf8')).toBe('edited');
  });

  test('is reported if it listed volumes, image tags or systemd units', async () => {
    const paths = ['volumes.json', 'image-names.json', 'host-services.json'].map(damage);
    await new Volumes({ context } as never).adopt([]);
    await new ImageNames({ context } as never).isGiven('site:1');
    expect(new Supervisor(context, () => undefined).isSettled).toBe(true);
    expect(reported).toEqual(paths.map((path) => `${path}.damaged`));
  });
});

test('resumes the supervision of the units in an intact file', () => {
  const applied = [instanceWith({ image: 'systemd://nginx.service', ports: [] })];
  writeFileSync(join(context.stateDir, 'host-services.json'), JSON.stringify({ applied }));
  expect(new Supervisor(context, () => undefined).isSettled).toBe(false);
  expect(reported).toEqual([]);
});
