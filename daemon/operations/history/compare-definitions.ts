/** Computes the differences that versions and promotions show, without blocking the daemon. */
import type { Definitions, ObjectDiff } from '../../../crdt/compose/export/definition.ts';
import { createYielder } from '../yielding.ts';

/** Comparing an object takes about as long as reading this many fields. */
const fieldsPerObject = 200;

export async function compareDefinitions(
  before: Definitions,
  after: Definitions,
  isHidden = false,
): Promise<readonly ObjectDiff[]> {
  const { objectDiffs } = await import('../../../crdt/compose/export/diff.ts');
  const turn = createYielder();
  const all: ObjectDiff[] = [];
  for (const one of objectDiffs(before, after, isHidden)) {
    all.push(one);
    await turn(fieldsPerObject);
  }
  return all;
}
