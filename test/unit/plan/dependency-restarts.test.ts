import { expect, test } from 'vitest';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import { describeVersionChanges } from '../../../daemon/plan/explain/version-diff.ts';
import {
  withDependencyRevisions,
  withSpreadDependencies,
} from '../../../daemon/plan/rollout/dependency-restarts.ts';
import { revisionOf } from '../../../daemon/plan/rollout/revisions.ts';
import { blockingDependency } from '../../../daemon/plan/rollout/rollout-order.ts';
import { serviceOf, sha256 } from '../../property/plan/plan-arbitraries.ts';

/** s1 restarts with s0, s2 restarts with s1, and s3 only waits for s0. */
function planned(first: Partial<ServiceSpec> = {}) {
  const specs = [
    first,
    { restartWith: ['s0'] },
    { restartWith: ['s1'] },
    { waitFor: { s0: 'started' } },
  ];
  const services = specs.map((spec, n) => serviceOf(n, spec));
  return withDependencyRevisions(services, [], sha256);
}

function restarted(change: Partial<ServiceSpec>): string[] {
  const before = planned().map((one) => revisionOf(one, null, sha256));
  return planned(change).flatMap((one, n) =>
    revisionOf(one, null, sha256) === before[n] ? [] : one.name,
  );
}

test('an update or restart of a dependency restarts the chain of its dependents, and scaling does not', () => {
  expect(restarted({ image: 'new' })).toEqual(['s0', 's1', 's2']);
  expect(restarted({ restarts: 1 })).toEqual(['s0', 's1', 's2']);
  expect(restarted({ count: { perRole: { min: 3, max: 3 } } })).toEqual([]);
});

test("the dependent's change is a restart, which waits for the dependency's rollout", () => {
  const [[first, before], services] = [planned(), planned({ image: 'new' })];
  const [was, is] = [before!, services[1]!].map((service) => ({ service, image: null }));
  expect(describeVersionChanges(was!, is!)).toEqual(['restart']);
  const goal = { wanted: { ...is!, revision: '', isFormer: false }, change: null };
  const change = { service: first!.id, number: 2, former: first!, formerImage: null };
  expect(blockingDependency(goal, { services, changes: [change] })?.name).toBe('s0');
  expect(blockingDependency(goal, { services, changes: [{ ...change, isDone: true }] })).toBeNull();
});

test('a cycle from concurrent edits ends', () => {
  expect(planned({ restartWith: ['s2'] })).toHaveLength(4);
});

test('a dependent restarts each time that its dependency leaves their host, and at no other time', () => {
  const networks = { 'shop.default': ['api'] };
  const proxy = serviceOf(1, { follows: 'shop', waitFor: { s0: 'started' } });
  const other = serviceOf(2, { follows: 'shop' });
  let committed = [serviceOf(0, { follows: 'shop', networks }), proxy, other];
  const marks = [true, false, false, true, false].map((isTied) => {
    const api = serviceOf(0, { networks, ...(isTied && { follows: 'shop' }) });
    committed = [...withSpreadDependencies([api, proxy, other], committed)];
    expect(committed[2]).toBe(other);
    return committed[1]?.dependencyRevisions;
  });
  expect(marks).toEqual([undefined, '1', '1', '1', '2']);
});

test('a dependent that restarts with another service also restarts when its dependency leaves their host', () => {
  const networks = { 'shop.default': ['api'] };
  const proxy = serviceOf(1, { follows: 'shop', waitFor: { s0: 'started' }, restartWith: ['s2'] });
  let committed: ReturnType<typeof planned> = [];
  const revisions = [true, true, false, false, true, false].map((isTied) => {
    const api = serviceOf(0, { networks, ...(isTied && { follows: 'shop' }) });
    const marked = withSpreadDependencies([api, proxy, serviceOf(2, {})], committed);
    committed = withDependencyRevisions(marked, [], sha256);
    return revisionOf(committed[1]!, null, sha256);
  });
  expect(revisions.map((one) => revisions.indexOf(one))).toEqual([0, 0, 2, 2, 2, 5]);
});
