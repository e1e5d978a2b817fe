/**
 * Selects the signed records that prove membership to a host that does not know the members yet. Each signer's record
 * comes before the records that it signed.
 */
import { hex, type NodeId } from '../../crdt/ids.ts';
import { open, type RecordKind, type SignedBytes, openAs } from '../../crdt/records.ts';
import { sessionIdOf } from './identity.ts';
import type { RosterAccess } from './roster-access.ts';
import { memoized } from '../../crdt/memoized.ts';

/**
 * The maximum length of the chain of admitting hosts that is sent as proof of membership. A member that missed more
 * joins than this must learn about them from other members.
 */
const chainMax = 64;

/**
 * Returns the records that a new host needs to verify every member and removal. Other sessions and unused invitations
 * arrive later through normal replication.
 */
export function proofOfAll(roster: RosterAccess): readonly SignedBytes[] {
  const used = new Set(roster.membersEver().map(({ record }) => record.invite));
  const all = summaries(roster);
  const isShown = (one: Summary): boolean =>
    one.kind !== 'session' && (one.kind !== 'invite' || used.has(one.id));
  const sessions = new Set(all.filter(isShown).map(({ signer }) => signer));
  return inOrder(
    all.filter((one) => (one.kind === 'session' ? sessions.has(one.id) : isShown(one))),
  );
}

/**
 * Returns the records that prove a host's membership: its member record, the invitation, session and operator that
 * authorized it, and the same for each host in the chain that admitted it.
 */
export function proofOf(roster: RosterAccess, node: NodeId): readonly SignedBytes[] {
  const members = new Map(roster.membersEver().map((member) => [member.node, member.record]));
  const shown = new Set<string>();
  const wanted = new Set<string>();
  for (let at: NodeId | null = node; at !== null && shown.size < chainMax;) {
    const record = members.get(at);
    if (record === undefined || shown.has(at)) break;
    shown.add(at);
    wanted.add(`member/${at}`).add(`invite/${record.invite}`);
    at = record.admittedBy === undefined ? null : (hex(record.admittedBy) as NodeId);
  }
  const all = summaries(roster);
  const byKey = Map.groupBy(all, recordKey);
  // The loop also visits the keys that it adds.
  for (const key of wanted) for (const one of byKey.get(key) ?? []) wanted.add(issuerKey(one));
  return inOrder(all.filter((one) => wanted.has(recordKey(one))));
}

/**
 * Returns a member's removal record and the session that signed it, to be sent to the removed member. The operator's
 * record is omitted, because it contains their encrypted key and the member already knows the operator.
 */
export function proofOfRemoval(roster: RosterAccess, node: NodeId): readonly SignedBytes[] {
  const all = summaries(roster);
  const removals = all.filter(({ kind, id }) => kind === 'removal' && id === node);
  const signers = new Set(removals.map(({ signer }) => signer));
  return inOrder([
    ...all.filter(({ kind, id }) => kind === 'session' && signers.has(id)),
    ...removals,
  ]);
}

/** Returns the cluster's signed founding record, or null if this host does not have it yet. */
export function signedAuthority(roster: RosterAccess): SignedBytes | null {
  // No other record can be verified without it, so it is always accepted first.
  const [first = null] = roster.records().values();
  return first;
}

export function signedInvite(roster: RosterAccess, invite: string): SignedBytes {
  return summaries(roster).find(({ kind, id }) => kind === 'invite' && id === invite)!.signed;
}

export interface Summary {
  readonly kind: RecordKind;
  /** The identifier by which other records refer to this one: a host key, operator key, session ID or invitation ID. */
  readonly id: string;
  /** The session that signed the record, or '' if it was not signed by a session. */
  readonly signer: string;
  readonly signed: SignedBytes;
}

export function recordKey({ kind, id }: Summary): string {
  return `${kind}/${id}`;
}

/** Returns the key of the record that verifies this one: the operator of a session, and otherwise the signing session. */
export function issuerKey({ kind, signer, signed }: Summary): string {
  if (kind !== 'session') return `session/${signer}`;
  const login = openAs('login', openAs('session', signed)!.record.login);
  return `operator/${login === null ? '' : hex(login.record.operator)}`;
}

/** A cache of parsed membership records, so that each join does not have to parse them all again. */
const summaryOf = memoized(summarize);

function summaries(roster: RosterAccess): readonly Summary[] {
  return [...roster.records().values()].flatMap((signed) => summaryOf(signed) ?? []);
}

export function summarize(signed: SignedBytes): Summary | null {
  const record = open(signed)?.record;
  if (record === undefined) return null;
  const summary = (id: string, signer = ''): Summary => ({ kind: record.kind, id, signer, signed });
  if (record.kind === 'authority') return summary(record.clusterId);
  if (record.kind === 'operator') return summary(hex(record.publicKey), record.signedBy);
  if (record.kind === 'session') return summary(sessionIdOf(record.sessionKey));
  if (record.kind === 'invite') return summary(record.id, record.session);
  if (record.kind === 'member') return summary(hex(record.hostKey));
  if (record.kind !== 'removal') return null;
  return summary(record.id, record.by === 'self' || record.by === 'authority' ? '' : record.by);
}

const order: readonly RecordKind[] = [
  'authority',
  'operator',
  'session',
  'invite',
  'member',
  'removal',
];

function inOrder(all: readonly Summary[]): readonly SignedBytes[] {
  return order.flatMap((kind) =>
    all.filter((one) => one.kind === kind).map(({ signed }) => signed),
  );
}
