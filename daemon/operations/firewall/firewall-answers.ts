/**
 * Shapes of the answers about the firewall: types only, shared with the client's views.
 * A contract: add fields, never change or drop one.
 */
import type { FirewallReport, Kept } from '../../../plugins/firewall/report-shapes.ts';
import type { EditAnswer } from '../edit-answers.ts';

export interface FirewallAnswer extends FirewallReport {
  readonly host: string;
  /** Of the environment; with the state `supposed`, the one that was asked about. */
  readonly policy: 'own' | 'declared' | 'closed' | 'off';
  /** Hosts that count for a service: all that may run it, or those that do. */
  readonly hosts: 'potential' | 'actual';
}

export interface FirewallKeptAnswer {
  readonly host: string;
  readonly outcome: Kept;
}

export interface FirewallAnswers {
  'firewall/allow': EditAnswer;
  'firewall/keep': FirewallKeptAnswer;
  'firewall/show': FirewallAnswer;
  'firewall/strike': EditAnswer;
}
