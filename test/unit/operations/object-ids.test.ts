import { expect, test } from 'vitest';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import { FakeNode, session } from './fake-node.ts';

const caller = { via: 'socket', session } as const;

test('generates the same ID for a login until an object with that ID exists', () => {
  const node = new FakeNode(['h1']);
  const newId = () => objectIds({ caller }, node)('service', 'site');
  const first = newId();
  expect(newId()).toBe(first);
  const write = (value: LeafPut['value']) =>
    node.doc.edit(session.id, 'x', [{ object: first, pointer: '/name', value }]);
  write('site');
  const second = newId();
  expect(second).not.toBe(first);
  // The ID is not reused even after a revert, because hosts may still have containers and volumes with that ID.
  write(null);
  expect(newId()).toBe(second);
});

test('generates a different ID for another login, kind or name', () => {
  const node = new FakeNode(['h1']);
  const other = { ...caller, session: { ...session, id: '6f'.repeat(16) as typeof session.id } };
  const ids = [
    objectIds({ caller }, node)('service', 'site'),
    objectIds({ caller }, node)('service', 'mail'),
    objectIds({ caller }, node)('storage', 'site'),
    objectIds({ caller: other }, node)('service', 'site'),
  ];
  expect(new Set(ids).size).toBe(ids.length);
});
