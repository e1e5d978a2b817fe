/** Operations that list and revoke logins on all hosts. */
import { signerName } from '../../replication/access/session-entry.ts';
import { hex } from '../../../crdt/ids.ts';
import { hostNames } from '../../member/host-names.ts';
import type { EditSession } from '../../node-api.ts';
import { createLoginRevocation, loginsToRevoke } from '../../trust/revocations.ts';
import type { RosterSession } from '../../trust/roster-access.ts';
import type { LoginRow, LogoutAnswer } from '../../answers/operator.ts';
import type { UnheardHost } from '../../answers/unheard-host.ts';
import { askHosts, otherHosts } from '../ask-hosts.ts';
import { handle } from '../handle.ts';
import { isoTime } from '../../base/format-time.ts';
import { sessionOf, type Operation, type OperationContext } from '../operation.ts';
import { clusterOf, type ClusterAccess, type Lifecycle } from '../cluster/lifecycle.ts';
import { clusterCommands } from '../../commands/core/cluster.ts';
import { operatorCommands } from '../../commands/core/operators.ts';
import { callOf } from '../../commands/call.ts';
import { forbidden } from '../environments/access.ts';
import { refuse } from '../../base/errors.ts';
import { notFound } from '../../base/only-match.ts';

export function loginsOperations(lifecycle: Lifecycle, tokens: TokenIssuer): readonly Operation[] {
  return [
    handle(operatorCommands['operator logins'], async (context) => {
      const cluster = clusterOf(lifecycle);
      const here = rowsHere(cluster);
      if (context.caller.via === 'peer') return { logins: here, unheard: [] };
      const hosts = otherHosts(cluster.node, cluster.node.allHosts());
      const { answers, unheard } = await askHosts(context, hosts, callOf('operator/logins', {}));
      const there = answers.flatMap(({ logins }) => logins);
      const signed = rowsOfUnreachable(cluster, unheard, context.clock.wallMs());
      return { logins: [...here, ...there, ...signed], unheard };
    }),
    handle(clusterCommands.logout, async (context, given) => {
      const cluster = clusterOf(lifecycle);
      const { caller } = context;
      if (given.all || given.login !== undefined) {
        const session = sessionOf(context, 'revoking other logins');
        return revokeLogins(cluster, context, session, given.login ?? null);
      }
      if (caller.via === 'socket') {
        const operators = await cluster.logout(given.operator ?? null);
        if (operators.length === 0 && given.operator !== undefined)
          throw notFound('logged-in operator', given.operator, 'trellis operator logins');
        return { operators, next: currentOperator(cluster) };
      }
      const session = sessionOf(context, 'logout');
      if (caller.via === 'https') {
        tokens.revoke(session);
        cluster.sessions.close(session.id);
      }
      return { operators: [session.operator] };
    }),
  ];
}

/**
 * Revokes all of the caller's logins, or the login with the given ID prefix; an admin may revoke another operator's
 * login this way. Every host is contacted, because a login that has not changed anything yet is known only to the host
 * where it was created. The caller's own login is revoked last, because it is needed to sign the other revocations.
 */
