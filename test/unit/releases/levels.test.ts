/** Tests feature levels: which edits and plans are possible while an environment has hosts on two releases. */
import { describe, expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import {
  copySetsLevel,
  firstLevel,
  knownLevel,
  levelOf,
  levelOfPuts,
  levelPut,
  needsOf,
} from '../../../crdt/levels.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { eligibilityOf, obstaclesOf } from '../../../daemon/plan/placement/eligibility.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import type { EnvDetails } from '../../../daemon/answers/env.ts';
import { serviceOf } from '../../property/plan/plan-arbitraries.ts';
import { FakeLeases } from '../operations/fake-leases.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { emptyInputs, planOf, World } from '../replication/replicas.ts';
import { leaseTopic } from '../../../daemon/exclusive/facts.ts';

const id = 'a'.repeat(16) as ObjectId;
const fields = [
  { of: 'service', path: ['mounts'], level: 2 },
  { of: 'service', path: ['ports', '*', 'open'], level: 3 },
  { of: 'secret', path: [], level: 4 },
  { of: 'settings', path: ['gates'], level: 2 },
];
const nothing = { leaf: () => null, leaves: () => new Map() };
const put = (pointer: string, value: LeafPut['value'] = 'x'): LeafPut => ({
  object: id,
  pointer,
  value,
});

describe('the feature level of a field', () => {
  test("sets an object's level to the highest of its fields, or none if every release supports them", () => {
    const service = (...pointers: string[]) =>
      needsOf('service', new Map(pointers.map((pointer) => [pointer, 'x'])), fields);
    expect(service('/name', '/ports/open/container')).toEqual({});
    expect(service('/mounts/data/path')).toEqual({ needs: 2 });
    expect(service('/mounts/data/path', '/ports/http/open')).toEqual({ needs: 3 });
    expect(needsOf('storage', new Map([['/mounts', 'x']]), fields)).toEqual({});
    expect(needsOf('service', new Map([['/mounts', null]]), fields)).toEqual({});
  });

  test("is reported for the edit's highest field, and is not needed to remove a field", () => {
    const named = [put('/kind', 'service'), put('/name', 'site')];
    expect(levelOfPuts([...named, put('/image')], nothing, fields)).toBeNull();
    expect(levelOfPuts([...named, put('/mounts/a'), put('/image')], nothing, fields)).toEqual({
      level: 2,
      field: 'service site: /mounts/a',
    });
    expect(levelOfPuts([...named, put('/mounts/a', null)], nothing, fields)).toBeNull();
    const settings = { object: 'settings', pointer: '/gates/a', value: 1 } as const;
    expect(levelOfPuts([settings], nothing, fields)?.level).toBe(2);
    const known = {
      leaf: (_: unknown, pointer: string) => (pointer === '/kind' ? 'secret' : null),
      leaves: () => new Map(),
    };
    expect(levelOfPuts([put('/value')], known, fields)?.level).toBe(4);
  });

  test('defaults to the first level for an invalid value', () => {
    for (const value of [null, undefined, '9', 0, -3, 1.5, Number.NaN, {}, [2]])
      expect(levelOf(value)).toBe(firstLevel);
    expect(levelOf(7)).toBe(7);
  });
});

describe("a host below its environment's feature level", () => {
  const leaf = (value: number): LeafPut => ({ object: id, pointer: '/restarts', value });

  test('commits neither operator nor automatic changes, and reports the required level', async () => {
    const world = new World(2, {}, [2, 1]);
    const [fresh, old] = [world.peer(0), world.peer(1)];
    expect(await old.edit(old.login(), [leaf(1)])).toMatchObject({ changed: 1 });
    await fresh.edit(fresh.login(), [levelPut(2)]);
    world.rounds(3);
    expect(await old.edit(old.login(), [leaf(2)])).toMatchObject({
      code: 'RELEASE_TOO_OLD',
      details: { env: 'prod', needs: 2, knows: 1 },
    });
    const inputs = emptyInputs(['h1', 'h2']);
    const proposal = { inputs, plan: planOf(inputs) };
    for (const session of [old.login().session, null])
      old.replica.keptPlans.commit(session, 'prod', proposal, (result) =>
        expect(result).toMatchObject({ code: 'RELEASE_TOO_OLD' }),
      );
    expect(old.replica.plans.current('prod')).toBeNull();
    expect(await fresh.edit(fresh.login(), [leaf(3)])).toMatchObject({ changed: 1 });
    fresh.replica.keptPlans.commit(fresh.login().session, 'prod', proposal, () => {});
    expect(fresh.replica.plans.current('prod')?.pointer.needs).toBe(2);
  });

  test('gets only the services that its release supports', () => {
    const { hosts } = emptyInputs(['h1', 'h2']);
    const [old, fresh] = hosts.map((host, index): PlanHost => ({
      ...host,
      roles: ['web'],
      ...(index === 0 ? {} : { level: 2 }),
    })) as [PlanHost, PlanHost];
    const mayCarry = eligibilityOf([]);
    const plain = serviceOf(0, {});
    const more = { ...serviceOf(1, {}), needs: 2 };
    expect([mayCarry(plain, old), mayCarry(more, old), mayCarry(more, fresh)]).toEqual([
      true,
      false,
      true,
    ]);
    expect(obstaclesOf([])(more, old)).toContain('older release');
    const inputs = { ...emptyInputs([]), hosts: [old, fresh], services: [plain, more] };
    const { placements } = plan(inputs, () => new Uint8Array(32));
    expect(placements.filter(({ service }) => service === more.id).map(({ host }) => host)).toEqual(
      [fresh.id],
    );
  });
});

describe('env set level', () => {
  const run = <T>(node: FakeNode, name: string, given: object = {}): Promise<T> =>
    runOperation(envOperations, name, given, {
      node,
      leases: new FakeLeases(node, ['h1', 'h2', 'h3']),
    }) as Promise<T>;
  const raise = (node: FakeNode, value: string) =>
    run<EditAnswer>(node, 'env/set', { key: 'level', value });

  test('is rejected while any host, even an offline one, is older or has not reported its level', async () => {
    const node = new FakeNode(['h1', 'h2', 'h3']);
    node.doc.edit(node.clusterId as never, 'as it was', [{ ...levelPut(1), value: null }]);
    node.changed();
    node.host('h2').level = firstLevel;
    node.host('h3').liveness = 'dead';
    delete node.host('h3').level;
    expect(await run<EnvDetails>(node, 'env/show')).toMatchObject({ level: 1, levelMax: 1 });
    await expect(raise(node, '2')).rejects.toMatchObject({
      code: 'CONFLICT',
      details: { hosts: ['h2', 'h3'] },
    });
    for (const name of ['h2', 'h3']) node.host(name).level = knownLevel;
    expect((await raise(node, '2')).warnings?.join()).toContain('can no longer be downgraded');
    expect(node.envView().needs).toBe(2);
    expect(await run<EnvDetails>(node, 'env/show')).toMatchObject({
      level: 2,
      levelMax: knownLevel,
    });
  });

  test('is rejected while a guard process cannot store the set of current copies', async () => {
    const node = new FakeNode(['h1', 'h2', 'h3']);
    node.doc.edit(node.clusterId as never, 'as it was', [levelPut(copySetsLevel - 1)]);
    node.setFact(leaseTopic, 'h3', { v: 1, leasePort: 1, hasOldGuard: true });
    await expect(raise(node, `${copySetsLevel}`)).rejects.toMatchObject({
      details: { hosts: ['h3'] },
    });
    node.setFact(leaseTopic, 'h3', { v: 1, leasePort: 1 });
    await raise(node, `${copySetsLevel}`);
    expect(node.envView().needs).toBe(copySetsLevel);
  });

  test.each(['1', '0', 'x', '2 3', String(knownLevel + 1)])('rejects %s', async (value) => {
    await expect(raise(new FakeNode(['h1', 'h2', 'h3']), value)).rejects.toMatchObject({
      code: 'INVALID',
    });
  });
});
