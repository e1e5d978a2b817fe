import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decode, encode, equalBytes } from '../../../crdt/codec.ts';
import { encodeLists } from '../../../crdt/encoded-lists.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { withPartsOf } from '../../../crdt/shared-parts.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { cluster, sha256 } from './plan-arbitraries.ts';
import { plan } from '../../../daemon/plan/plan.ts';

const value = fc.letrec((tie) => ({
  any: fc.oneof(
    fc.constantFrom(null, true, 0, 1, -1, 0.5, 2 ** 40, '', 'a', 'ü', undefined),
    fc.array(tie('any'), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom('a', 'b', 'cc', 'id'), tie('any'), { maxKeys: 3 }),
  ),
})).any;

test('treats values as equal exactly when their canonical bytes are equal', async () => {
  await fc.assert(
    fc.property(value, value, (a, b) => {
      const isSame = equalBytes(encode({ a }), encode({ a: b }));
      expect(isSameValue({ a }, { a: b })).toBe(isSame);
      expect(isSameValue(a, structuredClone(a))).toBe(true);
    }),
    { numRuns: 500 },
  );
});

describe('plan inputs', () => {
  const read = (inputs: PlanInputs) => decode(encode(inputs)) as PlanInputs;

  test('encode to the same bytes when their lists are assembled from cached parts', async () => {
    await fc.assert(
      fc.property(cluster, (inputs) => {
        for (let time = 0; time < 2; time++)
          expect(equalBytes(encodeLists(inputs), encode(inputs))).toBe(true);
      }),
    );
  });

  test('reuse the unchanged parts of the previous inputs without changing their content', async () => {
    await fc.assert(
      fc.property(cluster, cluster, (before, after) => {
        const previous = plan(before, sha256).placements;
        const inputs = read({ ...after, previous });
        const shared = withPartsOf(inputs, { ...before, previous });
        expect(shared).toEqual(inputs);
        expect(shared.previous).toBe(previous);
        expect(withPartsOf(read(before), before).services).toBe(before.services);
      }),
    );
  });
});
