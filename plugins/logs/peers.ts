/** The requests between the hosts of an environment that need no operator: copying logs, and reading records. */
import { z } from 'zod';
import type { HostView } from '../../crdt/model.ts';
import { reasonOf } from '../../daemon/base/errors.ts';
import { copySchema, takesCopies } from './copies.ts';
import { readSchema } from './search/protocol.ts';
import { scanMsMax, type Scanner } from './search/scan.ts';
import type { LogStore } from './store/store.ts';
import type { Timers } from '../timers.ts';
import { sendRequest, serveRequests, type Streams } from '../../daemon/net/requests.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

const replySchema = z.object({ data: z.unknown().optional(), error: z.string().optional() });

export function servePeers(
  streams: Streams,
  node: Pick<NodeApi, 'hosts' | 'self' | 'envView'>,
  store: LogStore,
  scanner: Pick<Scanner, 'answer'>,
  timers: Timers,
): void {
  serveRequests(streams, 'logs', z.union([copySchema, readSchema]), async (from, request) => {
    const peer = node.hosts().find((host) => host.node === from);
    const self = node.hosts().find(({ id }) => id === node.self.host);
    if (peer === undefined || self === undefined) return { error: 'it is in another environment' };
    try {
      if (request.kind !== 'copy')
        return { data: await scanner.answer(request, 'host', timers.timeout(2 * scanMsMax)) };
      if (store.dir === '' || !takesCopies(self, node.envView().logsRole))
        return { error: 'it does not accept copies' };
      await store.receive(peer.id, request);
      return {};
    } catch (error) {
      return { error: reasonOf(error) };
    }
  });
}

export async function askPeer(
  streams: Streams,
  { node }: Pick<HostView, 'node'>,
  request: object,
  signal: AbortSignal,
): Promise<unknown> {
  const reply = await sendRequest(streams, { node, purpose: 'logs', signal }, request, replySchema);
  if (reply.error !== undefined) throw new Error(reply.error.slice(0, 200));
  return reply.data;
}
