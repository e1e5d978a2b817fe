/** Turns unpublished fields into a change, and records it in their environment. */
import { invalid, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf, sessionOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { includesMax, makeChange } from '../model/change.ts';
import { renamed, snapshotOf, type Fields } from '../model/fields.ts';
import { hasChange, ledgerOf, openEditsOf } from '../model/ledger.ts';
import { entryPut, type Offer } from '../model/records.ts';
import { authorsOf } from './past-writes.ts';
import { rolloutFields } from './states.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { editDocument } from '../../../daemon/operations/edit-document.ts';

export function refuseTakenName(node: NodeApi, name: string, todo = 'choose a new name'): void {
  if (namesIn(node).has(name))
    refuse(`${name} is already published, and a published change set cannot be modified`, todo);
}

function namesIn(node: NodeApi): ReadonlySet<string> {
  return new Set([...ledgerOf(node.envView()).entries.values()].map(({ change }) => change.name));
}

/** Returns the label that has exactly these fields, or else the next free name such as staging-3. */
function nameFor(node: NodeApi, fields: Fields): string {
  const open = openEditsOf(node.envView());
  for (const [name, edits] of open) {
    const paths = new Set(edits.flatMap((edit) => (edit.isDraft ? [] : [...edit.fields.keys()])));
    if (paths.size === fields.size && paths.isSubsetOf(fields)) return name;
  }
  const taken = namesIn(node);
  for (let number = 1; ; number++) {
    const name = `${node.env}-${number}`;
    if (!taken.has(name) && !open.has(name)) return name;
  }
}

export interface OfferOptions {
  readonly name?: string;
  readonly includes?: readonly string[];
  readonly authors?: readonly string[];
}

/** Builds a change without recording it. */
export function newOffer(
  context: OperationContext,
  fields: Fields,
  options: OfferOptions = {},
): Offer {
  const node = nodeOf(context);
  const { name = nameFor(node, fields), includes = [] } = options;
  refuseTakenName(node, name);
  if (includes.length > includesMax)
    throw invalid(`a release can include at most ${includesMax} change sets`);
  const labeled = [...openEditsOf(node.envView()).values()]
    .flat()
    .filter(
      (edit) =>
        !edit.isDraft &&
        [...edit.fields].some(([path, [, to]]) => isSameValue(fields.get(path)?.[1], to)),
    );
  const { authors = [...labeled.map(({ author }) => author), ...authorsOf(node, fields)] } =
    options;
  const sites = [...ledgerOf(node.envView()).sites].map(([shared, own]) => [own, shared] as const);
  return {
    change: makeChange(name, renamed(fields, new Map(sites)), includes),
    origin: node.env,
    authors:
      authors.length > 0 || fields.size === 0
        ? [...new Set(authors)].toSorted()
        : [sessionOf(context, 'publishing').operator],
    publishedMs: context.clock.wallMs(),
  };
}

export async function publish(context: OperationContext, offer: Offer): Promise<void> {
  const node = nodeOf(context);
  const ledger = ledgerOf(node.envView());
  if (hasChange(ledger, offer.change.id)) return;
  refuseTakenName(node, offer.change.name);
  const [rolling, current] = [rolloutFields(node), snapshotOf(node.envView())];
  const unproven = [...offer.change.fields].flatMap(([path, [, to]]) =>
    rolling.has(path) && isSameValue(current.get(path) ?? null, to) ? path : [],
  );
  const failed = unproven.filter((path) => rolling.get(path) === 'failed');
  if (unproven.length > 0)
    context.progress(
      `${warningMark}the rollout of ${firstOf(unproven)} has ${failed.length > 0 ? 'failed' : 'not finished'} in ${node.env}`,
    );
  const put = entryPut({ ...offer, seq: ledger.nextSeq, action: 'published', failed });
  await editDocument(context, { message: `publish ${offer.change.name}`, puts: [put] });
}

/** Returns the operators who may promote changes with these authors into an environment. */
export function promotersOf(target: NodeApi, authors: readonly string[]): readonly string[] {
  const { approvesChanges } = target.envView();
  return target
    .approvals()
    .operators.filter((name) => approvesChanges !== true || !authors.includes(name));
}
