/** Builds the records that a promotion writes in its target. */
import type { LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import { equalLeaves } from '../../../crdt/document/pointer.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { imagePathOf, renamed, snapshotOf, type Fields, ownValues } from '../model/fields.ts';
import { ledgerOf } from '../model/ledger.ts';
import type { Merged } from '../model/merge.ts';
import { isCovered, ownerOf } from '../model/paths.ts';
import { entryPut, type Offer } from '../model/records.ts';

/** Records each change with the values that it replaces here, so that `change revert` restores exactly those. */
export function entryPuts(
  view: EnvView,
  offers: readonly Offer[],
  {
    steps,
    sites,
    merged,
  }: { steps: readonly Fields[]; sites: ReadonlyMap<string, string>; merged: Merged },
): readonly LeafPut[] {
  const values = new Map(snapshotOf(view));
  const local = [...ownValues(view)];
  const skipped = new Set(merged.kept);
  return offers.map((offer, index) => {
    const step = steps[index]!;
    const before = new Map<string, LeafValue>();
    const kept: string[] = [];
    for (const [path, [from]] of merged.writes)
      if (step.get(ownerOf(path))?.[1] === null && !step.has(path)) before.set(path, from);
    for (const [path, [from, to]] of renamed(offer.change.fields, sites)) {
      const own = values.get(path) ?? null;
      const image = imagePathOf(path, own);
      if (!step.has(path) || isCovered(path, skipped)) {
        kept.push(path);
        continue;
      }
      if (!equalLeaves(own, from)) before.set(path, own);
      if (image !== null && !step.has(image) && values.has(image))
        before.set(image, values.get(image)!);
      values.set(path, to);
    }
    const { change, origin, authors, publishedMs } = offer;
    const seq = ledgerOf(view).nextSeq + index;
    return entryPut({
      change,
      origin,
      authors,
      publishedMs,
      seq,
      action: 'promoted',
      before: Object.fromEntries(before),
      kept,
      own: Object.fromEntries(
        local.filter(([path]) => step.has(path) || step.get(ownerOf(path))?.[1] === null),
      ),
      batch: ledgerOf(view).nextSeq,
    });
  });
}
