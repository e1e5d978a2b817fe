/**
 * Tracks, for the planner, the ports and similar resources that only one service per host can use, and detects
 * conflicts between services.
 */
import { clusterPortClashes } from '../../../crdt/addresses/cluster-ports.ts';
import {
  areNarrowPortsUnknown,
  claimsWith,
  describeClaimConflict,
  mightConflict,
  mayShare,
  type Claimed,
  type ClaimsOf,
} from '../../../crdt/addresses/host-claims.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';

/** The ports and similar resources in use on one host, each with the services that use it. */
export type HostClaims = Map<string, readonly Claimed[]>;

export class HostPorts {
  readonly #claimsOf: ClaimsOf;
  /** Maps '<service id> <port>' to the name of another service that already publishes that port on every host. */
  readonly #lost: ReadonlyMap<string, string>;

  constructor({ services, images, hosts }: PlanInputs, isPlaced: (service: Service) => boolean) {
    this.#claimsOf = claimsWith(images, hosts);
    const isWide = areNarrowPortsUnknown(hosts);
    this.#lost = new Map(
      clusterPortClashes(services, { isFirst: isPlaced, isWide }).map(
        ({ port, owner, other }) => [`${other.id} ${port}`, owner.name] as const,
      ),
    );
  }

  /**
   * Explains which port or other resource the service needs that is already in use on a host, or returns null if there
   * is no conflict.
   */
  clash(service: Service, taken: HostClaims): string | null {
    for (const claim of this.#claimsOf(service)) {
      const own = { ...claim, service };
      const holder = taken.get(claim.key)?.find((other) => !mayShare(own, other));
      if (holder !== undefined) return describeClaimConflict(claim, holder.service.name);
      const owner =
        this.#lost.size === 0 ? undefined : this.#lost.get(`${service.id} ${claim.key}`);
      if (owner !== undefined)
        return `port ${claim.key.split('/')[0]} belongs to ${owner} on every host`;
    }
    return null;
  }

  /** Whether another service on the host might use one of the same ports. Other hosts are preferred if so. */
  isCrowded(service: Service, taken: HostClaims): boolean {
    return this.#claimsOf(service).some(
      (claim) =>
        taken.get(claim.key)?.some((other) => mightConflict({ ...claim, service }, other)) === true,
    );
  }

  /** Marks the ports and similar resources used by one instance of the service as free again. */
  release(service: Service, taken: HostClaims): void {
    for (const { key } of this.#claimsOf(service)) {
      const claims = taken.get(key) ?? [];
      const index = claims.findIndex((claim) => claim.service === service);
      const left = claims.toSpliced(index, 1);
      if (left.length === 0) taken.delete(key);
      else taken.set(key, left);
    }
  }

  take(service: Service, taken: HostClaims): void {
    for (const claim of this.#claimsOf(service))
      taken.set(claim.key, [...(taken.get(claim.key) ?? []), { ...claim, service }]);
  }
}
