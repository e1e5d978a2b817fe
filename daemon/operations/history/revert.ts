/** Reverts an operator's changes: either all of them, or only those signed by some of their logins. */
import { hex, type HostId, type SessionId } from '../../../crdt/ids.ts';
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import { hostNames } from '../../member/host-names.ts';
import { envDoc, type ChangeBy, type NodeApi } from '../../node-api.ts';
import type { RosterSession } from '../../trust/roster-access.ts';
import type { ChangeRow } from '../../answers/history.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { isoTime } from '../../base/format-time.ts';
import { clusterOf, type ClusterAccess, type Lifecycle } from '../cluster/lifecycle.ts';
import { editAndPlan } from '../planning/planning.ts';
import { revertible } from './revertible.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { operatorCommands } from '../../commands/core/operators.ts';
import { refuse } from '../../base/errors.ts';
import { notFound } from '../../base/only-match.ts';

const idCharsMin = 4;

export function revertOperation(lifecycle: Lifecycle): Operation {
  return handle(operatorCommands['operator revert'], async (context, request) => {
    const cluster = clusterOf(lifecycle);
    const node = nodeOf(context, request);
    const meant = sessionsOf(cluster, context, request);
    const from = request.sinceMs === undefined ? 0 : context.clock.wallMs() - request.sinceMs;
    const all = node
      .changesBy(({ session, atWallMs }) => meant.has(session) && atWallMs >= from)
      .filter(({ doc }) => doc === envDoc(node));
    const changes = revertible(all, node.reader(envDoc(node)), node.envView());
    const kept = all.length - changes.length;
    const rows = changes.map((change) => changeRow(node, change, meant));
    const dryRunFlag = request.dryRun ? { dryRun: true as const } : {};
    if (changes.length === 0) return { hash: null, changed: 0, changes: rows, kept, ...dryRunFlag };
    const answer = await editAndPlan(context, request, {
      message: `revert changes by ${request.name}`,
      puts: changes.map(({ object, pointer, before }) => ({ object, pointer, value: before })),
    });
    return { ...answer, changes: rows, kept };
  });
}

/**
 * Returns the sessions whose changes are to be reverted. A selected login includes its sessions on all hosts, because
 * an attacker who stole it can claim to be on another host. Selecting the caller's current login is an error, except in
 * a dry run: running the command twice would otherwise revert the revert.
 */
function sessionsOf(
  cluster: ClusterAccess,
  { caller }: OperationContext,
  { name, host, login, dryRun }: ParamsOf<(typeof operatorCommands)['operator revert']>,
): ReadonlyMap<SessionId, RosterSession> {
  const { roster } = cluster;
  const keys = new Set(
    roster.operatorsEver().flatMap((one) => (one.name === name ? [hex(one.publicKey)] : [])),
  );
  if (keys.size === 0) throw notFound('operator', name);
  const hosts = host === undefined ? null : hostsNamed(cluster, host);
  const isMeant = (one: RosterSession): boolean =>
    keys.has(one.operatorKey) &&
    (hosts === null || hosts.has(one.host)) &&
    (login === undefined || one.id.startsWith(login));
  const asking = caller.session === null ? null : roster.session(caller.session.id);
  if (!dryRun && asking !== null && isMeant(asking))
    refuse(
      'this would also revert the edits made by your current login',
      `select another host with --host or another login with --login; \`trellis operator revert ${name} --dry-run\` lists both`,
    );
  const sessions = roster.sessions();
  const logins = new Set(sessions.filter(isMeant).map(({ loginKey }) => loginKey));
  if (login !== undefined && logins.size === 0)
    throw notFound('login', login, `trellis operator revert ${name} --dry-run`);
  const all = sessions.filter(({ loginKey }) => logins.has(loginKey));
  return new Map(all.map((one) => [one.id, one]));
}

/** Finds hosts by name or ID prefix, including removed hosts. */
function hostsNamed({ roster, node }: ClusterAccess, host: string): ReadonlySet<HostId> {
  const found = [
    ...node.allHosts(),
    ...roster.membersEver().map(({ record }) => ({ id: record.hostId, name: record.name })),
  ].filter(({ id, name }) => name === host || (host.length >= idCharsMin && id.startsWith(host)));
  if (found.length === 0) throw notFound('host', host);
  return new Set(found.map(({ id }) => id as HostId));
}

function changeRow(
  node: NodeApi,
  { object, pointer, now, before, session, atWallMs }: ChangeBy,
  sessions: ReadonlyMap<SessionId, RosterSession>,
): ChangeRow {
  const reader = node.reader(envDoc(node));
  const name = object === 'settings' || object === 'names' ? object : reader.leaf(object, '/name');
  const host = sessions.get(session)?.host ?? '';
  return {
    field: `${typeof name === 'string' ? name : object}${pointer}`,
    now: formatValue(now),
    before: formatValue(before),
    at: isoTime(atWallMs),
    host: hostNames(node).get(host) ?? host.slice(0, 12),
    login: session.slice(0, 8),
  };
}

/** Formats a field's value as text, or returns null if it is not set. */
function formatValue(value: LeafValue): string | null {
  return value === null ? null : typeof value === 'string' ? value : JSON.stringify(value);
}
