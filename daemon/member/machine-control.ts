/** The interface through which plugins quarantine this machine or end its membership. `daemon.ts` implements it. */
export interface MachineControl {
  /** Whether this machine has a member's state but does not act as that member. */
  isQuarantined(): boolean;
  /** Stops acting as a member, also after a restart, because another machine runs with the same key. */
  quarantine(): Promise<void>;
  /** Ends the quarantine: records the current hardware and starts as a member. */
  resume(): Promise<void>;
  /** Stops this host's containers and deletes its keys and cluster state, without telling the cluster. */
  replaceIdentity(): Promise<void>;
  /**
   * Starts to leave the cluster as `trellis leave` does. Resolves once nothing can stop the departure any more, and
   * rejects if the host stays a member. The reason is stored in the signed departure.
   */
  depart(request: { readonly reason?: string; readonly isForced?: boolean }): Promise<void>;
}
