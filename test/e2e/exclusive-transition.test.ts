/**
 * Tests a running service that becomes exclusive or switches to a different lease. The previous instances must have
 * stopped on all hosts before the new lease is used. The workload logs when it was active to a disk that all hosts
 * share.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { join } from 'node:path';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { monotonicMs, proofOf, type Tenure } from '../testbed/exclusive-proof.ts';
import { makeImage } from '../testbed/image.ts';

let cluster: TestCluster;
let file: string;
const timings: Record<string, number> = {};

/**
 * Appends '<epoch, or 0 without a lease> <monotonic ns> <host>/<process start time>' about every 20 ms. The script
 * takes three seconds to exit.
 */
const write = `#!/bin/sh
trap 'ending=yes' TERM
read -r born rest < /proc/uptime
left=150
while [ $left -gt 0 ]; do
  [ -z "$ending" ] || left=$((left - 1))
  epoch=0
  [ ! -s /run/trellis/lease/epoch ] || read -r epoch < /run/trellis/lease/epoch
  read -r up rest < /proc/uptime
  echo "$epoch \${up%.*}\${up#*.}0000000 $HOST/$born" >> /srv/shared/one.log
  sleep 0.02
done
`;

const yaml = (service: string, storage: string): string => `apiVersion: trellis/v1
roles: { data: {} }
services:
  one:
    role: data
    image: demo/write:1
    env: { HOST: "{{host.name}}" }
    stopGrace: 5s
    follows: disk
    ${service}
storage:
  disk: { role: data, driver: local, shared: true, path: /srv/shared, exclusive: ${storage} }
`;

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 3,
    roles: [['data'], ['data'], ['data']],
    hasSharedDisk: true,
  });
  file = join(cluster.bed.dir, 'shared', 'one.log');
  await makeImage(cluster.bed.host(0), 'demo/write:1', {
    files: { '/bin/write': write },
    command: ['/bin/write'],
  });
}, 180_000);

afterAll(async () => {
  console.log('becoming exclusive, ms without it:', timings);
  await cluster?.destroy();
});

/** Returns the tenures (runs on one host under one epoch) that have written recently. */
const writing = (withinMs = 500): readonly Tenure[] =>
  proofOf(file).tenures.filter(({ lastMs }) => lastMs > monotonicMs() - withinMs);

/**
 * Waits until exactly one instance is writing under a lease, and checks that all earlier writers had stopped before it
 * started. Returns that instance's tenure.
 */
async function becomesTheOnlyOne(sinceMs: number): Promise<Tenure> {
  const only = await eventually(
    () => {
      const [one, ...others] = writing();
      return one !== undefined && one.epoch > 0 && one.firstMs > sinceMs && others.length === 0
        ? one
        : null;
    },
    { withinMs: 60_000, everyMs: 50, what: 'it writes alone, under a lease' },
  );
  const before = proofOf(file).tenures.filter((one) => one !== only && one.firstMs < only.firstMs);
  const lastMs = Math.max(...before.map((one) => one.lastMs));
  expect(only.firstMs).toBeGreaterThan(lastMs);
  timings[`epoch ${only.epoch} on ${only.host}`] = Math.round(only.firstMs - lastMs);
  return only;
}

describe('a running service', { timeout: 120_000 }, () => {
  it('that becomes exclusive stops on every host before the exclusive instance starts', async () => {
    await cluster.mustApply(0, yaml('count: { perHost: { min: 1, max: 1 } }', 'false'));
    await eventually(() => writing().length === 3, { withinMs: 30_000, what: 'three write' });
    const sinceMs = monotonicMs();
    await cluster.mustApply(0, yaml('exclusive: true', 'true'), []);
    await becomesTheOnlyOne(sinceMs);
  });

  it('that switches to a different lease stops before it starts under the new one', async () => {
    for (const storage of ['false', 'true']) {
      const sinceMs = monotonicMs();
      await cluster.mustApply(0, yaml('exclusive: true', storage), []);
      await becomesTheOnlyOne(sinceMs);
    }
  });
});
