/**
 * Shapes of what the firewall says of itself: types only, shared with the API and its clients.
 * A contract: add fields, never change or drop one.
 */
export interface FirewallReport {
  /**
   * `none`: nothing has to be closed here. `trial`: rules of `closed` run out unless they are kept. `taken-back`: they have, and the former
   * ones count. `failed`: the rules are not as they should be. `supposed`: this is how it would be.
   */
  readonly state: 'in-force' | 'none' | 'trial' | 'taken-back' | 'failed' | 'supposed';
  /** For people: why it is so, and what to do. Absent: all is as it should be. */
  readonly reason?: string;
  /** Of a trial. */
  readonly leftMs?: number;
  readonly rows: readonly FirewallRow[];
  /** Containers that tried a service without declaring it. With `supposed`: connections of the last minutes that would be refused. */
  readonly refused: readonly RefusedRow[];
  /** Chains of other firewalls that drop what they do not accept, as 'table inet filter, chain input'. */
  readonly others: readonly string[];
  /** With `supposed`: the ports on which SSH listens, or will after its next start. */
  readonly sshPorts?: readonly number[];
}

export interface FirewallRow {
  /** `allowed`, `taken-over` and `closed` are ports of other programs under the policy `closed`, `foreign` under the others. */
  readonly kind:
    | 'never-closed'
    | 'site'
    | 'fixed'
    | 'number'
    | 'allowed'
    | 'taken-over'
    | 'closed'
    | 'foreign';
  /** '443/tcp', '60000-61000/udp'. */
  readonly port: string;
  /** The only address of the host that the row is about. Absent: all. */
  readonly at?: string;
  /** 'everybody', 'members', names of hosts, and networks. Empty: nobody. */
  readonly from: readonly string[];
  readonly askedBy: string;
  /** First packets of connections to this port since the table was made. Absent: they are not counted. */
  readonly letIn?: number;
  readonly refused?: number;
  /** Addresses, of the last day. Visitors are noted only at ports of other programs. */
  readonly lastRefused?: string;
  readonly lastVisitor?: string;
}

export interface RefusedRow {
  /** A service, a host, or an address. */
  readonly from: string;
  /** 'db/sql', or a port as '8080/tcp'. */
  readonly to: string;
  /** Absent: not counted. */
  readonly tries?: number;
}

/** `kept`: the rules that were on trial stay. `again`: they had been taken back, and are on trial once more. */
export type Kept = 'kept' | 'again' | 'nothing';
