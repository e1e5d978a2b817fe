/**
 * Tests two hosts with default settings: where exclusive services start, and how the hosts find each other after both
 * change their address.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Finding } from '../../daemon/answers/finding.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const names = ['a', 'b', 'c', 'd'];
const desired = `apiVersion: trellis/v1
roles: { data: {} }
services:
${names.map((name) => `  ${name}: { role: data, image: demo/idle:1, exclusive: true, stopGrace: 1s }`).join('\n')}
`;
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2, roles: [['data'], ['data']] });
  await makeImage(cluster.bed.host(0), 'demo/idle:1', { command: ['sleep', '1000'] });
}, 180_000);
afterAll(() => cluster?.destroy());

const findingsOn = (index: number): Promise<Finding[]> => cluster.ask(index, 'cluster/findings');

describe('two hosts', { timeout: 180_000 }, () => {
  it('start exclusive services on the voter, and report which host failure they survive', async () => {
    const { code, stdout, stderr } = await cluster.apply(0, desired);
    expect(code, stderr).toBe(0);
    expect(stdout + stderr).toContain('service a survives a failure of h2, but not of h1');
    const leases = await cluster.json<{ title: string; holder: string }[]>(0, ['lease', 'ls']);
    const holders = leases.filter(({ title }) => title.startsWith('service '));
    expect(holders.map(({ holder }) => holder)).toEqual(names.map(() => 'h1'));
    expect(await findingsOn(1)).toContainEqual(
      expect.objectContaining({ kind: 'note', subject: 'two hosts' }),
    );
    await eventually(async () => (await cluster.trellis(1, ['findings'])).code === 0, {
      withinMs: 30_000,
      everyMs: 1_000,
    });
  });

  it('start a Compose project on the voter, even if it is applied on the other host', async () => {
    await cluster.login(1);
    const compose =
      'name: shop\nservices: { web: { image: "demo/idle:1", init: true, volumes: ["data:/data"] } }\nvolumes: { data: }\n';
    const { code, stdout, stderr } = await cluster.apply(1, compose);
    expect(code, stdout + stderr).toBe(0);
    expect(stdout + stderr).toContain('storage shop survives a failure of h2, but not of h1');
    expect(await cluster.json(0, ['lease', 'show', 'shop'])).toMatchObject({ holder: 'h1' });
  });

  it('reconnect with one command after both addresses have changed', async () => {
    for (const index of [0, 1]) await cluster.signalDaemon(index, 'TERM');
    for (const index of [0, 1]) await cluster.bed.host(index).changeAddress(`10.44.0.7${index}`);
    for (const index of [0, 1]) await cluster.startDaemon(index);
    await eventually(
      async () =>
        (await findingsOn(0)).some(({ todo }) =>
          todo.includes('trellis host reconnect h2 ADDRESS'),
        ),
      { withinMs: 60_000, everyMs: 1_000, what: 'a finding suggests the command' },
    );
    expect((await cluster.trellis(0, ['host', 'reconnect', 'h2', 'h2.example'])).code).toBe(2);
    expect(await cluster.json(0, ['host', 'reconnect', 'h2', '10.44.0.71'])).toEqual({
      host: 'h2',
      wasConnected: false,
    });
    await cluster.waitReady(2);
    // Check that the guards have reconnected too: the second host needs the voter to acquire a lease.
    await eventually(
      async () =>
        (await cluster.trellis(0, ['lease', 'switch', 'service a', '--to', 'h2', '--yes'])).code ===
        0,
      { withinMs: 60_000, everyMs: 2_000, what: 'the lease moves' },
    );
    expect(await findingsOn(0)).toContainEqual(expect.objectContaining({ kind: 'two-hosts' }));
  });

  it('say how to remove a host that was forced to leave while the other was off', async () => {
    await cluster.signalDaemon(1, 'TERM');
    const { code, stderr } = await cluster.trellis(0, ['leave', '--force', '--yes']);
    expect(code, stderr).toBe(0);
    expect(stderr).toContain('`trellis host remove h1`');
  });
});
