/** Tests a rollout during which the coordinating host loses power, and one during which another host is disconnected. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { RolloutSite, instances } from '../testbed/rollout-site.ts';

let site: RolloutSite;

beforeAll(async () => {
  site = await RolloutSite.create();
}, 600_000);

afterAll(() => site?.cluster.destroy());

describe('a half-finished rollout of ten instances', { timeout: 900_000 }, () => {
  it('completes when the coordinating host loses power', async () => {
    const { cluster } = site;
    const driver = await site.driver();
    const others = [0, 1, 2, 3].filter((index) => index !== driver);
    const [other = 0] = others;
    const before = await site.serving();
    const isHome = (await cluster.ps(other, 'site')).some(
      ({ host }) => host === cluster.bed.host(driver).name,
    );
    expect(isHome, 'the driver runs no instance').toBe(false);
    let pausedMs = 0;
    const { load, running } = await site.during(
      async () => {
        await site.apply({ version: '2' });
        await site.untilReplaced(before, instances / 2);
        const half = await site.serving(others);
        await cluster.bed.host(driver).powerCut();
        const cutMs = performance.now();
        await site.untilReplaced(half, 1, others);
        pausedMs = performance.now() - cutMs;
        await site.untilAll('2', other);
      },
      { without: driver },
    );
    expect({ complaints: load.complaints, fewest: running.fewest }).toEqual({
      complaints: [],
      fewest: instances,
    });
    console.log(`the rollout resumed after ${Math.round(pausedMs)} ms`);
    await cluster.powerOn(driver);
    await cluster.waitReady(cluster.bed.hosts.length);
  });

  it('leaves the instances on a disconnected host unchanged, and updates them when the host reconnects', async () => {
    const { cluster } = site;
    const driver = await site.driver();
    const homes = new Set((await cluster.ps(driver, 'site')).map(({ host }) => host));
    const lone = cluster.bed.hosts.findIndex(
      ({ index, name }) => index !== driver && homes.has(name),
    );
    const others = cluster.bed.hosts.filter(({ index }) => index !== lone);
    const from = others[0]?.index ?? 0;
    const before = await site.serving();
    await site.apply({ version: '3', from });
    await site.untilReplaced(before, 2);
    await cluster.bed.switch.cut(lone);
    // The disconnected host may finish at most the one replacement that it has already started.
    const there = new Set(Object.keys(await site.serving([lone])));
    await eventually(
      async () => {
        const rows = await cluster.ps(from, 'site');
        const done = rows.filter(
          ({ host, image, condition }) =>
            host !== cluster.bed.host(lone).name && condition === 'running' && image.endsWith(':3'),
        );
        if (done.length === instances) return true;
        throw new Error(
          JSON.stringify(rows.map((row) => [row.instance, row.host, row.condition, row.image])),
        );
      },
      { withinMs: 600_000, everyMs: 500, what: 'ten new instances on the majority side' },
    );
    const since = Object.keys(await site.serving([lone])).filter((id) => !there.has(id));
    expect(since.length).toBeLessThanOrEqual(1);
    await cluster.bed.switch.healAll();
    await site.untilAll('3', from);
    await site.untilAll('3', lone);
  });
});
