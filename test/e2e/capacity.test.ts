/** Instances and rented hosts follow the load on a development cluster. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { eventually } from '../await.ts';
import { DevCluster, patiently, shopFile } from '../testbed/dev-cluster.ts';
import { webImage } from '../testbed/image.ts';
import { longTimeoutMs, requestLoop } from '../testbed/request-loop.ts';

let cluster: DevCluster;
const output = async (...words: string[]) => {
  const { stdout, stderr } = await cluster.trellis(0, words);
  return stdout + stderr;
};
const traffic = (everyMs: number) =>
  requestLoop(cluster.bed.host(0), {
    url: 'http://127.0.0.1:8080/hostname',
    everyMs,
    timeoutMs: longTimeoutMs,
    durationMaxMs: 900_000,
  });
const shows = (pattern: RegExp) =>
  vi.waitFor(async () => expect(JSON.stringify(await cluster.capacity())).toMatch(pattern), {
    timeout: patiently.withinMs,
    interval: 1_000,
  });
const apply = (text: string, ...flags: string[]) => cluster.mustApply(0, text, ['--yes', ...flags]);

beforeAll(async () => {
  cluster = await DevCluster.up();
  await webImage(cluster.bed.host(0), 'demo/shop:1', 'shop');
}, 300_000);

afterAll(() => cluster?.destroy());

describe('a role with a provider', { timeout: 900_000 }, () => {
  it('is checked, and shows its price before anything changes', async () => {
    expect(
      (await cluster.apply(0, shopFile(5).replace('name: dev', 'name: hetzer'), ['--yes'])).stdout,
    ).toContain('providers/hetzer does not exist');
    expect((await cluster.apply(0, shopFile(5))).stdout).toContain(
      'may rent 3 machines (local at dev) for a total of 0 EUR an hour',
    );
    expect((await cluster.capacity()).roles).toEqual([]);
  });

  it('grows and shrinks with the load, without a login and without losing a request', async () => {
    await apply(shopFile(5), '--wait');
    await cluster.json(0, ['logout']);
    const [steady, peak] = [await traffic(400), await traffic(125)];
    await shows(/"name":"web-1".*it runs shop-1/);
    await eventually(
      () => new Set(peak.peek().samples.flatMap((one) => (one.isOk ? one.answer : []))).size === 2,
      patiently,
    );
    expect(await output('host', 'ls')).toMatch(/web-1.*rented/);
    expect(await output('role', 'show', 'web')).toMatch(
      /1 of at most 3 local at dev.*it runs shop-1/s,
    );
    expect(await output('leave', '--yes')).toContain('last permanent host');
    const results = [await peak.stop()];
    await shows(/"machines":\[\],"problem":null/);
    for (const { failed, answers } of [...results, await steady.stop()])
      expect(failed, JSON.stringify(answers)).toBe(0);
    expect(cluster.machines()).toEqual([]);
    expect((await cluster.hosts(0)).map(({ name }) => name)).toEqual(['h1']);
    expect(await output('events')).toMatch(
      /from 1 to 2 instances.*renting web-1 for shop-1.*from 2 to 1 instances.*deleted the machine of web-1/s,
    );
  });
});
