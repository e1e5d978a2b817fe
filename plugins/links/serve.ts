/** Serves published changes, with their images and files, to the clusters that `link allow` has named. */
import { createReadStream } from 'node:fs';
import { z } from 'zod';
import type { Hash } from '../../crdt/ids.ts';
import { ClusterError, invalid } from '../../daemon/base/errors.ts';
import { referencedBlobs } from '../docker/images/manifest.ts';
import { memberOf } from '../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../daemon/operations/operation.ts';
import type { LinkTools } from './client.ts';
import commands from './commands.ts';
import { openRequest, requestCharsMax, type LinkRequest, type Query } from './request.ts';
import { incomingLinks, outgoingLinks } from './settings.ts';
import { addressGroup } from '../../daemon/base/address-group.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { handle } from '../../daemon/operations/handle.ts';
import { TokenBuckets } from '../../daemon/trust/limits.ts';
import { base64 } from '../../daemon/trust/text-forms.ts';

const clockSkewMsMax = 10 * 60_000;
const chunkBytes = 256 << 10;

export interface Published {
  feed(node: NodeApi): unknown;
  /** Returns the hashes of the published files and image manifests. */
  blobs(node: NodeApi): ReadonlySet<string>;
}

export function serveOperations(tools: LinkTools, published: Published): readonly Operation[] {
  const failures = new TokenBuckets({ burst: 20, perSecond: 1 });
  // Anyone can create a cluster and sign requests, so they must not be able to fill the audit log.
  const namedRefusals = new TokenBuckets({ burst: 20, perSecond: 1 / 600 });

  async function authorize(context: OperationContext, text: string): Promise<LinkRequest> {
    const nowMs = context.clock.monotonicMs();
    const address = addressGroup(context.caller.address ?? '');
    const seconds = Math.ceil(failures.waitMs(address, nowMs) / 1_000);
    if (seconds > 0) throw new ClusterError('RATE_LIMITED', { address, seconds });
    const request = openRequest(text);
    const refusal =
      request &&
      (checkRequest(context, request) ?? (await checkPublished(context, request, published)));
    if (request !== null && refusal === null) return request;
    failures.take(address, nowMs);
    const isNamed = request !== null && namedRefusals.waitMs('', nowMs) === 0;
    if (isNamed) namedRefusals.take('', nowMs);
    audit(context, tools, isNamed ? request : null, 'LINK_REFUSED');
    throw refusal ?? invalid('the request has no valid signature');
  }

  return [
    handle(commands['link identify'], () => ({ authority: base64(tools.authority()) })),
    handle(commands['link read'], {
      params: { request: z.string().max(requestCharsMax) },
      run: async (context, given) => {
        const request = await authorize(context, given.request);
        if (request.query.kind !== 'access') audit(context, tools, request, 'ok');
        for await (const chunk of contentOf(context, request.query, published)) {
          context.signal.throwIfAborted();
          await context.io?.send(base64(chunk));
        }
        return { env: memberOf(context).env };
      },
    }),
  ];
}

function checkRequest(
  context: OperationContext,
  { from, to, at }: LinkRequest,
): ClusterError | null {
  const node = memberOf(context);
  const refused = (reason: string, todo: string): ClusterError =>
    new ClusterError('LINK_REFUSED', { from, to: node.clusterId, reason, todo });
  if (to !== node.clusterId)
    return refused(`it is addressed to cluster ${to}`, 'check `trellis link ls`');
  if (outgoingLinks(node).some(({ cluster }) => cluster === from))
    return refused('the link between them leads the other way', 'run the command in that cluster');
  if (!incomingLinks(node).some(({ cluster, env }) => cluster === from && env === node.env))
    return refused(
      'the link is not allowed',
      `run \`trellis link allow NAME ${from} --env ${node.env}\` in that cluster`,
    );
  if (Math.abs(context.clock.wallMs() - at) > clockSkewMsMax)
    return refused('their clocks differ by more than 10 min', 'synchronize the clocks with NTP');
  return null;
}

async function checkPublished(
  context: OperationContext,
  { from, to, query }: LinkRequest,
  published: Published,
): Promise<ClusterError | null> {
  if (query.kind !== 'blob') return null;
  const { blobs, signal } = context;
  if (published.blobs(memberOf(context)).has(query.root)) {
    await blobs.fetch(query.root as Hash, { signal });
    if (referencedBlobs(blobs, [query.root as Hash]).has(query.hash as Hash)) return null;
  }
  const reason = `${query.hash.slice(0, 12)} is not an image or file of a published change`;
  const todo = 'run `trellis change publish` in that cluster';
  return new ClusterError('LINK_REFUSED', { from, to, reason, todo });
}

async function* contentOf(
  context: OperationContext,
  query: Query,
  published: Published,
): AsyncGenerator<Uint8Array> {
  if (query.kind === 'changes') {
    const feed = Buffer.from(JSON.stringify(published.feed(memberOf(context))));
    for (let at = 0; at < feed.length; at += chunkBytes) yield feed.subarray(at, at + chunkBytes);
  } else if (query.kind === 'blob') {
    const path = await context.blobs.fetch(query.hash as Hash, { signal: context.signal });
    yield* createReadStream(path, { start: query.offset, highWaterMark: chunkBytes });
  }
}

/** Records a request. Without `request`, it is only counted as unauthenticated. */
function audit(
  context: OperationContext,
  tools: LinkTools,
  request: LinkRequest | null,
  outcome: string,
): void {
  const node = memberOf(context);
  const links = [...incomingLinks(node), ...outgoingLinks(node)];
  const link = links.find(({ cluster }) => cluster === request?.from);
  tools.audit({
    group: 'link',
    command: 'read',
    via: context.caller.via,
    address: context.caller.address ?? '',
    operator: request && `${request.operator}@${link?.name ?? request.from}`,
    session: request?.session ?? null,
    params: request === null ? {} : { cluster: request.from, ...request.query },
    outcome,
  });
}
