import { expect, test } from 'vitest';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import {
  adviceForSpare,
  adviceToGrow,
  adviceToMove,
  adviceToRelieve,
  adviceToRemoveHost,
  emptiestHosts,
  movedForCapacity,
  spareHosts,
} from '../../../daemon/plan/explain/advice.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import {
  hostOf,
  inputsOf,
  roleOf,
  serviceOf,
  sha256,
} from '../../property/plan/plan-arbitraries.ts';

const makePlan = (inputs: PlanInputs) => plan(inputs, sha256);
const needs = (cpu: number) => ({ resources: { cpu } });

function planned(services: Service[], hosts: PlanHost[], more: Partial<PlanInputs> = {}) {
  const inputs = inputsOf(services, hosts, more);
  return { inputs, plan: makePlan(inputs) };
}

test('suggests draining a host only if the others have enough capacity and the role keeps enough hosts', () => {
  const services = [0, 1].map((n) => serviceOf(n, needs(1)));
  const hosts = [0, 1, 2].map((n) => hostOf(n));
  const now = planned(services, hosts);
  const [emptiest] = emptiestHosts(now) as [PlanHost];
  expect(adviceToRemoveHost(now, emptiest, makePlan)).toMatchObject({
    command: `trellis host remove ${emptiest.name} --drain`,
  });
  const wanted = planned(services, hosts, { roles: [roleOf('web', { minHosts: 3 })] });
  expect(adviceToRemoveHost(wanted, emptiest, makePlan)).toBeNull();
  const full = planned(
    [0, 1, 2].map((n) => serviceOf(n, needs(3))),
    hosts,
  );
  expect(adviceToRemoveHost(full, emptiest, makePlan)).toBeNull();
});

test('suggests giving a role to a spare host, or adding a large enough host, for an unplaceable service', () => {
  const services = [0, 1].map((n) => serviceOf(n, needs(3)));
  const now = planned(services, [hostOf(0), hostOf(1, { roles: [] })]);
  const [spare] = spareHosts(now.inputs) as [PlanHost];
  expect(adviceForSpare(now, spare, makePlan)?.command).toBe('trellis role add web --host h1');
  const [more] = adviceToGrow(now, makePlan);
  expect(more?.text).toContain(
    'an additional host with the role web and at least 3 CPUs could run',
  );
  expect(more?.command).toBe('trellis invite --role web');
});

test('moves running instances to free capacity only on request, and later plans keep the new placement', () => {
  const small = [0, 1].map((n) => serviceOf(n, needs(2)));
  const hosts = [hostOf(0), hostOf(1)];
  const { placements } = planned(small, hosts).plan;
  const all = [...small, serviceOf(2, needs(4))];
  const now = planned(all, hosts, { previous: placements });
  expect(now.plan.unplaceable).toHaveLength(1);
  expect(adviceToMove(now, makePlan)).toMatchObject({
    text: expect.stringMatching(
      /^move s\d-0 from h\d to h\d: this frees capacity for s2-0$/,
    ) as string,
    command: 'trellis plan make-room',
  });
  const moved = makePlan(movedForCapacity(now, makePlan) as PlanInputs);
  expect(moved.unplaceable).toEqual([]);
  expect(makePlan({ ...now.inputs, previous: moved.placements }).placements).toEqual(
    moved.placements,
  );
  const fixed = all.map((service) => ({ ...service, relocatable: 'no' as const }));
  const bound = planned(fixed, hosts, { previous: placements });
  expect(adviceToMove(bound, makePlan)).toBeNull();
});

test('suggests a move, or else a larger host, for an overcommitted host', () => {
  const hosts = [hostOf(0), hostOf(1)];
  const packed = (cpus: readonly number[]) =>
    cpus.map((cpu, n) => serviceOf(n, { ...needs(cpu), placement: { policy: 'pack', where: {} } }));
  const { placements: previous } = planned(packed([1, 1]), hosts).plan;
  const now = planned(packed([1, 4]), hosts, { previous });
  expect(now.plan.warnings).toEqual([
    expect.stringMatching(
      /although that host needs 4 CPUs.*: the service is only moved on request, see `trellis plan advise`$/,
    ),
  ]);
  expect(adviceToMove(now, makePlan)?.text).toMatch(/this resolves the overcommitment on h\d$/);
  expect(makePlan(movedForCapacity(now, makePlan) as PlanInputs).warnings).toEqual([]);
  expect(adviceToRelieve(now, makePlan)).toEqual([]);
  const [more] = adviceToRelieve(planned(packed([1, 9]), hosts, { previous }), makePlan);
  expect(more?.text).toMatch(
    /reduce the reservation of s1, or add a host with the role web and at least 9 CPUs$/,
  );
});

test('lists every reason why a host is ineligible', () => {
  const service = serviceOf(0, {
    resources: { cpu: 64, memoryBytes: 2 ** 50 },
    placement: { policy: 'spread', where: { dc: 'x', rack: 'y' } },
  });
  const [lacking] = planned([service], [hostOf(0)]).plan.unplaceable;
  expect(lacking?.perHost[0]?.reason).toMatch(
    /^dc is .*, and rack is .*of memory.*, and needs 64 CPUs/,
  );
});

test('does not suggest draining a host if a service would be left on a single host', () => {
  const twice = serviceOf(0, { count: { perRole: { min: 2, max: 2 } } });
  const now = planned([twice], [hostOf(0), hostOf(1)]);
  expect(emptiestHosts(now).map((host) => adviceToRemoveHost(now, host, makePlan))).toEqual([
    null,
    null,
  ]);
});
