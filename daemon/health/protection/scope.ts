/** What the rules of the protection verdict read. */
import type { HostId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { holderOf, type LeaseWorld } from '../state/lease-view.ts';
import type { LeaseSubject } from '../../plan/leases/leases.ts';
import type { ProtectionReason } from '../../answers/protection.ts';

export interface Scope {
  readonly world: LeaseWorld;
  /** The committed or proposed configuration, with the current state of the hosts. */
  readonly inputs: PlanInputs;
  /** The planned instances, by service ID. */
  readonly placements: ReadonlyMap<string, readonly Placement[]>;
  readonly unplaceable: ReadonlySet<string>;
  /**
   * Set for a project that a plan would create or change, for which no standby has been prepared. Returns why a host
   * could not run the services, as a phrase that follows its name. `usesStorage` adds the checks for a replica.
   */
  forecast?(services: readonly Service[], host: PlanHost, usesStorage: boolean): string | null;
}

/** A reason as a rule finds it. `kind` defaults to 'configured'. */
export type Found = Omit<ProtectionReason, 'subject' | 'kind'> &
  Partial<Pick<ProtectionReason, 'subject' | 'kind'>>;

/** Returns the host that holds the lease, or else the one that the plan has chosen. */
export function hostOfLease({ world, placements }: Scope, subject: LeaseSubject): HostId | null {
  const planned = subject.services.flatMap(({ id }) => placements.get(id) ?? []);
  return holderOf(world, subject.lease)?.host ?? planned[0]?.host ?? null;
}

/** Returns the name by which commands refer to a lease. */
export function nameOfLease({ storage, services }: LeaseSubject): string {
  return (storage ?? services[0]!).name;
}
