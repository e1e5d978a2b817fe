/**
 * Tests what an attacker can still do with a copied host key and the key of a login that has ended, and how to recover
 * after a compromise.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { repoDir } from '../../bootstrap/local-cluster/local-host.ts';
import type { OperatorRow } from '../../daemon/answers/operator.ts';
import type { RevertAnswer } from '../../daemon/answers/history.ts';
import type { AlertRow } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import type { StolenKeys } from '../testbed/thief.ts';

const later = 'copper-lantern-7-willow-tide';
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, engines: false });
}, 180_000);

afterAll(() => cluster?.destroy());

const operators = async (index: number): Promise<string[]> =>
  (await cluster.json<OperatorRow[]>(index, ['operator', 'ls'])).map(({ name }) => name).toSorted();

describe('stolen host and login keys', { timeout: 180_000 }, () => {
  const loot = { hostKey: '/root/host.key', login: '/root/login.json' };

  async function steal(): Promise<StolenKeys> {
    const host = cluster.bed.host(1);
    await cluster.login(1);
    await cluster.json(1, ['host', 'set', 'h2', 'seen=yes', '--wait']);
    await host.mustExec(`cp /var/lib/trellis/host.key ${loot.hostKey}`);
    await host.mustExec(`cp /run/trellis/*/login-admin.json ${loot.login}`);
    const info = await cluster.json<{ clusterId: string; host: { id: string } }>(1, ['info']);
    const node = async (name: string): Promise<string> =>
      (await cluster.json<{ node: string }>(0, ['host', 'show', name])).node;
    const [used] = await cluster.json<{ id: string }[]>(0, ['invite', 'ls']);
    return {
      ...loot,
      clusterId: info.clusterId,
      hostId: info.host.id,
      host: '10.44.0.1',
      port: 7440,
      node: await node('h1'),
      victim: await node('h3'),
      invite: used?.id ?? '',
    };
  }

  async function use(stolen: StolenKeys): Promise<boolean> {
    const command = ['node', `${repoDir}/test/testbed/thief.ts`, JSON.stringify(stolen)];
    const text = await cluster.bed.host(1).mustExec(command, { timeoutMs: 40_000 });
    return (JSON.parse(text) as { isLetIn: boolean }).isLetIn;
  }

  const seen = async (): Promise<unknown> => ({
    hosts: (await cluster.hosts(0)).map(({ name }) => name).toSorted(),
    operators: await operators(0),
    invitations: (await cluster.json<unknown[]>(0, ['invite', 'ls'])).length,
    roles: (await cluster.json<{ name: string }[]>(0, ['role', 'ls'])).map(({ name }) => name),
  });

  it('cannot sign valid records after the logout and trigger an alert, and the removed host is refused', async () => {
    const stolen = await steal();
    const before = await seen();
    await cluster.json(1, ['logout']);
    await cluster.signalDaemon(1, 'TERM');
    expect(await use(stolen)).toBe(true);
    const isReported = async (): Promise<boolean> =>
      (await cluster.ask<AlertRow[]>(0, 'alert/ls')).some(
        ({ id }) => id === 'late-signature:admin from h2',
      );
    await eventually(isReported, { withinMs: 30_000, what: 'h1 raises an alert' });
    expect(await seen()).toEqual(before);

    await cluster.json(0, ['host', 'remove', 'h2', '--force', '--yes']);
    expect(await use(stolen)).toBe(false);
  });

  it("become useless after the steps in SECURITY.md, which create a new key and revert the attacker's changes", async () => {
    const host = cluster.bed.host(0);
    cluster.bed.host(2).writeFile('/run/old', `${cluster.passphrase}\n`, 0o600);
    host.writeFile('/run/old', `${cluster.passphrase}\n`, 0o600);
    host.writeFile('/run/new', `${later}\n`, 0o600);
    await cluster.json(0, ['host', 'set', 'h3', 'marked=yes', '--wait']);
    const files = ['--passphrase-file', '/run/old', '--new-passphrase-file', '/run/new'];
    await cluster.json(0, ['operator', 'passwd', '--new-key', ...files]);
    const list = ['operator', 'revert', 'admin'];
    const { changes } = await cluster.json<RevertAnswer>(0, [...list, '--dry-run']);
    const marked = changes.find(({ field }) => field.includes('marked'));
    // Run the command twice, as an unsure user might.
    for (const _ of [1, 2]) {
      await cluster.json(0, [...list, '--login', marked?.login ?? '', '--yes', '--wait']);
      const show = await cluster.json<{ meta: Record<string, string> }>(2, ['host', 'show', 'h3']);
      expect(show.meta).not.toHaveProperty('marked');
    }
    expect(await operators(2)).toEqual(['admin']);
    const old = await cluster.trellis(2, ['login', '--passphrase-file', '/run/old']);
    expect(old.code).toBe(3);
  });
});
