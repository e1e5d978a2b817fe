/** `trellis change revert`: merges the opposite of a change. */
import { equalLeaves } from '../../../crdt/document/pointer.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { ClusterError } from '../../../daemon/errors.ts';
import { nodeOf } from '../../../daemon/operations/member-access.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import type { PromoteAnswer } from '../answers.ts';
import { imagePathOf, renamed, where, type Fields, type Transition } from '../model/fields.ts';
import { baselineOf, ledgerOf } from '../model/ledger.ts';
import { ownerOf } from '../model/paths.ts';
import { entryPut, type Entry } from '../model/records.ts';
import { localSource } from '../sources.ts';
import { deploy, type MergeParams } from './deploy.ts';
import { findOffer } from './select.ts';

export async function revert(
  context: OperationContext,
  given: MergeParams & { readonly name: string },
): Promise<PromoteAnswer> {
  const node = nodeOf(context, given);
  const view = node.envView();
  const { active, nextSeq } = ledgerOf(view);
  const { change } = findOffer(active, given.name) ?? {};
  if (change === undefined)
    throw new ClusterError('NOT_FOUND', {
      kind: 'deployed change',
      name: given.name,
      list: 'trellis change ls',
    });
  const offers = active
    .filter((one) => [change.id, ...change.includes].includes(one.change.id))
    .toReversed();
  // Where a change was published it stays published, and its opposite waits to be promoted like any other edit.
  const puts = offers
    .filter(({ action }) => action === 'promoted')
    .map((entry) =>
      entryPut({
        change: entry.change,
        origin: entry.origin,
        authors: entry.authors,
        publishedMs: entry.publishedMs,
        seq: nextSeq,
        action: 'reverted',
      }),
    );
  return await deploy(context, given, {
    source: localSource(context, node.env, offers),
    offers,
    steps: offers.map((entry) => opposite(view, entry)),
    dependencyOf: () => undefined,
    review: () => ({ puts, start: () => Promise.resolve(`revert ${change.name}`) }),
  });
}

function opposite(view: EnvView, { change, action, before, kept }: Entry): Fields {
  const fields = new Map<string, Transition>();
  for (const [path, [from, to]] of renamed(change.fields, ledgerOf(view).sites)) {
    // A published change lacks the fields that stay, and the first one lists all existing objects as new.
    if (action === 'published' && path === ownerOf(path) && [from, to].includes(true))
      throw new ClusterError('CONFLICT', {
        reason: `${change.name} was made in ${view.env}, and creates or removes ${path}`,
        todo: 'undo its edits with `trellis history undo`',
      });
    fields.set(path, [to, from]);
    const image = action === 'published' ? imagePathOf(path, from) : null;
    if (image !== null && !fields.has(image))
      fields.set(image, [null, baselineOf(view).get(image) ?? null]);
  }
  for (const [path, value] of Object.entries(before))
    fields.set(path, [fields.get(path)?.[0] ?? null, value]);
  for (const path of kept) fields.delete(path);
  return where(fields, (_, [from, to]) => !equalLeaves(from, to));
}
