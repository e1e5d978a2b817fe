/** The operations behind the `check` commands. */
import { hash } from 'node:crypto';
import { listed } from '../../crdt/listed.ts';
import type { HostView } from '../../crdt/model.ts';
import { agentKey } from './agent/agent.ts';
import { matchesText } from './agent/log-watch.ts';
import {
  type CheckAccepted,
  type CheckDiff,
  type CheckHostRow,
  type CheckList,
  type CheckRunAnswer,
  type HostCheckState,
  checkStates,
} from './answers.ts';
import commands from './commands.ts';
import { checksOf, isComparing, type HostCheck } from './definitions.ts';
import { changesBetween, loadListing } from './listing.ts';
import { acceptPointer } from './schema.ts';
import {
  checkingHosts,
  describeSystem,
  noResult,
  reportOf,
  statusOf,
  type HostResult,
} from './status.ts';
import { ClusterError, reasonOf, refuse, isoTime } from '../../daemon/sdk/basics.ts';
import {
  memberOf,
  editDocument,
  callOf,
  runOn,
  handle,
  pollUntil,
  type Operation,
  type OperationContext,
  type HostTools,
} from '../../daemon/sdk/operations.ts';
import { findHost, selfHost } from '../../daemon/sdk/cluster.ts';

interface Selection {
  readonly name: string;
  readonly onHost?: string | undefined;
}

function byState(a: { state: HostCheckState }, b: { state: HostCheckState }): number {
  return checkStates.indexOf(a.state) - checkStates.indexOf(b.state);
}

export function checkOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['check ls'], (context, { onHost }) => listChecks(context, onHost)),
    handle(commands['check run'], (context, given) => runCheck(context, given, given.text)),
    handle(commands['check diff'], (context, given) => diff(context, given, given.max)),
    handle(commands['check accept'], (context, given) => accept(context, given, given.id)),
    handle(commands['check probe'], async (context, { name }) => {
      const host = selfHost(memberOf(context));
      const { check } = select(context, { name, onHost: host.name });
      const { result, output } = await tools.plugin(agentKey).run(check);
      return { ...hostRow({ host, result }), ...(context.isAdmin === true && { output }) };
    }),
  ];
}

function hostRow({ host, result }: HostResult): CheckHostRow {
  const state = result.failures > 0 && result.state !== 'failing' ? 'retrying' : result.state;
  const isOffline = host.liveness === 'dead';
  return {
    host: host.name,
    state: isOffline ? 'unknown' : state,
    reason: isOffline
      ? `the host is offline; last result: ${result.reason || state}`
      : result.reason,
    ranAt: result.ranMs === 0 ? null : isoTime(result.ranMs),
    tookMs: result.tookMs,
    hasChanges: result.current !== result.accepted,
  };
}

function hostFilter(
  context: OperationContext,
  name: string | undefined,
): (host: HostView) => boolean {
  const only = name === undefined ? null : findHost(memberOf(context), name);
  return ({ id }) => only === null || only.id === id;
}

function listChecks(context: OperationContext, onHost: string | undefined): CheckList {
  const [node, isSelected] = [memberOf(context), hostFilter(context, onHost)];
  const checks = checksOf(node).map((check) => {
    const { results, failing } = statusOf(node, check);
    const hosts = results
      .filter(({ host }) => isSelected(host))
      .map(hostRow)
      .toSorted(byState);
    // A URL check passes while only a minority of its hosts fails.
    const worst = hosts.find(({ state }) => state !== 'failing' || failing.length > 0) ?? hosts[0];
    const state = worst?.state ?? (check.enabled === false ? 'disabled' : 'skipped');
    const { name, form, required } = check;
    return { name, form, state, isRequired: required === true, hosts };
  });
  const systems = checkingHosts(node)
    .filter(isSelected)
    .map((host) => ({
      host: host.name,
      details: describeSystem(node, host, context.clock.wallMs()),
    }));
  return { checks: checks.toSorted(byState), systems };
}

function select(
  context: OperationContext,
  { name, onHost }: Selection,
): { check: HostCheck; results: readonly HostResult[] } {
  const [node, isSelected] = [memberOf(context), hostFilter(context, onHost)];
  const check = checksOf(node).find((one) => one.name === name);
  if (check === undefined)
    throw new ClusterError('NOT_FOUND', { kind: 'check', name, list: 'trellis check ls' });
  const results = statusOf(node, check).results.filter(({ host }) => isSelected(host));
  if (results.length > 0) return { check, results };
  refuse(`check ${name} does not run on ${onHost ?? 'any host'}`, 'see `trellis check ls`');
}

