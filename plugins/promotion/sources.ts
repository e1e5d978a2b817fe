/** Opens the place that changes are promoted from: an environment of this cluster, a link or a file. */
import type { Hash } from '../../crdt/ids.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { nodeOf, sessionOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { previousName, previousOf } from './chain.ts';
import { parseChangeFile } from './model/change-file.ts';
import { ledgerOf } from './model/ledger.ts';
import { type Offer, offerSchema } from './model/records.ts';
import { isLink, pullBlobs, pullFeed } from '../links/service.ts';
import { ensureBlob } from '../../daemon/member/blob-replicas.ts';
import { assertCanActIn, forbidden, mayView } from '../../daemon/operations/environments/access.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';

export interface Source {
  readonly name: string;
  /** The published changes, oldest first. */
  readonly offers: readonly Offer[];
  /** The caller's context in the source, if it is an environment of this cluster. */
  readonly context?: OperationContext;
  /** Set for a link that is the previous environment in the chain. */
  readonly isPreviousLink?: boolean;
  /** Brings an image or file to this host. A dry run only has to check that it is available. */
  fetch(blob: string, isDryRun: boolean): Promise<unknown>;
}

export async function openSource(
  context: OperationContext,
  tools: HostTools,
  from: string | undefined,
): Promise<Source> {
  const node = nodeOf(context);
  const name = from ?? previousName(node);
  if (name === null || name === node.env)
    throw new ClusterError('CONFLICT', {
      reason: `there is no earlier environment from which to promote to ${node.env}`,
      todo: 'run `trellis promote` on a host of the environment that should receive the change sets; `trellis env ls` shows the order',
    });
  if (isLink(node, name)) return await linkSource(context, tools, name);
  assertCanActIn(node, name);
  const source = context.at(name);
  // An operator can read whatever they deploy. Only the previous environment offers its changes to this one.
  const isReadable = context.isViewer === true ? mayView(context, name) : source.isViewer !== true;
  if (!isReadable && name !== previousName(node))
    throw forbidden(context, `read the change sets of environment ${name}`);
  return {
    ...localSource(context, name, ledgerOf(nodeOf(source).envView()).active),
    context: source,
  };
}

async function linkSource(
  context: OperationContext,
  tools: HostTools,
  name: string,
): Promise<Source> {
  const { data } = offerSchema.array().safeParse(await pullFeed(context, tools, name));
  if (data === undefined)
    throw new ClusterError('CONFLICT', {
      reason: `the published change sets of ${name} are in a format that this release cannot read`,
      todo: 'upgrade both clusters to the same release',
    });
  return {
    name,
    // The other cluster's environments may have the same names as this one's.
    offers: data.map((offer) => ({ ...offer, origin: name })),
    isPreviousLink: previousName(nodeOf(context)) === name,
    fetch: (blob, isDryRun) => pullBlobs(context, tools, name, blob, isDryRun),
  };
}

export function fileSource(context: OperationContext, text: string, fileName: string): Source {
  const previous = previousOf(nodeOf(context));
  const known = previous === null ? null : ledgerOf(previous.envView()).entries;
  // Anybody can write a file, so the operator who brings it counts as the author of an unknown change.
  const authors = [sessionOf(context, 'promote').operator];
  const unknown = { origin: fileName, authors, publishedMs: context.clock.wallMs() };
  const offers = parseChangeFile(text, fileName).map(
    (change) => known?.get(change.id) ?? { change, ...unknown },
  );
  return localSource(context, fileName, offers);
}

/** Returns a source whose images and files are in this cluster. */
export function localSource(
  context: OperationContext,
  name: string,
  offers: readonly Offer[],
): Source {
  const { signal } = context;
  const fetch: Source['fetch'] = (blob, isDryRun) =>
    isDryRun
      ? context.blobs.fetch(blob as Hash, { signal })
      : ensureBlob(context.blobs, blob as Hash, signal);
  return { name, offers, fetch };
}
