/** Tests plans that contain fields unknown to this host or that another host signed. */
import { describe, expect, test } from 'vitest';
import type { DecidedInputs } from '../../../crdt/decided.ts';
import { isSameDecision } from '../../../crdt/decided.ts';
import type { EnvView, Liveness } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { buildEnvView } from '../../../crdt/view.ts';
import { matchesKnownHosts } from '../../../daemon/plan/host-validation.ts';
import { decidedInputs } from '../../../daemon/plan/inputs.ts';
import { MemoryDocument } from '../../property/plan/arbitraries.ts';
import {
  hostOf,
  roleOf,
  serviceOf,
  sha256,
  storageOf,
} from '../../property/plan/plan-arbitraries.ts';

const byName = <T extends { readonly name: string }>(objects: readonly T[]) =>
  new Map(objects.map((one) => [one.name, one]));

function viewOf(services: readonly Service[], more: Partial<EnvView> = {}): EnvView {
  const empty = buildEnvView('prod', new MemoryDocument());
  return { ...empty, services: byName(services), ...more };
}

const committedOf = (services: readonly object[], more: object = {}): DecidedInputs => ({
  services: services as readonly Service[],
  roles: [],
  numbers: [],
  ...more,
});

const poison = (...objects: readonly { readonly id: Service['id'] }[]) =>
  objects.map(({ id }) => ({ kind: 'poison' as const, object: id, detail: '' }));

describe('a plan made by a host on an older release', () => {
  test("keeps the committed plan's unknown fields and lists", () => {
    const site = serviceOf(0, { health: { kind: 'tcp', port: 'http' }, restarts: 1 });
    const data = storageOf(0, {});
    const committed = committedOf([{ ...site, jobs: ['nightly'] }, serviceOf(1, {})], {
      storage: [{ ...data, quota: 5 }],
      certificates: [{ name: 'shop' }],
    });
    const { health: _, ...plain } = site;
    const after = { ...plain, restarts: 2 };
    const view = viewOf([after], { storage: byName([data]) });
    expect(decidedInputs(view, committed, sha256)).toMatchObject({
      // Known fields that were removed stay removed.
      services: [{ ...after, jobs: ['nightly'] }],
      storage: [{ ...data, quota: 5 }],
      certificates: [{ name: 'shop' }],
    });
    expect(decidedInputs(view, committed, sha256).services[0]).not.toHaveProperty('health');
  });

  test('keeps an unreadable service unchanged, with its service numbers unless they were reassigned', () => {
    const [readable, broken] = [serviceOf(0, {}), serviceOf(1, {})];
    const committed = committedOf([readable, broken], {
      roles: [roleOf('web', { isDedicated: true })],
      numbers: [
        ['s0/http', 20_000],
        ['s1/http', 20_001],
        ['s1/admin', 20_002],
        ['gone/http', 20_003],
      ],
    });
    const numbers = new Map([['s0/http', 20_002]]);
    const problems = poison(broken, roleOf('web'));
    const after = decidedInputs(viewOf([readable], { numbers, problems }), committed, sha256);
    expect(after.services.map(({ name }) => name)).toEqual(['s0', 's1']);
    expect(after.roles).toEqual(committed.roles);
    expect(after.numbers).toEqual([
      ['s0/http', 20_002],
      ['s1/http', 20_001],
    ]);
    const other = serviceOf(5, { name: 's1' });
    const taken = decidedInputs(viewOf([readable, other], { problems }), committed, sha256);
    expect(taken.services.map(({ id }) => id)).not.toContain(broken.id);
    expect(decidedInputs(viewOf([readable]), committed, sha256).services).toHaveLength(1);
  });
});

test('compares decisions regardless of order and detects a missing part', () => {
  const [a, b] = [serviceOf(0, {}), serviceOf(1, {})];
  expect(isSameDecision(committedOf([a, b]), committedOf([b, a], { images: [] }))).toBe(true);
  expect(isSameDecision(committedOf([a, b]), committedOf([a]))).toBe(false);
  expect(isSameDecision(committedOf([a]), committedOf([a], { sites: [1] }))).toBe(false);
  expect(isSameDecision(committedOf([a]), committedOf([{ ...a, image: 'x' }]))).toBe(false);
});

describe('the host list of a plan signed by a host', () => {
  const known = (host: PlanHost, liveness: Liveness = 'alive') => ({ ...host, liveness });
  const [one, two] = [hostOf(0), hostOf(1)];

  test.each<[string, readonly PlanHost[], boolean]>([
    ['all of them, whatever room they have', [one, { ...two, cpu: 0, isAlive: false }], true],
    ['none', [], false],
    ['one too few', [one], false],
    ['a stranger', [one, two, hostOf(2)], false],
    ['one twice', [one, two, two], false],
    ['a role taken', [one, { ...two, roles: [] }], false],
    ['metadata changed', [one, { ...two, meta: { rack: 'b' } }], false],
    ['a drain', [one, { ...two, isDrained: true }], false],
    ['an earlier release', [one, { ...two, level: 1 }], false],
  ])('is checked against the local view: %s', (_, reported, isRight) => {
    expect(matchesKnownHosts(reported, [known(one), known(two)])).toBe(isRight);
  });

  test('may omit a host that has left or list it unchanged', () => {
    const here = [known(one), known({ ...two, isDrained: true }, 'left')];
    expect(matchesKnownHosts([one], here)).toBe(true);
    expect(matchesKnownHosts([one, two], here)).toBe(true);
    expect(matchesKnownHosts([one, { ...two, roles: ['lb'] }], here)).toBe(false);
  });
});
