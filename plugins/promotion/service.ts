/** What an environment offers to a linked cluster. */
import type { NodeApi } from '../../daemon/sdk/cluster.ts';
import { changeToJson } from './model/change.ts';
import { blobsIn } from './model/fields.ts';
import { ledgerOf } from './model/ledger.ts';

/** Returns the published changes as JSON, in the form of `offerSchema`. */
export function publishedFeed(node: NodeApi): readonly object[] {
  return ledgerOf(node.envView()).active.map(({ change, origin, authors, publishedMs }) => ({
    change: changeToJson(change),
    origin,
    authors,
    publishedMs,
  }));
}

/** Returns the image manifests and files of the published changes. */
export function publishedBlobs(node: NodeApi): ReadonlySet<string> {
  const { active } = ledgerOf(node.envView());
  return new Set(active.flatMap(({ change }) => [...blobsIn(change.fields).keys()]));
}

export { localVariables } from './model/fields.ts';
