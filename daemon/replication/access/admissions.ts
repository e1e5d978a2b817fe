/**
 * Determines which of the hosts that ever joined are current members. A member has not been removed, is within its
 * invitation's use limit, has a unique host ID, and was admitted by an authorized host. The result depends only on the
 * signed membership records, so every host agrees.
 *
 * If an invitation was used by too many hosts, the latest are excluded. A host whose join was confirmed by a quorum
 * takes precedence over one admitted by a single member.
 */
import { compareText } from '../../../crdt/codec.ts';
import { hex, type Hash, type HostId, type NodeId, type SessionId } from '../../../crdt/ids.ts';
import type { InviteRecord, MemberRecord } from '../../../crdt/records.ts';
import type { HashedRecord, Signer, Authorization } from './authorization.ts';
import { permissionToInvite, sponsorsOf } from './rental-grants.ts';

const namedMax = 8;

export interface MemberEntry {
  readonly node: NodeId;
  readonly host: HostId;
  readonly record: MemberRecord;
  readonly hash: Hash;
}

export interface AdmissionRecords {
  /** The signed join records for each host key. There can be several if a host joined through two members at once. */
  readonly members: ReadonlyMap<NodeId, readonly MemberEntry[]>;
  readonly invites: ReadonlyMap<string, HashedRecord<InviteRecord>>;
  readonly authorization: Authorization;
  signer(session: SessionId): Signer | null;
}

export interface Admitted {
  /** The current members, sorted by node ID. */
  readonly active: ReadonlyMap<NodeId, MemberEntry>;
  /** Hosts that are excluded until an operator removes them or invites them again. */
  readonly quarantined: readonly MemberEntry[];
}

export function admitted(records: AdmissionRecords): Admitted {
  const isValid = admissionCheck(records);
  const active = new Map<NodeId, MemberEntry>();
  const uses = new Map<string, number>();
  const hosts = new Set<HostId>();
  const left: MemberEntry[] = [];
  const entries = [...records.members.values()].flatMap((all) => {
    const sorted = all.toSorted(byRank);
    return sorted.find(isValid) ?? sorted[0] ?? [];
  });
  for (const entry of entries.toSorted(byRank)) {
    const { invite } = entry.record;
    const counts = isValid(entry);
    const used = invite === undefined ? 0 : (uses.get(invite) ?? 0) + 1;
    // A removed host still counts as a use of its invitation, but a host whose admission is invalid does not.
    if (invite !== undefined && counts) uses.set(invite, used);
    const allowed =
      invite === undefined ? Infinity : (records.invites.get(invite)?.record.uses ?? 0);
    if (records.authorization.removalOf('member', entry.node) !== null) continue;
    if (!counts || used > allowed || hosts.has(entry.host)) {
      left.push(entry);
    } else {
      active.set(entry.node, entry);
      hosts.add(entry.host);
    }
  }
  return {
    active: new Map([...active].toSorted(([a], [b]) => compareText(a, b))),
    quarantined: left,
  };
}

/** Sorts the hosts that created the cluster first, then hosts whose join was confirmed by a quorum, then by join time. */
export function byRank(a: MemberEntry, b: MemberEntry): number {
  return (
    Number(b.record.invite === undefined) - Number(a.record.invite === undefined) ||
    Number(b.record.isAgreed === true) - Number(a.record.isAgreed === true) ||
    a.record.admittedAt - b.record.admittedAt ||
    compareText(a.hash, b.hash)
  );
}

/**
 * Returns a function that checks whether a host was admitted to the cluster by an authorized member. Results are cached
 * because many hosts are admitted by the same few members.
 */
function admissionCheck(records: AdmissionRecords): (entry: MemberEntry) => boolean {
  const { authorization, members, invites } = records;
  const verdicts = new Map<Hash, boolean>();
  return isValid;

  function isValid(entry: MemberEntry): boolean {
    if (!verdicts.has(entry.hash)) {
      // Treat this host's join as invalid while it is being checked, so that two hosts cannot become members by
      // admitting each other.
      verdicts.set(entry.hash, false);
      verdicts.set(entry.hash, isEntitled(entry));
    }
    return verdicts.get(entry.hash) === true;
  }

  function isEntitled({ record, hash }: MemberEntry): boolean {
    const { invite, admittedBy } = record;
    if (invite === undefined || admittedBy === undefined) return true;
    const by = hex(admittedBy) as NodeId;
    const invitation = invites.get(invite);
    if (invitation === undefined) return false;
    const sponsors = sponsorsOf(record, invitation.record);
    if (!sponsors.every((one) => authorization.countsAdmission(...one, hash))) return false;
    const signer = records.signer(invitation.record.session as SessionId);
    const need = permissionToInvite(invitation.record);
    if (signer === null || authorization.countsRecord(signer, need, invitation.hash) === false)
      return false;
    return (members.get(by) ?? []).some(isValid);
  }
}

export function describeExcluded(entries: readonly MemberEntry[]): {
  readonly text: string;
  readonly details: Readonly<Record<string, unknown>>;
} {
  const some = entries.slice(0, namedMax);
  const names = some.map(({ record, node }) => `${record.name} (${node.slice(0, 8)})`).join(', ');
  return {
    text: `hosts excluded from the cluster because their invitation was used up or revoked, the host that admitted them was removed, or their host ID is already in use: ${names}`,
    details: { hosts: some.map(({ node }) => node) },
  };
}
