/**
 * The SWIM liveness messages, as plain values that can be encoded in CBOR. Keys have one letter because these messages
 * make up most of an idle cluster's traffic. The keys 't' and 'v' are reserved for the caller's frame.
 *
 * For forward compatibility, the parser ignores unknown keys and unknown kinds of rumors.
 */
import { hex, unhex, type NodeId } from '../../crdt/ids.ts';
import type { Liveness } from '../../crdt/model.ts';
import { isRecord } from '../../crdt/json.ts';

/** A gossiped claim about one member's liveness. For 'suspect' and 'dead', `from` is the node that made the claim. */
export interface Rumor {
  readonly node: NodeId;
  readonly status: Liveness;
  readonly incarnation: number;
  readonly from: NodeId | null;
}

/** Every message also carries rumors, in `r`. */
export type Message = { readonly r: readonly Rumor[] } &
  /** Requests an acknowledgment with the sequence number `q`. `i` is the sender's SWIM incarnation number. */
  (
    | { readonly k: 'ping'; readonly q: number; readonly i: number }
    /** Responds to a ping. For an indirect probe, `n` is the probed member and `i` is that member's incarnation. */
    | { readonly k: 'ack'; readonly q: number; readonly i: number; readonly n: NodeId | null }
    /** Asks the receiver to probe member `n` on the sender's behalf. */
    | { readonly k: 'ask'; readonly q: number; readonly n: NodeId }
    /**
     * Sent by a node that was asked to probe a member on another node's behalf, to report that the member did not
     * respond.
     */
    | { readonly k: 'nack'; readonly q: number }
    | { readonly k: 'gossip' }
    /** The sender's view of all members, or a sample of them. Sent on connect and then periodically. */
    | { readonly k: 'sync'; readonly i: number }
  );

/** A message in the form in which it is encoded as CBOR. */
export type SwimBody = Readonly<Record<string, unknown>>;

/** A message with more liveness updates than this is rejected. */
export const rumorsPerMessageMax = 64;
/**
 * The highest accepted SWIM incarnation number. A correct node never counts this far, and the limit ensures that adding
 * 1 still gives an exact integer.
 */
export const incarnationMax = 2 ** 48;

const statusCodes = ['alive', 'suspect', 'dead', 'left'] as const satisfies readonly Liveness[];

export function toBody(message: Message): SwimBody {
  const body: Record<string, unknown> = { ...message };
  if (message.r.length === 0) delete body['r'];
  else body['r'] = message.r.map(toWire);
  if ('n' in message) {
    if (message.n === null) delete body['n'];
    else body['n'] = unhex(message.n);
  }
  return body;
}

/** Parses a membership message, or returns null if it is invalid. Never throws on input from a peer. */
export function parseBody(body: unknown): Message | null {
  if (!isRecord(body)) return null;
  const r = parseRumors(body['r']);
  const q = parseCount(body['q']);
  const i = parseCount(body['i']);
  const n = parseNode(body['n']);
  if (r === null) return null;
  switch (body['k']) {
    case 'ping':
      return q === null || i === null ? null : { k: 'ping', q, i, r };
    case 'ack':
      return q === null || i === null || (body['n'] !== undefined && n === null)
        ? null
        : { k: 'ack', q, i, n, r };
    case 'ask':
      return q === null || n === null ? null : { k: 'ask', q, n, r };
    case 'nack':
      return q === null ? null : { k: 'nack', q, r };
    case 'gossip':
      return { k: 'gossip', r };
    case 'sync':
      return i === null ? null : { k: 'sync', i, r };
    default:
      return null;
  }
}

function toWire(rumor: Rumor): readonly unknown[] {
  const claim = [unhex(rumor.node), statusCodes.indexOf(rumor.status), rumor.incarnation];
  return rumor.from === null ? claim : [...claim, unhex(rumor.from)];
}

function parseRumors(value: unknown): Rumor[] | null {
  if (value === undefined) return [];
  if (!Array.isArray(value) || value.length > rumorsPerMessageMax) return null;
  const out: Rumor[] = [];
  for (const claim of value as unknown[]) {
    if (!Array.isArray(claim)) return null;
    const [nodeBytes, code, count, fromBytes] = claim as unknown[];
    const node = parseNode(nodeBytes);
    const incarnation = parseCount(count);
    if (node === null || incarnation === null) return null;
    const status = statusCodes[code as number];
    if (status !== undefined) out.push({ node, status, incarnation, from: parseNode(fromBytes) });
  }
  return out;
}

function parseNode(value: unknown): NodeId | null {
  return value instanceof Uint8Array && value.length === 32 ? (hex(value) as NodeId) : null;
}

function parseCount(value: unknown): number | null {
  if (typeof value !== 'number' || !Number.isInteger(value)) return null;
  return value >= 0 && value <= incarnationMax ? value : null;
}
