/** Tests conflicts from scaling one service on both sides of a partition, where min and max are treated as one value. */
import { beforeEach, expect, test } from 'vitest';
import type { ConflictRow } from '../../../daemon/answers/history.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { conflictsOperations } from '../../../daemon/operations/history/conflicts.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { FakeNode, runOperation } from './fake-node.ts';

let node: FakeNode;

const run = <T>(name: string, given: object = {}): Promise<T> =>
  runOperation([...conflictsOperations, ...applyOperations, ...serviceOperations], name, given, {
    node,
  }) as Promise<T>;

beforeEach(async () => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const host of node.hostList) host.roles = ['web'];
  const text =
    'apiVersion: trellis/v1\nroles: { web: {} }\nservices: { site: { role: web, image: x } }\n';
  await run('desired/apply', { text });
});

/** Adds a conflict on `min` or `max`. `sides` maps each edit's hash to the value it wrote, with the active value first. */
function addConflict(end: 'min' | 'max', sides: Readonly<Record<string, number>>): void {
  node.conflictList.push({
    id: (end === 'min' ? 'a' : 'b').repeat(12),
    doc: 'env/prod',
    object: node.envView().services.get('site')?.id ?? 'names',
    subject: 'service site',
    pointer: `/count/perRole/${end}`,
    values: Object.entries(sides).map(([hash, value]) => {
      return { value, operator: 'ada', session: hash as never, hash: hash as never, atWallMs: 0 };
    }),
  });
}

const count = () => node.envView().services.get('site')?.count.perRole;
const shown = async () =>
  (await run<ConflictRow[]>('conflicts/ls')).map(({ id, pointer, values }) => [
    id,
    pointer,
    ...values.map(({ value }) => value),
  ]);

test.each(['aaaa', 'bbbb'])(
  'resolves the min and max conflicts with one pick, given either ID: %s',
  async (id) => {
    await run('service/scale', { service: 'site', count: 3 });
    // A different edit may win in each of the two fields.
    addConflict('max', { left: 1, right: 3 });
    addConflict('min', { right: 3, left: 1 });
    expect(await shown()).toEqual([['a'.repeat(12), '/count/perRole', 3, 1]]);
    await run('conflicts/pick', { id, choice: 2 });
    expect(count()).toEqual({ min: 1, max: 1 });
    expect(node.picked.toSorted()).toEqual(['a'.repeat(12), 'b'.repeat(12)]);
  },
);

test('shows ranges in the same format as the command line accepts', async () => {
  addConflict('min', { left: 1, right: 2 });
  addConflict('max', { left: 4, right: 2 });
  expect(await shown()).toEqual([['a'.repeat(12), '/count/perRole', '1-4', 2]]);
  await run('conflicts/pick', { id: 'aaaa', choice: '1-4' });
  expect(count()).toEqual({ min: 1, max: 4 });
});

test('adjusts the other bound of a range if the picked value would cross it', async () => {
  await run('service/scale', { service: 'site', count: '3-4' });
  addConflict('max', { left: 4, right: 1 });
  await run('conflicts/pick', { id: 'bbbb', choice: 2 });
  expect(count()).toEqual({ min: 1, max: 1 });
});
