/**
 * Transfers certificate keys between hosts over their authenticated connection. A host sends a key only if its own copy
 * of the deployment plan shows that the requesting host serves a site that uses the key.
 */
import type { NodeId } from '../../../crdt/ids.ts';
import { needsOf, type NodeOfSites, orderingHosts } from './status.ts';
import { accountText, serializeCertificate, type CertificateStore } from './store.ts';
import type { Timers } from '../../timers.ts';
import type { PeerNetwork } from '../../../daemon/net/peer-network.ts';

export type KeyStreams = Pick<PeerNetwork, 'openStream' | 'onStream'>;

/** The pseudo certificate ID that a host uses to request the ACME account key from another host. */
export const accountId = 'account';
export const askedMax = 200;
const exchangeMsMax = 15_000;

export function serveKeys(
  streams: KeyStreams,
  node: NodeOfSites,
  store: CertificateStore,
  timers: Timers,
): void {
  streams.onStream(async (from, stream) => {
    const cancel = timers.after(exchangeMsMax, () => stream.abort('timed out'));
    try {
      const asked = await stream.messages[Symbol.asyncIterator]().next();
      const ids =
        asked.done === true ? [] : Buffer.from(asked.value).toString().split('\n', askedMax);
      for (const id of ids) {
        const text = mayHave(node, from, id) ? serializeEntry(store, id) : null;
        if (text !== null) await stream.send(Buffer.from(text));
      }
    } finally {
      cancel();
    }
  }, 'keys');
}

function mayHave(node: NodeOfSites, asker: NodeId, id: string): boolean {
  const host = node.hosts().find((one) => one.node === asker && one.liveness !== 'left');
  if (host === undefined) return false;
  const inputs = node.committedPlan()?.inputs;
  if (id === accountId) return orderingHosts(inputs).has(host.id);
  return needsOf(inputs).get(id)?.hosts.includes(host.id) === true;
}

function serializeEntry({ account, held }: CertificateStore, id: string): string | null {
  if (id === accountId) return account === null ? null : accountText(account);
  const certificate = held.get(id);
  return certificate === undefined ? null : serializeCertificate(certificate);
}

/** Requests certificates from a host, and returns the text of those that it has and is willing to send. */
export async function fetchKeys(
  streams: KeyStreams,
  from: NodeId,
  ids: readonly string[],
  timers: Timers,
): Promise<readonly string[]> {
  const signal = timers.timeout(exchangeMsMax);
  const stream = await streams.openStream(from, { signal, purpose: 'keys' });
  const abort = (): void => stream.abort('timed out');
  signal.addEventListener('abort', abort);
  try {
    await stream.send(Buffer.from(ids.join('\n')));
    const texts: string[] = [];
    for await (const message of stream.messages) {
      if (texts.push(Buffer.from(message).toString()) >= ids.length) break;
    }
    return texts;
  } finally {
    signal.removeEventListener('abort', abort);
    stream.abort('exchange finished');
  }
}
