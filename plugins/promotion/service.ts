/** What an environment offers to a linked cluster. */
import { changeToJson } from './model/change.ts';
import { blobsIn } from './model/fields.ts';
import { ledgerOf } from './model/ledger.ts';
import { offerOf } from './model/records.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export function publishedFeed(node: NodeApi): readonly object[] {
  const { active } = ledgerOf(node.envView());
  return active.map((entry) => ({ ...offerOf(entry), change: changeToJson(entry.change) }));
}

export function publishedBlobs(node: NodeApi): ReadonlySet<string> {
  const { active } = ledgerOf(node.envView());
  return new Set(active.flatMap(({ change }) => [...blobsIn(change.fields).keys()]));
}
