import { expect, test } from 'vitest';
import { twoHostFindings } from '../../../daemon/health/findings/environment.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { worldOf } from '../../../daemon/health/state/lease-view.ts';
import { FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation } from './fake-node.ts';

const text = `apiVersion: trellis/v1
roles: { db: {} }
services:
  pg: { role: db, image: postgres, exclusive: true }
`;

test('a finding advises moving a service to the only voter only if that host has its role', async () => {
  const node = new FakeNode(['h1', 'h2']);
  for (const host of node.hostList) Object.assign(host, { roles: ['db'] });
  const leases = new FakeLeases(node, ['h2']);
  await runOperation(applyOperations, 'desired/apply', { text, source: 'shop' }, { node, leases });
  leases.hold(`service/prod/${node.envView().services.get('pg')!.id}`, 1);
  const advice = () =>
    twoHostFindings({ world: worldOf(node, leases), env: 'prod' } as never)[0]?.todo;
  expect(advice()).toContain("`trellis lease switch 'service pg' --to h2`");
  Object.assign(node.host('h2'), { roles: [] });
  expect(advice()).toMatch(/^move the vote with `trellis env set voters h1`/);
});
