/** Runtime state that affects which hosts may hold a lease but changes too quickly to be part of a plan. */
import type { HostId } from '../../crdt/ids.ts';
import type { LeaseName } from '../lease/model.ts';
import type { Holder } from './leases.ts';

/** The hosts that have the files a service needs in order to start. */
export interface FilesNow {
  readonly hosts: ReadonlySet<HostId>;
  /** Why other hosts may not hold the lease, as a phrase that follows a host name. */
  readonly why: string;
  /** Whether the restriction is temporary because the files are being replicated to the other hosts. */
  readonly isPassing: boolean;
  /** Whether an operator wants the service on these hosts, regardless of where it runs now. Defaults to false. */
  readonly isNamed?: boolean;
  /**
   * Hosts that have reported having no files. One of them starts the service if no host has files and a port conflict
   * rules out the chosen hosts. Omitted if some host has or may have files.
   */
  readonly empty?: ReadonlySet<HostId>;
}

export interface CandidateDynamics {
  /**
   * The hosts with the required files, or null if this was not checked or no files are needed. The last holder's files
   * are always acceptable.
   */
  readonly files: FilesNow | null;
  /**
   * Each host's measured CPU or memory usage, whichever is higher, from 0 to 1. Hosts without a report count as idle.
   */
  readonly load: ReadonlyMap<HostId, number>;
  readonly lastHolder: HostId | null;
  /**
   * The holders of other leases. A lease with no known holder is assumed to be on its planned host. Omitted if no
   * holders are known.
   */
  readonly holders?: ReadonlyMap<LeaseName, Holder>;
  /** Frozen hosts, which acquire no leases automatically and keep the leases they hold. */
  readonly frozen: ReadonlySet<HostId>;
}

/** Empty runtime state, used when computing a plan. */
export const emptyDynamics: CandidateDynamics = Object.freeze({
  files: null,
  load: new Map<HostId, number>(),
  lastHolder: null,
  frozen: new Set<HostId>(),
});
