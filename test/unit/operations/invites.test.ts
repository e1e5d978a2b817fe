/** Tests `invite watch` and `invite --wait`, which show the progress of a joining host, and `invite --witness`. */
import { beforeEach, describe, expect, test } from 'vitest';
import { hex } from '../../../crdt/ids.ts';
import type { Hash, NodeId } from '../../../crdt/ids.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import type { InviteWatchAnswer } from '../../../daemon/answers/invite.ts';
import { inviteOperations } from '../../../daemon/operations/cluster/invite.ts';
import type { Lifecycle } from '../../../daemon/operations/cluster/lifecycle.ts';
import { progressTopic } from '../../../daemon/trust/join-progress.ts';
import { join } from '../../../daemon/trust/join-client.ts';
import { levelPut } from '../../../crdt/levels.ts';
import { replicaHostsOf } from '../../../daemon/member/blob-replicas.ts';
import { hostsFor } from '../../../daemon/operations/images/image-hosts.ts';
import { spareHosts } from '../../../daemon/plan/explain/advice.ts';
import { copyTargets } from '../../../plugins/logs/copies.ts';
import { sendersOf } from '../../../plugins/notifications/service.ts';
import { vaultHosts } from '../../../plugins/secrets/service.ts';
import { apiPool } from '../../../plugins/sites/plan/render-balancer.ts';
import { eventually } from '../../await.ts';
import { startWorld } from '../api/world.ts';
import { fakeClient } from '../cli/fake-client.ts';
import { fakeTerminal } from '../cli/terminal.ts';
import { newCluster, newHost } from '../trust/cluster.ts';
import type { TestCluster } from '../trust/cluster.ts';
import { FakeNode, runOperation, session } from './fake-node.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

let cluster: TestCluster;
let node: FakeNode;
let progressLines: string[];

beforeEach(async () => {
  cluster = await newCluster();
  node = new FakeNode(['h1', 'h2']);
  progressLines = [];
});

function watch(id: string, timeoutMs = 60_000): Promise<InviteWatchAnswer> {
  const lifecycle = { cluster: () => ({ node, roster: cluster.roster }) } as unknown as Lifecycle;
  const operations = inviteOperations({ lifecycle, renderInvitation: async () => '' });
  const options = { node, onProgress: (text: string) => progressLines.push(text) };
  return runOperation(operations, 'invite/watch', { id, timeoutMs }, options) as never;
}

function reportAttempt(invite: string, attempt: object): void {
  const seen = { invite, address: '10.0.0.7', name: 'web-1', node: null, reason: null, todo: null };
  const attempts = [{ ...seen, atMs: Date.now(), ...attempt }];
  node.setFact(progressTopic, 'h2', { v: 1, attempts });
}

test('invite watch reports each step once, continues after a rejected attempt, and returns when the host is ready', async () => {
  const made = cluster.invite();
  const watching = watch(made.id.slice(0, 6));
  reportAttempt(made.id, { step: 'refused', reason: 'port 7440: in use', todo: 'free it' });
  await eventually(() => progressLines.length === 1, { withinMs: 5_000 });
  reportAttempt(made.id, { step: 'checked' });
  await eventually(() => progressLines.length === 2, { withinMs: 5_000 });
  const host = newHost();
  const world = await startWorld(cluster);
  await join({
    peers: [`127.0.0.1:${world.port}`],
    caPem: cluster.founding.caPem,
    code: made.code,
    hostKeySeed: host.seed,
    hostId: host.hostId,
    name: 'web-1',
    roles: [],
    meta: {},
    listenAddresses: [],
  });
  await world.stop();
  node.changed();
  await eventually(() => progressLines.length === 3, { withinMs: 5_000 });
  const owner = hex(host.keys.publicKey) as NodeId;
  const value = { advertise: '10.0.0.7', isReady: true };
  node.factList.set(`host ${owner}`, { owner, topic: 'host', value, ageMs: 0 });
  node.changed();
  expect(await watching).toMatchObject({
    id: made.id,
    progress: [{ host: 'web-1', step: 'ready' }, { step: 'checked' }],
  });
  expect(progressLines).toEqual([
    'web-1 (10.0.0.7) could not join: port 7440: in use; free it',
    'web-1 (10.0.0.7) has a valid code and is installing Trellis',
    'web-1 joined the cluster and is starting up',
    'web-1 (10.0.0.7) is ready',
  ]);
});

test('invite watch fails for an expired or unknown invitation, and times out', async () => {
  const old = cluster.invite({ nowWallMs: Date.now() - 120_000 });
  await expect(watch(old.id)).rejects.toMatchObject({
    code: 'CONFLICT',
    message: expect.stringContaining(
      'expired before any host joined with it; run `trellis invite`',
    ),
  });
  await expect(watch(cluster.invite().id, 20)).rejects.toMatchObject({ code: 'TIMED_OUT' });
  await expect(watch('ffff')).rejects.toMatchObject({ code: 'NOT_FOUND' });
});

test('invite --wait prints the join command immediately, and then watches the invitation', async () => {
  const made = {
    id: '3f2a'.repeat(8),
    command: '(c=CODE; …)',
    expiresAt: new Date(0).toISOString(),
  };
  const terminal = fakeTerminal({});
  const client = fakeClient({
    'invite/create': () => made,
    'invite/watch': (_, hooks) => {
      expect(terminal.stdout()).toContain(made.command);
      hooks.onProgress?.('web-1 is ready');
    },
  });
  expect(await runCli(['invite', '--role', 'web', '--wait'], terminal, () => client)).toBe(0);
  expect(client.asked).toEqual([
    { call: 'invite/create', params: { roles: ['web'] } },
    { call: 'invite/watch', params: { id: made.id } },
  ]);
  expect(terminal.stderr()).toContain('web-1 is ready');
});

describe('a witness', () => {
  const choices: Record<string, () => readonly unknown[] | null> = {
    'the vault': () => vaultHosts(node, null),
    'copies of images': () => replicaHostsOf('ab' as Hash, node.hosts()),
    'the platform of an image': () => hostsFor(node, []),
    'advice about spare hosts': () => spareHosts(node.planInputs()),
    'copies of logs': () => copyTargets(node.self.host, node.hosts(), undefined),
    'sending notifications': () => sendersOf(node.planInputs(), {} as never),
    'a site for the API': () =>
      apiPool({ hosts: node.hosts(), facts: () => node.facts('host' as Topic) } as never)
        .candidates,
  };

  test.each(Object.entries(choices))('is not chosen for %s', (_, choose) => {
    Object.assign(node.host('h2'), { roles: [], level: 8 });
    node.host('h1').level = 8;
    const count = choose()!.length;
    node.host('h2').meta = { witness: 'true' };
    expect(choose()).toHaveLength(count - 1);
  });

  test('cannot be invited below level 8, and stays a vault host as older releases expect', async () => {
    node.doc.edit(session.id, 'level', [levelPut(7)]);
    Object.assign(node.host('h2'), { roles: [], meta: { witness: 'true' } });
    expect(vaultHosts(node, null)).toHaveLength(2);
    const lifecycle = { cluster: () => ({ node }) } as unknown as Lifecycle;
    const operations = inviteOperations({ lifecycle, renderInvitation: async () => '' });
    await expect(
      runOperation(operations, 'invite/create', { witness: true }, { node }),
    ).rejects.toThrow('trellis env set level 8');
  });
});
