/** What an environment offers to a linked cluster. */
import type { NodeApi } from '../../daemon/sdk/cluster.ts';
import { changeToJson } from './model/change.ts';
import { blobsIn } from './model/fields.ts';
import { ledgerOf } from './model/ledger.ts';

export function publishedFeed(node: NodeApi): readonly object[] {
  return ledgerOf(node.envView()).active.map(({ change, origin, authors, publishedMs }) => ({
    change: changeToJson(change),
    origin,
    authors,
    publishedMs,
  }));
}

export function publishedBlobs(node: NodeApi): ReadonlySet<string> {
  const { active } = ledgerOf(node.envView());
  return new Set(active.flatMap(({ change }) => [...blobsIn(change.fields).keys()]));
}
