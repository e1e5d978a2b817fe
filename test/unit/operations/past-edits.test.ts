import { expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import type { PastEdit } from '../../../daemon/node-api.ts';
import { allPartsOf } from '../../../daemon/operations/history/past-edits.ts';
import { FakeNode, session } from './fake-node.ts';

test('groups the parts of a split edit, even if the session made other edits between them', () => {
  const node = new FakeNode(['h1']);
  const messages = [
    'apply a (part 1 of 2)',
    'apply a (part 1 of 2)',
    'scale site to 2',
    'apply b (part 1 of 2)',
    'apply a (part 2 of 2)',
    'apply a (part 1 of 2)',
    'apply a (part 2 of 2)',
  ];
  const edits = messages.map((message, i): PastEdit => ({
    doc: 'env/prod',
    hash: `${i}` as Hash,
    session: session.id,
    seq: i + 1,
    opCount: 1,
    message,
    atWallMs: 0,
  }));
  node.historyList.push(...edits.toReversed());
  const together = edits.map((edit) => allPartsOf(node, edit).map(({ hash }) => hash));
  expect(together).toEqual([['0'], ['1', '4'], ['2'], ['3'], ['1', '4'], ['5', '6'], ['5', '6']]);
});
