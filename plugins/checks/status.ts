/** Combines the hosts' results into the status of each check. */
import type { HostView } from '../../crdt/model.ts';
import { count } from '../../crdt/listed.ts';
import { checksOf, isOnHost, probersMax, runnersOf, type HostCheck } from './definitions.ts';
import { checksTopic, type Report, type Result, resultShape, noReport } from './report.ts';
import { checksLevel } from './schema/kind.ts';
import type { Hash } from '../../crdt/ids.ts';
import { isWitness } from '../../crdt/witness-hosts.ts';
import { envMembers, type NodeApi } from '../../daemon/sdk/cluster.ts';
import { isoTime } from '../../daemon/sdk/basics.ts';

export interface HostResult {
  readonly host: HostView;
  readonly result: Result;
}

export interface CheckStatus {
  readonly check: HostCheck;
  readonly results: readonly HostResult[];
  /** Empty unless the check fails. An offline host counts with its last result. */
  readonly failing: readonly HostResult[];
}

export const noResult: Result = resultShape.parse({});

export function reportOf(node: NodeApi, host: HostView): Report {
  return node.fact(checksTopic, host.node)?.value ?? noReport;
}

/** Leaves out the hosts whose release has no checks. */
export function checkingHosts(node: NodeApi): readonly HostView[] {
  return envMembers(node).filter(({ level = checksLevel }) => level >= checksLevel);
}

export function statusOf(node: NodeApi, check: HostCheck): CheckStatus {
  const hosts = checkingHosts(node).filter((host) => isOnHost(check, host));
  const all = hosts.map((host) => ({
    host,
    result: reportOf(node, host).results[check.id] ?? noResult,
  }));
  const isFailing = ({ result }: HostResult): boolean => result.state === 'failing';
  if (check.form !== 'url') return { check, results: all, failing: all.filter(isFailing) };
  const probers = runnersOf(check, hosts);
  const own = all.filter(({ host }) => probers.includes(host));
  // The last result of an offline host counts until its successor has one.
  const voters = [...own, ...all.filter(({ host }) => host.liveness === 'dead')]
    .filter(({ result }) => result.state !== 'pending')
    .slice(0, probers.length || probersMax);
  const failing = voters.filter(isFailing);
  const hasMajority = failing.length * 2 > (probers.length || voters.length);
  return { check, results: [...new Set([...own, ...voters])], failing: hasMajority ? failing : [] };
}

/** Runs every second, so it evaluates only the checks that fail somewhere. */
export function failingChecks(node: NodeApi): readonly CheckStatus[] {
  const ids = new Set<string>();
  for (const { value } of node.facts(checksTopic))
    for (const [id, { state }] of Object.entries(value.results))
      if (state === 'failing') ids.add(id);
  return checksOf(node)
    .flatMap((check) => (ids.has(check.id) ? statusOf(node, check) : []))
    .filter(({ failing }) => failing.length > 0);
}

/** Returns the hardware hash, the system's age and the pending updates, as far as they are known. */
export function describeSystem(
  node: NodeApi,
  host: HostView,
  nowMs: number,
): Record<string, string> {
  const { results, installedMs, updates } = reportOf(node, host);
  const age = (ms: number): string =>
    count(Math.max(0, Math.floor((nowMs - ms) / 86_400_000)), 'day');
  const { current, accepted } = results['hardware'] ?? noResult;
  return {
    ...(current !== '' && {
      hardware: current.slice(0, 12) + (current === accepted ? '' : ' (changed)'),
    }),
    ...(installedMs > 0 && {
      installed: `${isoTime(installedMs).slice(0, 10)} (${age(installedMs)} ago)`,
    }),
    ...(updates !== null && {
      updates: `${updates.all} pending, ${updates.security} for security (package lists are ${age(updates.listsMs)} old)`,
    }),
  };
}

/** Returns the listings of this host and, unless it is a witness, of the two that follow it by name. */
export function listingsToKeep(node: NodeApi): readonly Hash[] {
  const hosts = checkingHosts(node);
  const index = hosts.findIndex(({ id }) => id === node.self.host);
  const results = [...hosts, ...hosts]
    .slice(index, index + (isWitness(hosts[index] ?? {}) ? 1 : 3))
    .flatMap((host) => Object.values(reportOf(node, host).results));
  const hashes = results.flatMap(({ accepted, current }) => [accepted, current]);
  return [...new Set(hashes)].filter(Boolean) as Hash[];
}
