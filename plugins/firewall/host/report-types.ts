/** The firewall's status report. These types are part of the public API: add fields, but never change or remove one. */

export interface FirewallReport {
  /**
   * The firewall's state. `in-force`: the rules are active. `none`: no ports need to be closed. `trial`: new `closed`
   * rules will be reverted unless confirmed. `taken-back`: they were reverted, and the previous rules apply. `failed`:
   * the rules could not be applied. `supposed`: this is a preview.
   */
  readonly state: 'in-force' | 'none' | 'trial' | 'taken-back' | 'failed' | 'supposed';
  /** An explanation of the state and what to do about it. Omitted if everything is in order. */
  readonly reason?: string;
  /** The time in milliseconds until the new rules are reverted unless they are confirmed. */
  readonly leftMs?: number;
  readonly rows: readonly FirewallRow[];
  /**
   * Containers that tried to reach a service without declaring it. In a preview, the recent connections that would be
   * blocked.
   */
  readonly refused: readonly RefusedRow[];
  /** Other firewalls' chains that drop traffic by default, in the form 'table inet filter, chain input'. */
  readonly others: readonly string[];
  /** The active restrictions on outgoing traffic. Omitted if there are none. */
  readonly outgoing?: { readonly deny: readonly string[]; readonly allow: readonly string[] };
  /** In a preview, the ports that SSH listens on now or will after its next start. */
  readonly sshPorts?: readonly number[];
}

export interface FirewallRow {
  /**
   * The kind of port. Ports of other programs are `allowed`, `taken-over` or `closed` under the `closed` policy, and
   * `foreign` under the other policies.
   */
  readonly kind:
    | 'never-closed'
    | 'site'
    | 'fixed'
    | 'number'
    | 'allowed'
    | 'taken-over'
    | 'closed'
    | 'foreign';
  /** The port or port range, such as '443/tcp' or '60000-61000/udp'. */
  readonly port: string;
  /** The host address that the row applies to. If omitted, it applies to all addresses. */
  readonly at?: string;
  /** Who may connect: 'everybody', 'members', host names or networks. Empty if nobody may. */
  readonly from: readonly string[];
  readonly askedBy: string;
  /**
   * The number of connection attempts accepted on this port since the table was created. Omitted if they are not
   * counted.
   */
  readonly letIn?: number;
  readonly refused?: number;
  /**
   * The last blocked and the last accepted client address in the past day. Accepted clients are only recorded for ports
   * of other programs.
   */
  readonly lastRefused?: string;
  readonly lastVisitor?: string;
}

export interface RefusedRow {
  /** The source of the connection: a service, a host or an address. */
  readonly from: string;
  /** The destination: a service port such as 'db/sql', an undeclared one such as 'db on 81/tcp', or '8080/tcp'. */
  readonly to: string;
  /** The number of blocked attempts. Omitted if they are not counted. */
  readonly tries?: number;
}

/**
 * The result of confirming the rules. `kept`: the new rules are now permanent. `again`: they had already been reverted,
 * and are now active again and waiting for confirmation.
 */
export type Kept = 'kept' | 'again' | 'nothing';

export interface FirewallAnswer extends FirewallReport {
  readonly host: string;
  /** The environment's firewall policy or, when the state is `supposed`, the policy being previewed. */
  readonly policy: 'own' | 'declared' | 'closed' | 'off';
  /**
   * Which hosts a service's firewall rules cover: all hosts that may run it (`potential`), or only those that do
   * (`actual`).
   */
  readonly hosts: 'potential' | 'actual';
  /** The ports from which `host: auto` allocates, such as '30000-30999'. */
  readonly portRange?: string;
}

export interface FirewallKeptAnswer {
  readonly host: string;
  readonly outcome: Kept;
}
