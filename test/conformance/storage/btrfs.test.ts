/** Holds the simulator's btrfs to the behavior of the real one. */
import * as files from 'node:fs';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { SimulatorThread } from '../../sim/machines/thread.ts';
import { btrfsCaseTitles, runBtrfsCase } from './btrfs-cases.ts';
import { PoolRig } from './pools.ts';

describe('real btrfs', () => {
  test.each(btrfsCaseTitles)('%s', async (title) => {
    const rig = new PoolRig();
    onTestFinished(() => rig.dispose());
    await expect(runBtrfsCase(title, files, rig.dir)).resolves.toBeUndefined();
  });
});

describe('simulated btrfs', () => {
  const thread = new SimulatorThread();
  afterAll(() => thread[Symbol.asyncDispose]());

  test.each(btrfsCaseTitles)('%s', async (title) => {
    expect(await thread.runBtrfsCase(title)).toBeNull();
  });
});
