/** Pure functions that format firewall information for both the CLI and the web UI. */
import { firstOf } from '../../../crdt/listed.ts';
import type { FirewallRow, RefusedRow } from '../../../plugins/firewall/report-shapes.ts';
import type { FirewallAnswer, FirewallKeptAnswer } from './firewall-answers.ts';

const namesShown = 6;

export function stateWords({
  state,
  leftMs = 0,
}: Pick<FirewallAnswer, 'state' | 'leftMs'>): string {
  return {
    'in-force': 'in force',
    none: 'no rules',
    trial: `on trial for ${Math.ceil(leftMs / 1_000)} s more`,
    'taken-back': 'the former rules are in force',
    failed: 'not in force',
    supposed: 'as it would be',
  }[state];
}

export function fromWords({ from }: FirewallRow): string {
  return firstOf(from, namesShown) || 'nobody';
}

/**
 * Formats a rule's counters, such as '12,031 allowed; 17 refused, last from 198.51.100.9'. Returns '' if nothing was
 * counted.
 */
export function countWords({
  letIn = 0,
  refused = 0,
  lastVisitor,
  lastRefused,
}: FirewallRow): string {
  const part = (count: number, what: string, last: string | undefined): string[] =>
    count === 0
      ? []
      : [`${count.toLocaleString('en-US')} ${what}${last === undefined ? '' : `, last ${last}`}`];
  return [...part(letIn, 'let in', lastVisitor), ...part(refused, 'refused', lastRefused)].join(
    '; ',
  );
}

export function refusedWords({ from, to, tries }: RefusedRow): string {
  return tries === undefined
    ? `${from} has connected to ${to}, and would be refused`
    : `${from} was kept from ${to} ${tries === 1 ? 'once' : `${tries} times`}: it does not name it in \`dependsOn\``;
}

export function otherWords(chain: string): string {
  return `another firewall drops what it does not accept: ${chain}; its rules for this host do not cover ports of services`;
}

export function keptWords({ host, outcome }: FirewallKeptAnswer): string {
  return {
    kept: `the rules of ${host} are kept`,
    again: `the rules of ${host} had run out, and are on trial again: log in anew, and run \`trellis firewall keep\` in that session`,
    nothing: `no rules are on trial on ${host}`,
  }[outcome];
}
