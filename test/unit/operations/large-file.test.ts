/** Tests that large files are split, parsed in a worker or rejected, so that the daemon stays responsive. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { ApplyAnswer, DiffAnswer } from '../../../daemon/answers/desired.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import { splitIntoParts, putsPerPiece } from '../../../daemon/operations/edit-document.ts';

const node = new FakeNode(['h1', 'h2', 'h3']);

const run = (name: string, params: object) => runOperation(applyOperations, name, params, { node });

/** Builds a file with `count` services that is too large to be parsed on the main thread. */
function fileOf(
  count: number,
  { letters = 60, more = '' }: { letters?: number; more?: string } = {},
): { text: string; source: string } {
  const value = 'x'.repeat(letters);
  const env = Object.fromEntries(Array.from({ length: 10 }, (_, n) => [`VAR_${n}`, value]));
  const service = JSON.stringify({ role: 'web', image: 'demo/site:1', env });
  const services = Array.from({ length: count }, (_, n) => `  s${n}: ${service}\n`).join('');
  return { text: `apiVersion: trellis/v1\nservices:\n${services}${more}`, source: 'large.yaml' };
}

/** Returns the names of the operations in the order in which they finished. */
async function orderOf(work: Readonly<Record<string, Promise<unknown>>>): Promise<string[]> {
  const ended: string[] = [];
  await Promise.allSettled(
    Object.entries(work).map(([name, one]) => one.finally(() => ended.push(name))),
  );
  return ended;
}

test('rejects an oversized file with the limit, and handles other requests in the meantime', async () => {
  const before = node.doc.heads();
  const refused = run('desired/apply', fileOf(60, { letters: 2_000 }));
  const order = await orderOf({ refused, answered: run('desired/export', {}) });
  expect(order).toEqual(['answered', 'refused']);
  await expect(refused).rejects.toMatchObject({
    code: 'EDIT_TOO_LARGE',
    details: { max: 1 << 20 },
  });
  expect(node.doc.heads()).toEqual(before);
});

test('writes a large file as several edits of complete services, and shows no diff afterward', async () => {
  const count = 160;
  const large = fileOf(count);
  const { changed } = (await run('desired/apply', { ...large, noPlan: true })) as ApplyAnswer;
  expect(node.envView().services.size).toBe(count);
  const parts = node.historyList.filter(({ message }) => message.includes('(part '));
  expect(parts).toHaveLength(Math.ceil(changed / (putsPerPiece + 20)));
  const diff = (await run('desired/diff', large)) as DiffAnswer;
  expect(diff.changes).toEqual([]);
  const faulty = run(
    'desired/diff',
    fileOf(count, { more: '  last: { role: web, image: x, nosuch: 1 }\n' }),
  );
  await expect(faulty).rejects.toThrow(`line ${count + 3}`);
});

test('splitting an edit preserves the order of writes, and never separates an object from its name', async () => {
  const objects = fc.array(fc.integer({ min: 1, max: 9 }), { maxLength: 40 });
  await fc.assert(
    fc.property(objects, fc.integer({ min: 1, max: 30 }), (sizes, size) => {
      const puts = sizes.flatMap((leaves, n): LeafPut[] => [
        ...Array.from({ length: leaves }, (_, leaf) => ({
          object: `o${n}` as ObjectId,
          pointer: `/${leaf}`,
          value: leaf,
        })),
        { object: 'names', pointer: `/service/${n}`, value: `o${n}` },
      ]);
      const pieces = splitIntoParts(puts, size);
      expect(pieces.flat()).toEqual(puts);
      for (const piece of pieces) {
        expect(piece.length).toBeLessThan(size + 10);
        if (puts.length > 0) expect(piece.at(-1)?.object).toBe('names');
      }
    }),
  );
});