async function revokeLogins(
  cluster: ClusterAccess,
  context: OperationContext,
  session: EditSession,
  id: string | null,
): Promise<LogoutAnswer> {
  const { sessions, roster } = cluster;
  const own = roster.session(session.id);
  // The members of a group share a key, but not their logins.
  const isColleague = (one: RosterSession): boolean =>
    one.operatorKey === own?.operatorKey && one.person !== own.person;
  const isMeant = (one: RosterSession): boolean =>
    (id === null ? one.operatorKey === own?.operatorKey : one.id.startsWith(id)) &&
    !isColleague(one);
  const here = sessions
    .list()
    .flatMap((one) => roster.session(one.id) ?? [])
    .filter(isMeant);
  const mayEnd = ({ operatorKey }: RosterSession): boolean =>
    roster.mayRevokeLoginsOf(session.id, operatorKey);
  const toEnd = here.filter(mayEnd);
  const ended = new Map(toEnd.map((one) => endedOf(cluster, one)));
  let refused = here.length - toEnd.length;
  let notReached: readonly UnheardHost[] = [];
  if (context.caller.via !== 'peer') {
    const params = id === null ? { all: true } : { login: id };
    const hosts = otherHosts(cluster.node, cluster.node.allHosts());
    const { answers, unheard } = await askHosts(context, hosts, callOf('operator/logout', params));
    notReached = unheard;
    for (const answer of answers.filter((one) => 'ended' in one)) {
      for (const one of answer.ended) ended.set(one.session ?? one.login, one);
      refused += answer.refused;
    }
    const reason = `revoked by ${session.operator}`;
    const sign = (bytes: Uint8Array): Uint8Array => sessions.sign(session.id, bytes);
    // If a host has already closed the matching browser session, do not also revoke the login that the session was
    // derived from.
    const isOpen = (one: RosterSession): boolean => isMeant(one) && !ended.has(one.id);
    for (const one of loginsToRevoke(roster, session.id, isOpen)) {
      ended.set(...endedOf(cluster, one));
      await cluster.keep(createLoginRevocation(roster, one, { by: session.id, reason, sign }));
    }
    if (id !== null && ended.size === 0) {
      if (refused > 0) throw forbidden(context, "revoke another operator's login");
      if (unheard.length === 0) throw notFound('login', id, 'trellis operator logins');
      const silent = unheard.map((one) => `${one.host} ${one.reason}`).join(', ');
      refuse(
        `login ${id} was not found on any host that responded; ${silent}`,
        `run \`trellis logout --login ${id}\` again when all hosts are online`,
      );
    }
  }
  for (const one of toEnd) if (one.id !== session.id) sessions.close(one.id);
  if (toEnd.some((one) => one.id === session.id)) {
    if (context.caller.via === 'socket') await cluster.logout(session.operator);
    sessions.close(session.id);
  }
  return {
    operators: [...new Set([...ended.values()].map(({ operator }) => operator))],
    ended: [...ended.values()],
    refused,
    notReached,
    ...(context.caller.via === 'socket' ? { next: currentOperator(cluster) } : {}),
  };
}

/**
 * Returns the map entry for a revoked login, keyed by the login's key, or by the session ID if only that session is
 * closed.
 */
function endedOf(
  { roster, sessions }: ClusterAccess,
  one: RosterSession,
): [string, LogoutAnswer['ended'][number]] {
  const login = { login: one.loginKey, operator: nameOf(roster, one) };
  return sessions.endsAlone(one.id)
    ? [one.id, { ...login, session: one.id }]
    : [one.loginKey, login];
}

function nameOf(roster: ClusterAccess['roster'], session: RosterSession): string {
  const record = roster.operatorsEver().find((one) => hex(one.publicKey) === session.operatorKey);
  return record === undefined ? '' : signerName(record, session);
}

/** Returns the operator that commands on this host's local socket run as, or null if no operator is logged in. */
function currentOperator({ sessions }: ClusterAccess): string | null {
  return sessions.current()?.operator ?? null;
}

function rowsHere({ node, sessions }: ClusterAccess): readonly LoginRow[] {
  const host = hostNames(node).get(node.self.host) ?? node.self.host;
  return sessions.list().map(({ id, operator, expiresAtWallMs }) => ({
    id: id.slice(0, 8),
    operator,
    host,
    until: isoTime(expiresAtWallMs),
    isHeard: true,
  }));
}

/** Lists the logins on hosts that did not respond, as far as they are known from changes that they signed. */
function rowsOfUnreachable(
  { node, roster }: ClusterAccess,
  unheard: readonly UnheardHost[],
  nowWallMs: number,
): readonly LoginRow[] {
  const names = hostNames(node);
  const logins = new Map<string, LoginRow>();
  for (const session of roster.sessions()) {
    const { id, loginKey, expiresAtWallMs } = session;
    const host = names.get(session.host) ?? '';
    const isOver = roster.endOf(id) !== null || expiresAtWallMs <= nowWallMs;
    if (isOver || !unheard.some((one) => one.host === host)) continue;
    const until = isoTime(expiresAtWallMs);
    const operator = nameOf(roster, session);
    logins.set(loginKey, { id: id.slice(0, 8), operator, host, until, isHeard: false });
  }
  return [...logins.values()];
}

export interface TokenIssuer {
  /** Issues a bearer token that is valid for the lifetime of the session. */
  issue(session: EditSession): string;
  revoke(session: EditSession): void;
}