async function runCheck(
  context: OperationContext,
  given: Selection,
  line: string | undefined,
): Promise<CheckRunAnswer> {
  const { check, results } = select(context, given);
  if (line !== undefined) {
    if (check.form === 'log') return { hosts: [], matches: matchesText(check, line) };
    throw new ClusterError('USAGE', {
      reason: `--line needs a log check, and ${check.name} is not one`,
      command: 'check run',
    });
  }
  const call = callOf('check/probe', { name: check.name });
  const rows = results.map(async ({ host, result }): Promise<CheckHostRow> => {
    if (host.liveness === 'dead') return hostRow({ host, result });
    try {
      const row = await runOn(context, host, call);
      const sinceMs = Date.parse(row.ranAt ?? '');
      await waitForResult(context, check, host, ({ ranMs }) => ranMs >= sinceMs);
      return row;
    } catch (error) {
      return { ...hostRow({ host, result }), state: 'unknown', reason: reasonOf(error) };
    }
  });
  return { hosts: await Promise.all(rows) };
}

/** Waits until a host's new result has arrived here, so that the next command sees it. */
function waitForResult(
  context: OperationContext,
  { id, name }: HostCheck,
  host: HostView,
  isNew: (result: HostResult['result']) => boolean,
): Promise<true> {
  return pollUntil(context, {
    timeoutMs: 20_000,
    check: () => isNew(reportOf(memberOf(context), host).results[id] ?? noResult) || null,
    timedOut: () => ({
      what: `waiting for ${host.name} to report check ${name}`,
      todo: 'run `trellis check ls` later',
    }),
  });
}

function selectChanged(
  context: OperationContext,
  given: Selection,
): { check: HostCheck; changed: readonly HostResult[]; id: string } {
  const { check, results } = select(context, given);
  if (!isComparing(check))
    throw new ClusterError('CONFLICT', {
      reason: `check ${check.name} does not compare files, hardware or output`,
      todo: `to acknowledge a failure, run \`trellis alert ack check-failed:${check.name}\``,
    });
  const changed = results.filter(({ result }) => result.current !== result.accepted);
  const hashes = changed.map(({ host, result }) => [host.id, result.accepted, result.current]);
  return { check, changed, id: hash('sha256', hashes.join()).slice(0, 16) };
}

async function diff(context: OperationContext, given: Selection, max: number): Promise<CheckDiff> {
  const { changed, id } = selectChanged(context, given);
  const compare = async ({ host: { name: host }, result }: HostResult) => {
    const [before, after] = await Promise.all(
      [result.accepted, result.current].map((one) => loadListing(context, one)),
    );
    if (!before || !after)
      return {
        host,
        changes: [],
        note: 'the changes are unknown, because no online host has the listings',
      };
    const all = changesBetween(before, after);
    const note =
      all.length > max
        ? `${all.length - max} more changes; show them with \`trellis check diff ${given.name} --max ${all.length}\``
        : '';
    return { host, changes: all.slice(0, max), note };
  };
  // One host at a time, because listings can be large.
  const hosts: CheckDiff['hosts'][number][] = [];
  for (const one of changed) hosts.push(await compare(one));
  const unchecked = select(context, given)
    .results.filter(({ result }) => result.current === result.accepted)
    .filter(({ result }) => result.state !== 'ok' || result.failures > 0)
    .map(({ host }) => host.name);
  return { id, hosts, unchecked };
}

async function accept(
  context: OperationContext,
  given: Selection,
  seenId: string | undefined,
): Promise<CheckAccepted> {
  const { check, changed, id } = selectChanged(context, given);
  if ((seenId ?? id) !== id)
    throw new ClusterError('CONFLICT', {
      reason: 'the changes are not the ones that were shown, so nothing was accepted',
      todo: `review them with \`trellis check diff ${check.name}\``,
    });
  const hosts = changed.map(({ host }) => host.name);
  const puts = changed.map(({ host, result }) => ({
    object: 'settings' as const,
    pointer: acceptPointer(check.id, host.id),
    value: `${result.accepted} ${result.current}`,
  }));
  if (puts.length > 0)
    await editDocument(context, {
      message: `accept check ${check.name} on ${listed(hosts)}`,
      puts,
    });
  for (const { host, result } of changed)
    if (host.liveness === 'alive')
      await waitForResult(context, check, host, ({ accepted }) => accepted === result.current);
  return { id, hosts };
}
