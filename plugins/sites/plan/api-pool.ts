/** The backend of a site with `service: trellis`. */
import { apiService } from '../../../crdt/addresses/api-site.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import type { DesiredPool } from '../schema/desired.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';

/** Every load balancer checks each candidate with a TLS handshake. */
const candidatesMax = 3;

/**
 * Logins and uploads belong to one host, so all load balancers must choose the same one. No candidate is enabled, and
 * haproxy uses the first backup that passes its check. The oldest hosts come first, so that a new one ends no login.
 */
export function apiPool(context: RenderContext): DesiredPool {
  const facts = new Map(context.facts(hostTopic).map(({ owner, value }) => [owner, value]));
  const isDead = ({ liveness }: HostView): number => Number(liveness === 'dead');
  const candidates = context.hosts
    .filter((host) => !isRented(host) && !isWitness(host))
    .toSorted((a, b) => isDead(a) - isDead(b) || (a.joinedAtWallMs ?? 0) - (b.joinedAtWallMs ?? 0))
    .flatMap(({ id: host, node, name, address, liveness }) => {
      const port = facts.get(node)?.apiPort ?? 0;
      if (liveness === 'left' || !address || port === 0) return [];
      return { host, name, address, port, serving: 0, leads: '' };
    })
    .slice(0, candidatesMax);
  const site = { host: 'trellis.internal', scheme: 'https', protocol: 'https' } as const;
  const check = { path: '/healthz', timeoutMs: 5_000, site };
  return { key: apiService, number: 0, isExclusive: false, drainMs: 0, check, candidates };
}
