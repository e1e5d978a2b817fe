/**
 * Response types for the firewall, shared with the CLI's views. These are a stable API: add fields, but never change or
 * remove one.
 */
import type { FirewallReport, Kept } from '../host/report-types.ts';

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
