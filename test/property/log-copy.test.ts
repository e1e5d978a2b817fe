/** Tests merging two copies of a log: records that one copy lost are recovered from the other. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { mergeLogs } from '../../daemon/replication/log-copy.ts';

const records = fc.uniqueArray(fc.uint8Array({ minLength: 1, maxLength: 6 }), {
  maxLength: 30,
  selector: (bytes) => bytes.join(),
});
const text = (list: readonly Uint8Array[]) => list.map((bytes) => bytes.join());

test('recovers every record that is in either copy, in the order it was written', async () => {
  await fc.assert(
    fc.property(
      records,
      fc.array(fc.nat(3), { minLength: 30, maxLength: 30 }),
      (all, plannedAction) => {
        const own = all.filter((_, index) => plannedAction[index] !== 0);
        const copy = all.filter((_, index) => plannedAction[index] !== 1);
        const merged = mergeLogs(own, copy);
        expect(text(merged.all).toSorted()).toEqual(text(all).toSorted());
        expect(text(merged.missing)).toEqual(
          text(all.filter((_, index) => plannedAction[index] === 0)),
        );
        expect(text(merged.missingInCopy)).toEqual(
          text(all.filter((_, index) => plannedAction[index] === 1)),
        );
        // The merged log preserves the order of both the log and its copy.
        const kept = new Set(text(own));
        expect(text(merged.all).filter((key) => kept.has(key))).toEqual(text(own));
        const copied = new Set(text(copy));
        expect(text(merged.all).filter((key) => copied.has(key))).toEqual(text(copy));
      },
    ),
  );
});

test('tolerates records that were written twice', () => {
  const [a, b, c] = [1, 2, 3].map((byte) => Uint8Array.of(byte)) as [
    Uint8Array,
    Uint8Array,
    Uint8Array,
  ];
  expect(text(mergeLogs([a, b, a], [a, c, b, b]).all)).toEqual(['1', '3', '2', '1']);
  expect(mergeLogs([a, b], [a, b])).toMatchObject({ missing: [], missingInCopy: [] });
  expect(text(mergeLogs([], [a, b]).all)).toEqual(['1', '2']);
});
