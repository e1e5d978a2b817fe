/**
 * Asks another host for its current status. Gossip cannot show that a copy of some data still exists: it may come from
 * a host that has just died, or from an earlier run of its daemon.
 */
import { z } from 'zod';
import { readFact, type Topic } from '../../crdt/facts/topic.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import type { NodeId } from '../../crdt/ids.ts';
import { isOnline, type HostView } from '../../crdt/model.ts';
import type { PeerNetwork } from '../net/peer-network.ts';
import { sendRequest, serveRequests, type Streams } from '../net/requests.ts';
import type { NodeApi } from '../node-api.ts';
import type { Log } from '../base/ports.ts';

export interface CurrentFact<Fact = unknown> {
  /** The host's status under the topic, or null if its running daemon has published none. */
  readonly value: Fact | null;
  readonly isLeaving: boolean;
}

/** Resolves to null if the host does not respond. Never rejects. */
export type AskFact = <Fact>(
  host: HostView,
  topic: Topic<Fact>,
) => Promise<CurrentFact<Fact> | null>;

export interface FactPeer {
  readonly node: Pick<NodeApi, 'self' | 'fact'>;
  readonly network: Streams & { readonly blobs: Pick<PeerNetwork['blobs'], 'have'> };
}

/** The first feature level whose hosts respond to these requests, and report the replicas of removed storage. */
export const askedFactsLevel = 8;
const askMsMax = 5_000;

const requestSchema = z.object({ topic: z.string().max(64) });
const replySchema = z.object({ value: z.unknown(), isLeaving: z.boolean() });

export function serveFacts({ node, network }: FactPeer): void {
  serveRequests(network, 'facts', requestSchema, (_from, { topic }) =>
    Promise.resolve(publishedFact(node, node.self.node, topic as Topic)),
  );
}

export function factAsker({ node, network }: FactPeer, log: Log): AskFact {
  return async (host, topic) => {
    if (host.id === node.self.host) return publishedFact(node, host.node, topic);
    if (!isOnline(host)) return null;
    const signal = AbortSignal.timeout(askMsMax);
    try {
      if ((host.level ?? 0) < askedFactsLevel) {
        // An older release can only show that it is running, by responding to any request.
        await network.blobs.have(host.node, [], signal);
        return publishedFact(node, host.node, topic);
      }
      const to = { node: host.node, purpose: 'facts', signal } as const;
      const { value, isLeaving } = await sendRequest(network, to, { topic }, replySchema);
      return { value: readFact(topic, value), isLeaving };
    } catch (error) {
      log.info('host.not-reached', { host: host.name, topic, error: String(error) });
      return null;
    }
  };
}

/** Returns what the latest known run of a host's daemon has published. */
export function publishedFact<Fact>(
  node: Pick<NodeApi, 'fact'>,
  owner: NodeId,
  topic: Topic<Fact>,
): CurrentFact<Fact> {
  const [host, fact] = [node.fact(hostTopic, owner), node.fact(topic, owner)];
  const isOfEarlierRun = (fact?.run ?? 0) < (host?.run ?? 0);
  return {
    value: fact === null || isOfEarlierRun ? null : fact.value,
    isLeaving: host?.value?.isLeaving === true,
  };
}
