/** Pure functions that format firewall information for both the CLI and the web UI. */
import { firstOf } from '../../../crdt/listed.ts';
import type { FirewallRow, RefusedRow } from '../host/report-types.ts';
import type { FirewallAnswer, FirewallKeptAnswer } from '../host/report-types.ts';
import { takenOverProgram } from '../../../crdt/older-reasons.ts';

const namesShown = 6;

export function formatFirewallState({ state, leftMs = 0 }: FirewallAnswer): string {
  return {
    'in-force': 'active',
    none: 'no rules',
    trial: `on trial for another ${Math.ceil(leftMs / 1_000)} s`,
    'taken-back': 'reverted to the previous rules',
    failed: 'not active',
    supposed: 'preview',
  }[state];
}

export function formatSources({ from }: FirewallRow): string {
  return firstOf(from, namesShown) || 'nobody';
}

/** Says why a port has a rule. The API's wording for a port that was kept open automatically is spelled out. */
export function formatPurpose({ kind, askedBy }: FirewallRow): string {
  if (kind !== 'taken-over') return askedBy;
  return `${takenOverProgram(askedBy)}, kept open because it was already in use`;
}

/**
 * Formats a rule's counters, such as '12,031 allowed; 17 refused, last from 198.51.100.9'. Returns '' if nothing was
 * counted.
 */
export function formatCounters(row: FirewallRow): string {
  const part = (what: string, count = 0, last?: string): string[] => {
    const from = last === undefined ? '' : `, last from ${last}`;
    return count === 0 ? [] : [`${count.toLocaleString('en-US')} ${what}${from}`];
  };
  const allowed = part('allowed', row.letIn, row.lastVisitor);
  return [...allowed, ...part('refused', row.refused, row.lastRefused)].join('; ');
}

export function formatBlocked({ from, to, tries }: RefusedRow): string {
  return tries === undefined
    ? `${from} has connected to ${to} and would be blocked`
    : `${from} was blocked from reaching ${to} ${tries === 1 ? 'once' : `${tries} times`}: to allow that, put both on one network, or in a desired-state file add \`dependsOn\``;
}

export function formatOtherFirewall(chain: string): string {
  return `another firewall drops traffic by default: ${chain}; its rules for this host do not apply to service ports`;
}

export function formatKeepOutcome({ host, outcome }: FirewallKeptAnswer): string {
  return {
    kept: `the firewall rules on ${host} are confirmed`,
    again: `the time to confirm the firewall rules on ${host} had expired, so they are on trial again: open a new SSH session and run \`trellis firewall keep\` in it`,
    nothing: `no firewall rules are on trial (waiting for confirmation) on ${host}`,
  }[outcome];
}

export function formatOutgoing({ outgoing }: FirewallAnswer): string {
  if (outgoing === undefined) return '';
  const except = outgoing.allow.length === 0 ? '' : `, except to ${outgoing.allow.join(', ')}`;
  return `Outgoing traffic denied: ${outgoing.deny.join(', ')}${except}`;
}
