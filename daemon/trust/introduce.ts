/**
 * Lets a member prove its membership to another member that does not know it yet.
 *
 * Members reject connections from unknown keys. If a member was offline while a new host joined, and can reach only
 * that host, it would reject the host forever. The rejected host therefore sends its admission chain over HTTPS: its
 * signed member record, the invitation, session and operator that authorized it, and the same for each admitting host
 * back to the first one. Only this chain is accepted from an unauthenticated client, and only if it starts at a current
 * member and contains no removed host.
 *
 * A host that was removed while offline does the same, and receives its signed removal in response.
 */
import { z } from 'zod';
import { hex, type NodeId } from '../../crdt/ids.ts';
import { openAs, signedBytes, type MemberRecord, type SignedBytes } from '../../crdt/records.ts';
import { systemCrypto } from '../base/crypto.ts';
import { ClusterError, invalid } from '../base/errors.ts';
import { postToPeer } from './join-client.ts';
import { issuerKey, recordKey, type Summary, proofOf, proofOfRemoval, summarize } from './proof.ts';
import type { RosterAccess } from './roster-access.ts';
import { base64, fromBase64 } from './text-forms.ts';

export const introducePath = '/api/v1/join/introduce';
const recordsMax = 512;
export const introduceBodyBytesMax = 1 << 20;

const answerSchema = z.looseObject({
  removal: z
    .array(z.string().max(64 << 10))
    .max(16)
    .default([]),
});
export const introduceBodySchema = z.looseObject({
  records: z.array(z.string().max(64 << 10)).max(recordsMax),
});

export interface IntroduceAnswer {
  /** The number of records that were new to the receiving member. */
  readonly added: number;
  /** The Base64-encoded records that prove that the requesting host was removed. Omitted if it was not removed. */
  readonly removal?: readonly string[];
}

/**
 * Sends the signed records that prove this host's membership to a member that rejects its connections. Returns the
 * records of this host's removal, or [] if it was not removed. Throws JOIN_REFUSED, RATE_LIMITED or a connection error.
 */
export async function introduce(options: {
  readonly roster: RosterAccess;
  readonly self: NodeId;
  /** The 'address:port' of the member's HTTPS API. */
  readonly peer: string;
  readonly caPem: string;
  readonly signal?: AbortSignal;
}): Promise<readonly SignedBytes[]> {
  const records = proofOf(options.roster, options.self).map(base64);
  const answer = await postToPeer(options, options.peer, introducePath, { records });
  const { removal } = answerSchema.parse(answer);
  return removal.map(fromBase64);
}

export interface Introduced {
  /** The number of records that were new to the receiving member. */
  readonly added: number;
  /** Set if the requesting host was removed from the cluster. Contains the records that prove the removal. */
  readonly removed?: { readonly node: NodeId; readonly proof: readonly SignedBytes[] };
}

/**
 * Verifies and stores the signed records with which an unknown host proves its membership. Throws JOIN_REFUSED or
 * INVALID.
 */
export function acceptIntroduction(roster: RosterAccess, body: unknown): Introduced {
  const parsed = introduceBodySchema.safeParse(body);
  if (!parsed.success) throw invalid('records: expected a list of records');
  const records = parsed.data.records.map(fromBase64);
  const node = lastHostInChain(records.flatMap((one) => openAs('member', one)?.record ?? []));
  if (node !== null && roster.isRemoved('member', node) !== null)
    return { added: 0, removed: { node, proof: proofOfRemoval(roster, node) } };
  const chain = node === null ? null : chainTo(roster, node, records);
  if (chain === null) {
    throw new ClusterError('JOIN_REFUSED', {
      reason: 'this host was not admitted by any known member of the cluster',
      todo: 'join with an invitation',
    });
  }
  let added = 0;
  for (const signed of chain) if (roster.add(signed).kind === 'added') added++;
  return { added };
}

/**
 * Returns the records that prove that the given host was admitted by a current member, directly or through other hosts,
 * in the order in which they must be stored. Returns null if a record is missing or invalid.
 */
function chainTo(
  roster: RosterAccess,
  node: NodeId,
  records: readonly SignedBytes[],
): readonly SignedBytes[] | null {
  const summaries = records.flatMap((signed) => summarize(signed) ?? []);
  const shown = new Map(summaries.map((one) => [recordKey(one), one]));
  const chain: SignedBytes[] = [];
  for (let at = node; !roster.isMember(at);) {
    const name = `member/${at}`;
    const signed = shown.get(name)?.signed;
    const member = signed === undefined ? null : openAs('member', signed);
    // Use each record only once. Otherwise two members that admitted each other would cause an endless loop.
    shown.delete(name);
    const by = member?.record.admittedBy;
    if (member === null || by === undefined || roster.isRemoved('member', at) !== null) return null;
    if (!systemCrypto.verify(by, signedBytes(member.payload), member.signature)) return null;
    chain.unshift(...issuerChain(shown, `invite/${member.record.invite}`), member.signed);
    at = hex(by) as NodeId;
  }
  return chain;
}

/**
 * Collects the records needed to verify an invitation: the session that signed it, that session's operator, and the
 * operators who added them.
 */
function issuerChain(shown: Map<string, Summary>, name: string): readonly SignedBytes[] {
  const summary = shown.get(name);
  if (summary === undefined) return [];
  shown.delete(name);
  return [...issuerChain(shown, issuerKey(summary)), summary.signed];
}

/**
 * Finds the sender in a chain of join records, in which each host was admitted by the previous one. The sender is the
 * host that admitted none of the others.
 */
function lastHostInChain(shown: readonly MemberRecord[]): NodeId | null {
  const admitters = new Set(shown.map(({ admittedBy }) => hex(admittedBy ?? new Uint8Array())));
  const last = shown.find(({ hostKey }) => !admitters.has(hex(hostKey)));
  return last === undefined ? null : (hex(last.hostKey) as NodeId);
}
