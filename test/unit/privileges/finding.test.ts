import { expect, test } from 'vitest';
import { findingsIn } from '../../../daemon/health/findings/findings.ts';
import { FakeCluster } from '../live/fake-cluster.ts';

test('reports a privilege that no admin set as a finding, with its author and how to acknowledge it', async () => {
  const world = await FakeCluster.make('apiVersion: trellis/v1\nroles: { db: {} }\n');
  const text = 'file cron writes a system file: /etc/cron.d/x';
  world.node.operatorPrivileges = () => [{ text, operators: ['ben'] }];
  const finding = findingsIn(world.look()).find(({ kind }) => kind === 'privilege');
  expect(finding?.text).toBe(`${text}; this now needs an admin, but was set by ben`);
  expect(finding?.todo).toContain(`trellis alert ack ${finding?.id}`);
});
