/** Things that the balancer needs of the daemon besides its view. */
export interface BalancerPorts {
  /** For sockets: short, and gone after a boot. */
  readonly runDir: string;
  /** Key and chain of a certificate that this host holds, by `certificateId`; null: it holds none. */
  certificate(id: string): string | null;
  /** Names all that this host holds now. */
  stamp(): string;
  /** Of the key of the cluster's account with the authority; null: there is none yet. */
  thumbprint(): string | null;
}
