/** Tests what commands and alerts say about the hosts that have the vault's values. */
import { beforeEach, describe, expect, test } from 'vitest';
import { allOperations, type OperationsDeps } from '../../../daemon/operations/all-operations.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import hooks from '../../../plugins/secrets/hooks.ts';
import {
  unknownVault,
  type SecretsFact,
  secretsTopic,
} from '../../../plugins/secrets/vault/status.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';

/** The commands run on h1. */
let node: FakeNode;
beforeEach(() => void (node = new FakeNode(['h1', 'h2', 'h3'])));

const left = { name: 'shop', toldPeers: 1 };
const operations = allOperations({
  clock: { monotonicMs: () => 0 },
  tools: { removeMember: () => Promise.resolve() },
  lifecycle: {
    cluster: () => ({ node }),
    leave: () => Promise.resolve({ ...left, soleCopies: [] }),
  },
} as unknown as OperationsDeps);
const run = (name: string, params = {}) => runOperation(operations, name, params, { node });

const problems = () => hooks.checks!.flatMap((check) => check.find(node, 0));

function publish(...facts: readonly Partial<SecretsFact>[]): void {
  const empty = { v: 1, isVault: true, stored: 0, digest: '', locked: 0, lacking: [], missing: [] };
  for (const [i, fact] of facts.entries())
    node.setFact(secretsTopic, node.hostList[i]!.name, { ...empty, ...fact });
}

describe('the last vault host with a value', () => {
  const full = { stored: 1, digest: 'a' };
  const addSecret = async (): Promise<void> => {
    const given = { name: 'db', secretValue: 'hunter2' };
    await runOperation(operations, 'secret/put', given, { node, remote: async () => [] });
  };
  beforeEach(addSecret);

  test.each([
    ['is not a vault host', { isVault: false }],
    ['has other values', { stored: 1, digest: 'b', lacking: ['db'] }],
  ])('leaves only by force if the other host %s', async (_, other) => {
    publish(full, other);
    await expect(run('cluster/leave')).rejects.toThrow('only copy of the values of secrets db');
    expect(await run('cluster/leave', { force: true })).toEqual(left);
  });

  test('leaves if an online host has its values, or if it is the last host', async () => {
    publish(full, { ...full, locked: 1 });
    expect(await run('cluster/leave')).toEqual(left);
    node.host('h2').liveness = 'dead';
    await expect(run('cluster/leave')).rejects.toMatchObject({ code: 'SOLE_COPY' });
    node.hostList.splice(1);
    expect(await run('cluster/leave')).toEqual(left);
  });

  test('is removed only by force, which names the secrets', async () => {
    publish({ lacking: ['db'] }, full);
    node.host('h2').liveness = 'dead';
    const given = { host: 'h2', dryRun: true };
    await expect(run('host/remove', given)).rejects.toMatchObject({ code: 'SOLE_COPY' });
    const { warnings } = (await run('host/remove', { ...given, force: true })) as EditAnswer;
    expect(warnings?.[0]).toContain('only copy of the values of secrets db');
  });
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
