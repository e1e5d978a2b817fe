/** Tests what commands and alerts say about the hosts that have the vault's values. */
import { beforeEach, expect, test } from 'vitest';
import { allOperations, type OperationsDeps } from '../../../daemon/operations/all-operations.ts';
import type { EditAnswer } from '../../../daemon/operations/edit-answers.ts';
import hooks from '../../../plugins/secrets/hooks.ts';
import { unknownVault, type SecretsFact } from '../../../plugins/secrets/vault/status.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';

/** The commands run on h1. */
let node: FakeNode;
beforeEach(() => void (node = new FakeNode(['h1', 'h2', 'h3'])));

const left = { name: 'shop', toldPeers: 1 };
const operations = allOperations({
  clock: { monotonicMs: () => 0 },
  tools: { removeMember: () => Promise.resolve() },
  lifecycle: { cluster: () => ({ node }), leave: () => Promise.resolve(left) },
} as unknown as OperationsDeps);
const run = (name: string, params = {}) => runOperation(operations, name, params, { node });

const problems = () => hooks.checks!.flatMap((check) => check.find(node, 0));

function publish(...facts: readonly Partial<SecretsFact>[]): void {
  const all = facts.map((fact, i) => ({
    owner: node.hostList[i]!.node,
    value: {
      v: 1,
      isVault: true,
      stored: 0,
      digest: '',
      locked: 0,
      lacking: [],
      missing: [],
      ...fact,
    },
  }));
  node.facts = (topic) => (topic === 'secrets' ? all : []) as never;
}

test.each([
  ['is not a vault host', { isVault: false }],
  ['has fewer values', { stored: 1 }],
  ['has other values', { stored: 2, lacking: ['db'] }],
])('a vault host leaves only by force if the other host %s', async (_, other) => {
  publish({ stored: 2 }, other);
  await expect(run('cluster/leave')).rejects.toThrow('secrets that no other host has stored');
  expect(await run('cluster/leave', { force: true })).toEqual(left);
});

test('a vault host leaves if another has its values, or if it is the last host', async () => {
  publish({ stored: 2 }, { stored: 2, locked: 2 });
  expect(await run('cluster/leave')).toEqual(left);
  node = new FakeNode(['h1']);
  publish({ stored: 2 });
  expect(await run('cluster/leave')).toEqual(left);
});

test('`host remove` warns if the host has the only copy of a value', async () => {
  const warnings = async () =>
    (
      (await run('host/remove', { host: 'h2', force: true, dryRun: true })) as EditAnswer
    ).warnings?.join();
  publish({ stored: 1 }, { stored: 2 });
  expect(await warnings()).toContain('h2 has values of secrets that no other host has stored');
  publish({ stored: 2 }, { stored: 2 });
  expect(await warnings()).not.toContain('secrets');
});

test('no login is requested if the vault hosts cannot keep volatile secrets in memory', () => {
  const reason = 'volatile secrets are refused: cannot mount a ramfs, and the host has swap';
  publish({ stored: 1, locked: 1, missing: ['key'], reason });
  expect(problems()).toMatchObject([
    { text: expect.stringContaining('has swap'), todo: expect.stringContaining('swap off') },
  ]);
  publish({ stored: 1, locked: 1, missing: ['key'], reason }, { stored: 1, locked: 1 });
  expect(problems()).toMatchObject([{ todo: 'run `trellis login` on any host' }]);
});

test('a host that cannot save its secrets for the next boot raises an alert', () => {
  publish({}, { unsaved: 'no space left on device' });
  expect(problems()).toMatchObject([
    { text: expect.stringMatching(/^h2 cannot save its secrets.*no space left/) },
  ]);
});

test('a host that waits for a secret because its guard is down is told to start the guard', () => {
  publish({ stored: 1 }, { missing: ['token'], reason: unknownVault });
  expect(problems()).toMatchObject([
    { todo: expect.stringContaining('systemctl start trellis-guard') },
  ]);
});

test('`secret put` on a host whose guard is down says why it fails and what to run', async () => {
  const leases = { status: () => null, facts: () => [{ fact: { chosen: {} } }] } as never;
  const params = { name: 'db', secretValue: 'one' };
  await expect(runOperation(operations, 'secret/put', params, { node, leases })).rejects.toThrow(
    /which hosts keep the vault.*systemctl start trellis-guard.*another host/,
  );
});
