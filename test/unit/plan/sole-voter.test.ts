import { expect, test } from 'vitest';
import { knownLevel } from '../../../crdt/levels.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { findingsIn } from '../../../daemon/health/findings/findings.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { situationOf } from '../../../daemon/health/situation.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import { leaseSubjects } from '../../../daemon/plan/leases/leases.ts';
import { twoHostWarnings } from '../../../daemon/plan/leases/sole-voter.ts';
import { FakeLeases } from '../operations/fake-leases.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';

async function twoHosts(count: number, more = ''): Promise<FakeNode> {
  const node = new FakeNode(['h1', 'h2']);
  for (const host of node.hostList) host.roles = ['db'];
  const services = Array.from(
    { length: count },
    (_, index) => `  db${index}: { role: db, image: db:1, exclusive: true${more} }`,
  );
  const text = `apiVersion: trellis/v1\nroles: { db: {} }\nservices:\n${services.join('\n')}\n`;
  await runOperation(applyOperations, 'desired/apply', { text }, { node });
  return node;
}

function planned(node: FakeNode, voter: string, level = knownLevel) {
  const present = node.planInputs();
  const hosts = present.hosts.map((host) => ({ ...host, level }));
  const inputs: PlanInputs = { ...present, hosts, previous: [], voters: [node.host(voter).id] };
  const { placements } = plan(inputs, (bytes) => systemCrypto.sha256(bytes));
  const used = hosts.filter(({ id }) => placements.some(({ host }) => host === id));
  return { hosts: used.map(({ name }) => name), warnings: twoHostWarnings(inputs, placements) };
}

test('exclusive services on two hosts start on the only voter, unless an older release may plan', async () => {
  const node = await twoHosts(30);
  expect(planned(node, 'h1').hosts).toEqual(['h1']);
  expect(planned(node, 'h2').hosts).toEqual(['h2']);
  expect(planned(node, 'h2').warnings[0]).toContain('survives a failure of h1, but not of h2');
  expect(planned(node, 'h1', 6).hosts).toEqual(['h1', 'h2']);
});

test('a placement policy takes precedence over the voter, with a warning', async () => {
  const node = await twoHosts(1, ', placement: { policy: order, hosts: [h2, h1] }');
  expect(planned(node, 'h1')).toEqual({
    hosts: ['h2'],
    warnings: [expect.stringContaining('service db0 runs on h2, but also stops if h1 fails')],
  });
});

test('a finding warns about an exclusive service on the non-voting host, and is otherwise only a note', async () => {
  const node = await twoHosts(1);
  const [name = ''] = leaseSubjects(node.planInputs()).keys();
  const found = (voters: readonly string[]) => {
    const leases = new FakeLeases(node, voters);
    leases.hold(name, 1);
    return findingsIn(situationOf(node, 0, leases)).filter(({ id }) => id.startsWith('two-hosts'));
  };
  expect(found(['h1'])).toMatchObject([
    { kind: 'note', text: expect.stringContaining('but not of h1') },
  ]);
  expect(found(['h2'])).toMatchObject([
    { kind: 'two-hosts', todo: expect.stringContaining("lease switch 'service db0' --to h2") },
  ]);
  expect(found(['h1', 'h2'])).toEqual([]);
});
