/**
 * Updates a service with ten instances while every host sends requests. No request may be lost, and no instance may
 * ever be missing. A bad version reaches one instance and is rolled back automatically.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { RolloutSite, instances } from '../testbed/rollout-site.ts';
import type { ServerBehavior } from '../testbed/site-image.ts';
import type { UnderLoad } from '../testbed/under-load.ts';

/** Shorter than the 5 s for which a new instance of the service is monitored. */
const turnsBadMs = 2_500;
const kinds: readonly (readonly [string, string, ServerBehavior])[] = [
  ['whose process exits', 'ends', 'exits'],
  ['that fails its health check', 'fails', 'refuses'],
  ['that starts failing while it is monitored', 'turns', turnsBadMs],
];

let site: RolloutSite;

beforeAll(async () => {
  site = await RolloutSite.create();
  for (const [, version, conduct] of kinds) await site.image(version, conduct);
}, 600_000);

afterAll(() => site?.cluster.destroy());

/** Uses a single assertion, so that a failure shows everything that went wrong. */
function expectNothingLost({ load, running }: UnderLoad): void {
  expect({ complaints: load.complaints, fewest: running.fewest }).toEqual({
    complaints: [],
    fewest: instances,
  });
  expect(load.ok).toBeGreaterThan(500);
}

/** Runs the action under load, and waits until the container of every instance has been replaced. */
const during = async (act: () => Promise<unknown>): Promise<UnderLoad> => {
  const before = await site.serving();
  return site.during(async () => {
    await act();
    await site.untilReplaced(before);
  });
};

/** Counts the rollbacks of the service in the logs of all hosts. */
const backs = (): number =>
  site.cluster.bed.hosts.reduce(
    (sum, { index }) => sum + site.cluster.log(index).split('rolling back site').length - 1,
    0,
  );

describe('an image', { timeout: 900_000 }, () => {
  it.each(kinds)(
    '%s is rolled back, and every instance stays ready throughout',
    async (_, version) => {
      const [before, output] = [await site.serving(), backs()];
      const { load, running } = await site.during(async () => {
        await site.apply({ version, healthTimeout: '20s' });
        await eventually(() => backs() > output, {
          withinMs: 600_000,
          everyMs: 250,
          what: 'the rollback starts',
        });
        await eventually(async () => Object.keys(await site.serving()).length === instances, {
          withinMs: 120_000,
          everyMs: 500,
          what: 'the new container is gone',
        });
      });
      expect({ complaints: load.complaints, fewest: running.fewest }).toEqual({
        complaints: [],
        fewest: instances,
      });
      expect(load.samples.filter(({ answer }) => !answer.startsWith('1 '))).toEqual([]);
      // Compares container IDs and start times.
      expect(await site.serving()).toEqual(before);
    },
  );
});

describe('ten instances under load', { timeout: 900_000 }, () => {
  it('are updated to a new image one at a time, and every request succeeds', async () => {
    const change = await during(() => site.apply({ version: '2' }));
    expectNothingLost(change);
    expect(change.running.started).toBe(instances);
    await site.untilAll('2');
  });

  it('are restarted one at a time, and every request succeeds', async () => {
    const restart = ['service', 'restart', 'site'];
    expectNothingLost(await during(() => site.cluster.json(0, restart)));
  });

  it('end up on the last of three versions that were applied within seconds', async () => {
    const change = await during(async () => {
      await site.apply({ version: '3' });
      await site.apply({ version: '1' });
      await site.apply({ version: '3', word: 'c' });
      await site.untilAll('3');
    });
    expectNothingLost(change);
  });
});
