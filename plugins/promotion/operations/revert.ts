/** `trellis change revert`: merges the opposite of a change. */
import { equalLeaves } from '../../../crdt/document/leaves.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { PromoteAnswer } from '../answers.ts';
import { imagePathOf, where, type Fields, type Transition } from '../model/fields.ts';
import { baselineOf, ledgerOf } from '../model/ledger.ts';
import { ownerOf, isCovered } from '../model/paths.ts';
import { entryPut, type Entry, offerOf } from '../model/records.ts';
import { localSource } from '../sources.ts';
import { deploy, type MergeParams } from './deploy.ts';
import { findOffer } from './select.ts';
import { listed } from '../../../crdt/listed.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import { localFields, localImagePaths } from '../model/images.ts';

export async function revert(
  context: OperationContext,
  given: MergeParams & { readonly names: readonly string[] },
): Promise<PromoteAnswer> {
  const node = nodeOf(context, given);
  const view = node.envView();
  const { active, nextSeq } = ledgerOf(view);
  const ids = given.names.flatMap((name) => {
    const { change } = findOffer(active, name) ?? {};
    if (change !== undefined) return [change.id, ...change.includes];
    throw notFound('deployed change set', name, 'trellis change ls');
  });
  const offers = active.filter(({ change }) => ids.includes(change.id)).toReversed();
  refuseIntermediate(view, offers, new Set([...given.take, ...given.keep, ...given.stay]));
  // Where a change was published it stays published, and its opposite waits to be promoted like any other edit.
  const puts = offers
    .filter(({ action }) => action === 'promoted')
    .map((entry) => entryPut({ ...offerOf(entry), seq: nextSeq, action: 'reverted' }));
  return await deploy(context, given, {
    source: localSource(context, node.env, offers),
    offers,
    steps: offers.map((entry) => opposite(view, entry)),
    restored: new Map(offers.flatMap(({ own }) => Object.entries(own))),
    review: () => ({
      puts,
      start: () => Promise.resolve(`revert ${listed(offers.map(({ change }) => change.name))}`),
    }),
  });
}

function opposite(view: EnvView, { change, action, before, kept }: Entry): Fields {
  const fields = new Map<string, Transition>();
  const pathsOf = localImagePaths(view, change.fields);
  for (const [path, [from, to]] of localFields(view, change.fields, ledgerOf(view).sites)) {
    // A published change lacks the fields that stay, and the first one lists all existing objects as new.
    if (action === 'published' && path === ownerOf(path) && [from, to].includes(true))
      throw new ClusterError('CONFLICT', {
        reason: `${change.name} was made in ${view.env}, and creates or removes ${path}`,
        todo: 'undo its edits with `trellis history undo`',
      });
    fields.set(path, [to, from]);
    const image = action === 'published' ? imagePathOf(path, from, baselineOf(view)) : null;
    if (image !== null && !fields.has(image))
      fields.set(image, [null, baselineOf(view).get(image) ?? null]);
  }
  for (const [stored, value] of Object.entries(before))
    for (const path of pathsOf(stored)) fields.set(path, [fields.get(path)?.[0] ?? null, value]);
  for (const path of kept.flatMap(pathsOf)) fields.delete(path);
  return where(fields, (_, [from, to]) => !equalLeaves(from, to));
}

/** When one promotion brings two changes of a field, the value between them never runs here, and may be a broken one. */
function refuseIntermediate(
  view: EnvView,
  reverted: readonly Entry[],
  decided: ReadonlySet<string>,
): void {
  const { active, sites } = ledgerOf(view);
  for (const entry of reverted)
    for (const other of active) {
      const isSameBatch = other.batch !== undefined && other.batch === entry.batch;
      if (!isSameBatch || other.seq > entry.seq || reverted.includes(other)) continue;
      const earlier = localFields(view, other.change.fields, sites);
      const [path] = where(
        opposite(view, entry),
        (one, [from]) => from !== null && earlier.has(one) && !isCovered(one, decided),
      ).keys();
      if (path !== undefined)
        throw new ClusterError('CONFLICT', {
          reason: `${path} would return to its value from ${other.change.name}, which was promoted together with ${entry.change.name} and never ran in ${view.env}`,
          todo: `add ${other.change.name} to the \`trellis change revert\` command to revert both, or --take ${path} to deploy that value`,
        });
    }
}
