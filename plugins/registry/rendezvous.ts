/**
 * Finds the cluster again through its domain when no remembered address works. The addresses are only hints, because
 * every connection between members proves both keys.
 */
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { get } from 'node:https';
import { isIP } from 'node:net';
import type { Readable } from 'node:stream';
import { getCACertificates } from 'node:tls';
import { apiDomains } from '../../crdt/addresses/api-site.ts';
import type { NodeId } from '../../crdt/ids.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { sendJson } from '../docker/images/registry.ts';
import type { Timers } from '../timers.ts';
import type { Mount } from '../../daemon/api/mount.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

const intervalMs = 20_000;
const peersMax = 16;

export function listPeers(node: NodeApi): Mount {
  return async ({ response }) => {
    if (apiDomains(node.committedPlan()?.inputs).length === 0) return sendJson(response, 404, {});
    const alive = node.hosts().filter(({ liveness }) => liveness === 'alive');
    const peers = alive.slice(0, peersMax).map((host) => [host.node, host.address]);
    sendJson(response, 200, Object.fromEntries(peers));
  };
}

export function watchIsolation({ member, timers, log }: HostContext): void {
  const { node, network, addresses } = member;
  const given = new Set<NodeId>();
  const ask = async (domain: string): Promise<void> => {
    const peers = await fetchPeers(domain, timers);
    for (const host of node.hosts()) {
      const address = String(peers[host.node]);
      if (isIP(address) === 0 || address === host.address) continue;
      log.info('rendezvous.found', { host: host.name, address });
      addresses.give(host.node, address);
      given.add(host.node);
    }
    network.rosterChanged();
  };
  timers.every(intervalMs, () => {
    const connected = network.connected();
    for (const peer of connected) if (given.delete(peer)) addresses.give(peer, null);
    if (connected.length > 0 || node.hosts().length < 2) return;
    for (const domain of apiDomains(node.committedPlan()?.inputs))
      ask(domain).catch((error: Error) => log.info('rendezvous.failed', { reason: error.message }));
  });
}

async function fetchPeers(domain: string, timers: Timers): Promise<Record<string, unknown>> {
  // DNS comes before /etc/hosts, where Trellis has written a load balancer's outdated address.
  const dns = new Resolver({ timeout: 3_000, tries: 1 });
  const found = await Promise.allSettled([dns.resolve4(domain), dns.resolve6(domain)]);
  const all = found.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  const request = get({
    host: all[Math.floor(Math.random() * all.length)] ?? domain,
    path: '/peers',
    headers: { host: domain },
    ca: [...getCACertificates(), ...getCACertificates('system')],
    signal: timers.timeout(10_000),
    agent: false,
  });
  const [response] = (await once(request, 'response')) as [Readable];
  request.on('error', (error) => response.destroy(error));
  let text = '';
  for await (const chunk of response) if ((text += String(chunk)).length > 10_000) break;
  return JSON.parse(text) as Record<string, unknown>;
}
