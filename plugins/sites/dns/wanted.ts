/** Computes the addresses that each name should have, from the state of its load balancers. */
import { isIP } from 'node:net';
import { isPrivateAddress } from '../../../crdt/addresses/public-address.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { isOnline } from '../../../crdt/model.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { recordsOf } from '../operations/dns-records.ts';
import { balancerReports, type BalancerReport } from '../operations/site-rows.ts';
import { balancersOf, listenPorts, type ResolvedSite } from '../schema/resolve.ts';
import { canonicalAddress, type Wanted } from './changes.ts';
import { sitesByName } from './status.ts';

/** How long a load balancer must work before it is added, so that a flapping host gets no clients. */
export const stableMs = 30_000;

interface Balancer extends BalancerReport {
  readonly addresses: readonly string[];
  /** Null if the load balancer is not working. */
  readonly group: keyof Wanted | null;
}

export class WantedAddresses {
  readonly #node: NodeApi;
  #workingSinceMs = new Map<HostId, number>();

  constructor(node: NodeApi) {
    this.#node = node;
  }

  /** Call this regularly, also without the lease, because it measures how long each load balancer has worked. */
  observe(nowMs: number): void {
    const working = [...balancerReports(this.#node).values()].filter(
      ({ host, fact }) => isOnline(host) && fact?.state === 'running',
    );
    const before = this.#workingSinceMs;
    this.#workingSinceMs = new Map(
      working.map(({ host: { id } }) => [id, before.get(id) ?? nowMs]),
    );
  }

  byName(nowMs: number): ReadonlyMap<string, Wanted> {
    const node = this.#node;
    const hosts = node.committedPlan()?.inputs.hosts ?? [];
    const all = new Map(
      [...balancerReports(node)].map(([id, one]) => [id, this.#rate(one, nowMs)]),
    );
    return new Map(
      [...sitesByName(node)].map(([name, site]) => {
        const balancers = balancersOf(site, hosts).flatMap(({ id }) => all.get(id) ?? []);
        return [name, wantedFor(site, balancers, node.envView().roles.get(site.role)?.address)];
      }),
    );
  }

  #rate(report: BalancerReport, nowMs: number): Balancer {
    const { host, fact } = report;
    const addresses = recordsOf(this.#node, host)
      .filter(({ value }) => isIP(value) !== 0)
      .map(({ value }) => canonicalAddress(value));
    const sinceMs = this.#workingSinceMs.get(host.id);
    if (sinceMs === undefined)
      return { ...report, addresses, group: isOnline(host) && fact === null ? 'unknown' : null };
    return { ...report, addresses, group: nowMs - sinceMs >= stableMs ? 'stable' : 'recent' };
  }
}

/** The health of the service is left out, because every load balancer forwards to all of its instances. */
function wantedFor(site: ResolvedSite, balancers: readonly Balancer[], floating?: string): Wanted {
  const serving = balancers.filter(
    ({ fact, group }) =>
      group !== null &&
      fact?.taken.some(({ port }) => listenPorts(site).includes(port)) !== true &&
      fact?.leftOut.some((one) => one.site === site.site.name) !== true,
  );
  if (floating !== undefined) {
    const stable = serving.length === 0 ? [] : [canonicalAddress(floating)];
    return { stable, recent: [], unknown: [] };
  }
  // Private addresses are for internal sites. Among public ones, they would make some requests fail.
  const isInternal = balancers.every(({ addresses }) => addresses.every(isPrivateAddress));
  const addressesIn = (group: keyof Wanted): readonly string[] =>
    serving
      .flatMap((one) => (one.group === group ? one.addresses : []))
      .filter((address) => isInternal || !isPrivateAddress(address));
  return {
    stable: addressesIn('stable'),
    recent: addressesIn('recent'),
    unknown: addressesIn('unknown'),
  };
}
