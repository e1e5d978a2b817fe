/**
 * Decides which claims about leases to trust. Each host reports its own leases and storage, and a faulty or compromised
 * host may report anything. A claim is ignored if a majority of voters contradicts it. If the voters' reports do not
 * identify a holder, only hosts with the required role are trusted.
 *
 * Voters report only the leases that they granted since they booted, so that stale state on a voter's disk cannot
 * discredit the host with the newest data.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { StorageFact } from '../../crdt/facts/storage-fact.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { leaseTopic, type HostLeaseFact } from './facts.ts';
import { majorityOf, type LeaseName } from '../lease/model.ts';
import { eligibilityOf } from '../plan/placement/eligibility.ts';
import { leaseNameOf, leaseSubjects } from '../plan/leases/leases.ts';
import type { Grant, Grants, Holder } from '../plan/leases/leases.ts';
import { derived, memoized } from '../../crdt/memoized.ts';
import type { NodeApi } from '../node-api.ts';

/**
 * Determines from the voters' published status to whom, and in which epoch, each lease was granted. Returns null if
 * fewer than a majority of voters report. `facts` must come from live hosts, because the status of a voter whose daemon
 * is down may be outdated.
 */
export function grantsOf(
  voters: readonly HostId[],
  facts: readonly HostLeaseFact[],
): Grants | null {
  const majority = majorityOf(voters.length);
  const reporters = facts.filter(
    ({ host, fact }) => voters.includes(host) && fact.granted !== undefined,
  );
  if (voters.length === 0 || reporters.length < majority) return null;
  const granted = reporters.flatMap(({ fact }) => fact.granted ?? []);
  const grants = new Map<LeaseName, Grant>();
  for (const [name, reports] of Map.groupBy(granted, (report) => report.name)) {
    // Find the highest epoch in which the lease may have been granted. Any higher epoch is ruled out, because a
    // majority of voters report lower ones.
    const epoch = reports.map((report) => report.epoch).toSorted((a, b) => a - b)[majority - 1];
    if (epoch === undefined) continue;
    const named = reports.filter((report) => report.epoch === epoch).map(({ host }) => host);
    const host = named.find((one) => named.filter((other) => other === one).length >= majority);
    grants.set(name, { epoch, host: (host ?? null) as HostId | null });
  }
  return grants;
}

/** Whether the voters' reports contradict a host's claim to hold the lease in the given epoch. */
function isDenied(grant: Grant, { host, epoch }: Holder): boolean {
  if (epoch !== grant.epoch) return epoch > grant.epoch;
  return grant.host !== null && grant.host !== host;
}

/** Returns a host's published lease status without the claims that cannot be trusted. */
export function trustedLeaseFact(
  reported: HostLeaseFact,
  { grants, inputs }: { readonly grants: Grants | null; readonly inputs: PlanInputs | null },
): HostLeaseFact {
  const { host, fact } = reported;
  if (grants === null || fact.held.length === 0) return reported;
  const held = fact.held.filter(({ name, epoch }) => {
    const grant = grants.get(name);
    if (grant !== undefined && isDenied(grant, { host, epoch })) return false;
    // A host that has lost its role keeps the lease until another host takes over.
    return grant?.host === host || inputs === null || mayCarry(name, inputs, host);
  });
  return held.length === fact.held.length ? reported : { host, fact: { ...fact, held } };
}

/**
 * Whether the host's role and metadata allow it to hold the lease. Capacity, draining and data do not matter for a host
 * that already holds it.
 */
function mayCarry(lease: LeaseName, inputs: PlanInputs, id: HostId): boolean {
  const subject = leaseSubjects(inputs).get(lease);
  const host = inputs.hosts.find((one) => one.id === id);
  if (subject === undefined || host === undefined) return true;
  const isEligible = eligibilityOf(inputs.roles, inputs.images);
  const { storage, services } = subject;
  return [...(storage === null ? [] : [storage]), ...services].every((one) =>
    isEligible(one, host),
  );
}

/**
 * Returns a host's published storage status without the claims that the voters contradict: a lease epoch that was never
 * granted, or being the primary while the lease belonged to another host.
 */
export function trustedStorageFact(
  host: HostId,
  fact: StorageFact,
  { env, grants }: { readonly env: string; readonly grants: Grants | null },
): StorageFact {
  if (grants === null || grants.size === 0) return fact;
  const known = trustedWith(grants).get(fact);
  if (known?.host === host) return known.fact;
  const storage = fact.storage.flatMap((row) => {
    const grant = grants.get(leaseNameOf(env, { kind: 'storage', id: row.id }));
    if (grant === undefined) return [row];
    const owner = row.state === 'active' ? host : (grant.host ?? host);
    if (isDenied(grant, { host: owner, epoch: row.epoch })) return [];
    if (row.newest === undefined || row.newest.epoch <= grant.epoch) return [row];
    const { newest: _denied, ...rest } = row;
    return [rest];
  });
  const isSame = fact.storage.every((row, index) => row === storage[index]);
  const result = isSame ? fact : { ...fact, storage };
  trustedWith(grants).set(fact, { host, fact: result });
  return result;
}

const trustedWith = memoized(
  (_grants: Grants) => new WeakMap<StorageFact, { host: HostId; fact: StorageFact }>(),
);

/**
 * Caches which host each lease was granted to according to the voters. The result is read very often, so it is
 * recomputed only when a voter's published status changes.
 */
export class GrantCache {
  #node!: FactSource;
  #voters: readonly HostId[] = [];
  readonly #reports = derived(
    (_cache: this) => [this.#node.hosts(), this.#node.facts(leaseTopic), ...this.#voters],
    () =>
      this.#node.hosts().flatMap(({ id: host, node, liveness }) => {
        const isHeard = liveness === 'alive' && this.#voters.includes(host);
        const fact = isHeard ? this.#node.fact(leaseTopic, node)?.value : undefined;
        return fact === undefined ? [] : { host, fact };
      }),
  );
  readonly #grants = derived(
    (cache: this) => [this.#voters.length, ...this.#reports(cache).map(({ fact }) => fact)],
    (cache) => grantsOf(this.#voters, this.#reports(cache)),
  );

  look(node: FactSource, voters: readonly HostId[]): Grants | null {
    this.#node = node;
    this.#voters = voters;
    return this.#grants(this);
  }
}

type FactSource = Pick<NodeApi, 'hosts' | 'fact' | 'facts'>;
