/** Tests that a removed host responds to every request by reporting its removal. */
import { beforeEach, expect, test } from 'vitest';
import { alertOperations } from '../../../daemon/operations/overview/alert.ts';
import type { StatusAnswer } from '../../../daemon/answers/overview.ts';
import { clusterOperations } from '../../../daemon/operations/cluster/cluster.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import type { Lifecycle } from '../../../daemon/operations/cluster/lifecycle.ts';
import { operatorOperations } from '../../../daemon/operations/operators/operator.ts';
import { roleOperations } from '../../../daemon/operations/hosts/role.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import { statusOperations } from '../../../daemon/operations/overview/status.ts';

let node: FakeNode;
const lifecycle = {
  cluster: () => ({ node, apiPeers: () => [] }),
  host: { version: '1', stateDir: '/s', socket: '/s/api.sock' },
} as unknown as Lifecycle;
const all = [
  ...clusterOperations({ lifecycle, renderInvitation: () => Promise.resolve('') }),
  ...operatorOperations({
    lifecycle,
    clock: new ManualClock(),
    tokens: { issue: () => '', revoke: () => undefined },
  }),
  ...hostOperations({} as HostTools),
  ...alertOperations,
  ...roleOperations,
  ...serviceOperations,
  ...statusOperations,
];
const run = (name: string, given: object = {}): Promise<unknown> =>
  runOperation(all, name, given, { node });

const removeLocalHost = (): void => {
  node.excluded = { how: 'removed', reason: 'removed by ada while alive' };
  node.hostList.shift();
  for (const host of node.hostList) host.liveness = 'dead';
  node.changed();
};

beforeEach(() => {
  node = new FakeNode(['h1', 'h2', 'h3']);
});

test.each([
  ['host/ls', {}],
  ['host/show', {}],
  ['alert/ls', {}],
  ['service/ls', {}],
  ['service/ps', {}],
  ['role/ls', {}],
  ['operator/whoami', {}],
  ['operator/login', { passphrase: 'p' }],
  ['operator/enter', { code: 'c' }],
  ['cluster/join', { peers: ['10.0.0.2'], caPem: 'pem', code: 'c' }],
])('%s reports that the host was removed, and suggests `trellis leave`', async (name, given) => {
  removeLocalHost();
  const asked = run(name, given);
  await expect(asked).rejects.toMatchObject({ code: 'HOST_REMOVED' });
  await expect(asked).rejects.toThrow(/removed by ada while alive.*`trellis leave`/);
});

test('status and info report that the host was removed, and omit the other hosts', async () => {
  removeLocalHost();
  const words = expect.stringContaining('no longer a member of cluster shop') as string;
  const status = (await run('cluster/status')) as StatusAnswer;
  expect(status).toMatchObject({ ok: false, hosts: [], differences: [words] });
  expect(await run('cluster/info')).toMatchObject({ isMember: false, trouble: words });
});

test('host wait fails immediately when the local host is removed', async () => {
  const waiting = run('host/wait', { host: 'h9' });
  removeLocalHost();
  await expect(waiting).rejects.toMatchObject({ code: 'HOST_REMOVED' });
});
