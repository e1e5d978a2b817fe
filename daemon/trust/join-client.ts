/**
 * The client side of joining a cluster. It proves to a member over HTTPS that this host has an invitation code, and
 * receives everything that a new member needs.
 *
 * Everything is verified before use: the connection against the CA certificate that came with the code, the cluster's
 * founding record against that certificate, and the new member record against this host's keys. Peers are tried in
 * order, unless one returns an error that the others would repeat.
 */
import { X509Certificate } from 'node:crypto';
import { request as httpsRequest } from 'node:https';
import { z } from 'zod';
import { equalBytes } from '../../crdt/codec.ts';
import { hex, type ClusterId, type HostId } from '../../crdt/ids.ts';
import { knownLevel } from '../../crdt/levels.ts';
import { consentBytes, openAs, signedBytes } from '../../crdt/records.ts';
import type { MemberRecord, SignedBytes } from '../../crdt/records.ts';
import { systemCrypto } from '../base/crypto.ts';
import { invalid, ClusterError, errorTable, reasonOf, type ErrorCode } from '../base/errors.ts';
import { version } from '../base/version.ts';
import { openAuthority } from './authority.ts';
import { clusterDomain } from './certificates.ts';
import { provenKeyOf } from './codes.ts';
import { proofOfCode, type PresentedCode } from './invites.ts';
import {
  checkAnswerSchema,
  joinAnswerBytesMax,
  joinAnswerSchema,
  joinCheckPath,
  joinPath,
} from './join-wire.ts';
import type { CheckAnswer, JoinAnswer, PeerHint } from './join-wire.ts';
import { base64, fromBase64 } from './text-forms.ts';
import { isKeyOf } from './issuing-key.ts';
import { timeoutOr } from '../net/timeout-signal.ts';

const requestTimeoutMs = 20_000;
const peersMax = 32;
const release = { version, level: knownLevel };

export interface JoinOptions {
  /** The HTTPS APIs of existing members, as 'address:port', '[v6]:port' or 'name:port'. */
  readonly peers: readonly string[];
  readonly caPem: string;
  readonly code: string;
  readonly hostKeySeed: Uint8Array;
  /** This host's ID, or null to let the admitting peer assign one. */
  readonly hostId: HostId | null;
  readonly name: string;
  readonly roles: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /** The multiaddrs on which this host listens for peers. */
  readonly listenAddresses: readonly string[];
  readonly signal?: AbortSignal;
  readonly progress?: (text: string) => void;
}

export interface Joined {
  readonly clusterId: ClusterId;
  readonly clusterName: string;
  readonly hostId: HostId;
  /** This host's member record, with the name, environment and roles that it was given. */
  readonly member: MemberRecord;
  /** The signed membership records that this host must store, in order. Its own member record comes last. */
  readonly records: readonly SignedBytes[];
  readonly caPem: string;
  readonly issuingKeyPem: string;
  readonly peers: readonly PeerHint[];
  /** The address of the peer that admitted this host. */
  readonly peer: string;
}

/** Joins a cluster. Throws INVITE_REFUSED, JOIN_REFUSED, JOIN_UNREACHABLE or INVALID. */
export async function join(options: JoinOptions): Promise<Joined> {
  const keys = systemCrypto.keyPair(options.hostKeySeed);
  return eachPeer(options, async (peer) => {
    options.progress?.(`joining the cluster through ${peer}`);
    const check = await checkAt(options, peer, hex(keys.publicKey));
    const clusterId = check.clusterId as ClusterId;
    const hostId = options.hostId ?? (check.hostId as HostId);
    const { invite } = check;
    const host = { clusterId, hostId, hostKey: keys.publicKey };
    const consent = keys.sign(consentBytes({ ...host, invite }));
    const proof = invite === undefined ? null : proofOfCode(options.code, { ...host, invite });
    const answer = await postToPeer(options, peer, joinPath, {
      v: 1,
      ...presentCode(options.code),
      hostKey: hex(keys.publicKey),
      hostId,
      consent: base64(consent),
      ...(proof === null ? {} : { proof: base64(proof) }),
      name: options.name,
      roles: options.roles,
      meta: options.meta,
      addresses: options.listenAddresses,
      ...release,
    });
    return accept(joinAnswerSchema.parse(answer), { ...host, caPem: options.caPem, peer });
  });
}

/**
 * Returns what to send for an invitation code: only the public key derived from it if the code supports that, so that
 * the responding member never learns the code.
 */
function presentCode(code: string): PresentedCode {
  const codeKey = provenKeyOf(code);
  return codeKey === null ? { code } : { codeKey };
}

async function eachPeer<T>(options: JoinOptions, ask: (peer: string) => Promise<T>): Promise<T> {
  if (options.peers.length === 0) throw invalid('no peer was specified; use --peer ADDR:PORT');
  const failures: string[] = [];
  let refusal: ClusterError | null = null;
  for (const peer of options.peers.slice(0, peersMax)) {
    try {
      return await ask(peer);
    } catch (error) {
      options.signal?.throwIfAborted();
      if (error instanceof ClusterError) {
        if (!mayDifferElsewhere(error)) throw error;
        refusal = error;
      }
      failures.push(`${peer} (${describeFailure(error)})`);
    }
  }
  if (refusal !== null) throw refusal;
  throw new ClusterError('JOIN_UNREACHABLE', { peers: failures });
}

/**
 * Whether another peer might accept the request. The invitation may not have been replicated to this peer yet, or the
 * peer may be busy.
 */
