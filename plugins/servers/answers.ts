export interface NetworkServerRow {
  readonly kind: 'dns' | 'time' | 'mail';
  readonly role: string | null;
  readonly upstream: readonly string[];
  readonly local: readonly string[];
  /** The addresses that hosts use. */
  readonly addresses: readonly string[];
  readonly hosts: readonly {
    readonly name: string;
    readonly state: 'installing' | 'starting' | 'running' | 'failed' | 'unknown';
    readonly reason: string;
  }[];
}
