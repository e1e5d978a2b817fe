/** Parses an operator's choice of voters and explains the trade-offs of each choice. */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import { invalid } from '../../base/errors.ts';
import { leaseLimits } from '../../lease/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { findHost } from '../find-host.ts';
import { envMembers } from '../../exclusive/members.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';

export interface VoterChoice {
  /** The sorted host IDs of the voters, or null if Trellis should select them automatically. */
  readonly voters: readonly HostId[] | null;
  readonly warnings: readonly string[];
}

/** Parses 'auto', 'pair', 'witness H', 'h1,h2,h3' or 'h1 h2 h3'. Throws INVALID, NOT_FOUND or AMBIGUOUS. */
export function chooseVoters(node: NodeApi, words: readonly string[]): VoterChoice {
  const parts = namesIn(words);
  const [first, ...rest] = parts;
  if (first === undefined)
    throw invalid('no voters specified; use `auto`, `pair`, `witness H` or a list of hosts');
  if (first === 'auto') {
    if (rest.length > 0) throw invalid('`auto` cannot be combined with other values');
    return { voters: null, warnings: [] };
  }
  if (first === 'pair') return pair(node, rest);
  if (first === 'witness') return witness(node, rest);
  const hosts = parts.map((part) => findHost(node, part));
  return listed(node, hosts);
}

function pair(node: NodeApi, rest: readonly string[]): VoterChoice {
  const hosts = rest.length === 0 ? membersOf(node) : rest.map((name) => findHost(node, name));
  if (hosts.length !== 2) {
    throw invalid(
      `a pair needs exactly two hosts, not ${hosts.length}; specify them with \`env set voters pair H1 H2\``,
    );
  }
  return listed(node, hosts);
}

/** Selects two regular hosts plus a witness. The witness only votes, and the other two run the services. */
function witness(node: NodeApi, rest: readonly string[]): VoterChoice {
  if (rest.length !== 1) throw invalid('`witness` must be followed by exactly one host name');
  const third = findHost(node, rest[0] ?? '');
  const others = membersOf(node).filter((host) => host.id !== third.id);
  if (others.length !== 2) {
    throw invalid(
      `a witness needs exactly two other hosts, but the environment has ${others.length} besides ${third.name}; list the voters by name instead`,
    );
  }
  const choice = listed(node, [...others, third]);
  if (isWitness(third)) return choice;
  const warning =
    third.roles.length === 0
      ? `${third.name} can still get roles, images and secrets; to prevent that, run \`trellis host set ${third.name} witness=true\``
      : `${third.name} has roles (${third.roles.join(', ')}), so it may hold leases in addition to voting`;
  return { ...choice, warnings: [...choice.warnings, warning] };
}

function listed(node: NodeApi, hosts: readonly HostView[]): VoterChoice {
  const voters = distinct(hosts);
  if (voters.length > leaseLimits.votersMax)
    throw invalid(
      `at most ${leaseLimits.votersMax} voters are allowed, but ${voters.length} were specified`,
    );
  const left = voters.find(({ liveness }) => liveness === 'left');
  if (left !== undefined) throw invalid(`${left.name} has left the cluster`);
  return {
    voters: voters.map(({ id }) => id).toSorted(compareText),
    warnings: warningsOf(voters, membersOf(node)),
  };
}

function warningsOf(voters: readonly HostView[], members: readonly HostView[]): string[] {
  const lines: string[] = [];
  for (const { name, liveness } of voters) {
    if (liveness === 'dead')
      lines.push(
        `${name} is dead: unless it is already a voter, the voters will not change until it is back online`,
      );
  }
  const size = voters.length;
  if (size === 1 && members.length > 1)
    lines.push(
      `if ${voters[0]?.name} fails, exclusive services cannot fail over, and those on other hosts stop`,
    );
  if (size === 2)
    lines.push(
      'with two voters, a lease holder keeps running if the other voter fails, but there is no automatic failover',
    );
  if (size > 2 && size % 2 === 0)
    lines.push(`${size} voters tolerate no more failures than ${size - 1}`);
  return lines;
}

function membersOf(node: NodeApi): HostView[] {
  return envMembers(node).toSorted((a, b) => compareText(a.name, b.name));
}

/**
 * Describes the voter options for a two-host environment, each of which has a drawback. Empty for any other number of
 * hosts.
 */
export function twoHostChoices(node: NodeApi, voters: readonly string[]): string[] {
  const [a, b, ...more] = membersOf(node).filter(
    (host) => host.roles.length > 0 || voters.includes(host.name),
  );
  if (a === undefined || b === undefined || more.length > 0) return [];
  const first = voters.length === 1 ? (voters[0] ?? a.name) : a.name;
  const second = first === a.name ? b.name : a.name;
  return [
    `keep ${first} as the only voter: if ${second} fails, ${first} keeps running and takes over; ` +
      `if ${first} fails, exclusive services on ${second} stop within seconds, and ${second} does not take over until you force it`,
    '`env set voters pair`: a lease holder keeps running if the other host fails or is cut off; ' +
      'there is no automatic failover, and a holder that restarts while the other host is down needs `trellis lease force-active`',
    '`trellis invite --witness` adds a third host that only votes: if either of the two hosts fails, the other takes over automatically; ' +
      'if the witness fails as well, exclusive services stop',
  ];
}

export function namesIn(words: readonly string[]): readonly string[] {
  return words.flatMap((word) => word.split(',')).filter((name) => name !== '');
}

export function distinct<T extends { readonly id: HostId }>(hosts: readonly T[]): readonly T[] {
  return [...new Map(hosts.map((host) => [host.id, host])).values()];
}