function mayDifferElsewhere(error: ClusterError): boolean {
  if (error.code === 'INVITE_REFUSED') return error.details['refusal'] === 'unknown';
  return errorTable[error.code].http >= 429 && error.code !== 'JOIN_UNREACHABLE';
}

function describeFailure(error: unknown): string {
  if (error instanceof z.ZodError) return 'the response is not from a Trellis API';
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  if (code === 'CERT_NOT_YET_VALID' || code === 'CERT_HAS_EXPIRED')
    return `its certificate is not valid at this host's current time, ${new Date().toISOString()}; check the system clock`;
  if (/CERT|SIGNATURE|ALTNAME|UNSPECIFIED|^ERR_TLS/.test(code)) {
    return `not a member of this cluster: ${reasonOf(error).slice(0, 200)}`;
  }
  return code === '' ? reasonOf(error) : code;
}

/**
 * Asks one peer to validate the code, and verifies that its cluster's founding record is self-signed and contains the CA
 * certificate from the invitation.
 */
async function checkAt(options: JoinOptions, peer: string, hostKey: string): Promise<CheckAnswer> {
  const body = { ...presentCode(options.code), hostKey, name: options.name, ...release };
  const check = checkAnswerSchema.parse(await postToPeer(options, peer, joinCheckPath, body));
  const authority = openAuthority(fromBase64(check.authority), options.caPem);
  if (authority?.record.clusterId === check.clusterId) return check;
  throw new ClusterError('JOIN_REFUSED', {
    reason: 'the peer could not prove that the CA certificate is from its cluster',
    todo: 'get a new invitation from a member that you trust',
  });
}

function accept(
  answer: JoinAnswer,
  ours: { clusterId: ClusterId; hostId: HostId; hostKey: Uint8Array; caPem: string; peer: string },
): Joined {
  const signed = fromBase64(answer.member);
  const opened = openAs('member', signed);
  const member = opened?.record;
  const isOurs =
    opened !== null &&
    member?.admittedBy !== undefined &&
    member.clusterId === ours.clusterId &&
    answer.clusterId === ours.clusterId &&
    member.hostId === ours.hostId &&
    equalBytes(member.hostKey, ours.hostKey) &&
    systemCrypto.verify(member.admittedBy, signedBytes(opened.payload), opened.signature);
  if (!isOurs || !isKeyOf(answer.issuingKey, ours.caPem)) {
    throw new ClusterError('JOIN_REFUSED', {
      reason: "the peer's response does not contain a valid membership for this host",
      todo: 'try another peer, and report this problem',
    });
  }
  return {
    clusterId: ours.clusterId,
    clusterName: answer.clusterName,
    hostId: ours.hostId,
    member,
    records: [...answer.records.map(fromBase64), signed],
    caPem: ours.caPem,
    issuingKeyPem: answer.issuingKey,
    peers: answer.peers,
    peer: ours.peer,
  };
}

/**
 * Returns the TLS server name that every member's certificate contains. It is derived from the CA's common name, which
 * is the cluster name.
 */
export function apiServerName(caPem: string): string {
  let subject: string;
  try {
    subject = new X509Certificate(caPem).subject;
  } catch (error) {
    throw invalid(`cannot read the cluster's CA certificate: ${reasonOf(error)}`);
  }
  const name = /^CN=([a-z0-9-]+)$/m.exec(subject)?.[1];
  if (name === undefined) throw invalid('the certificate is not from a Trellis cluster');
  return `${name}.${clusterDomain}`;
}

/**
 * Sends a POST request to a member's HTTPS API, verifying the connection against the cluster's CA certificate. Rethrows
 * any ClusterError that the peer returns.
 */
export async function postToPeer(
  options: Pick<JoinOptions, 'caPem' | 'signal'>,
  peer: string,
  path: string,
  body: unknown,
): Promise<unknown> {
  const servername = apiServerName(options.caPem);
  const url = peerUrl(peer, path);
  const text = JSON.stringify(body);
  const signal = timeoutOr(requestTimeoutMs, options.signal);
  const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(text) };
  const tls = { ca: options.caPem, servername, minVersion: 'TLSv1.2' } as const;
  const { promise, resolve, reject } = Promise.withResolvers<[status: number, answer: Buffer]>();
  const outgoing = httpsRequest(url, { method: 'POST', agent: false, signal, headers, ...tls });
  outgoing.on('response', (response) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    response.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > joinAnswerBytesMax) outgoing.destroy(new Error('the response is too large'));
      else chunks.push(chunk);
    });
    response.on('error', reject);
    response.on('end', () => resolve([response.statusCode ?? 0, Buffer.concat(chunks)]));
  });
  outgoing.on('error', reject);
  outgoing.end(text);
  return parseResponse(...(await promise));
}

function parseResponse(status: number, answer: Buffer): unknown {
  let body: unknown;
  try {
    body = JSON.parse(answer.toString('utf8'));
  } catch (error) {
    throw new Error(`returned HTTP ${status} without a JSON body`, { cause: error });
  }
  if (status === 200) return body;
  const { error } = body as { error?: { code?: string; details?: Record<string, unknown> } };
  if (error?.code === undefined || !Object.hasOwn(errorTable, error.code))
    throw new Error(`returned HTTP ${status}`);
  throw new ClusterError(error.code as ErrorCode, error.details ?? {});
}

function peerUrl(peer: string, path: string): URL {
  const url = URL.parse(`https://${peer}${path}`);
  if (url === null || url.pathname !== path || url.username !== '')
    throw invalid(`invalid peer ${JSON.stringify(peer)}: expected address:port`);
  return url;
}
