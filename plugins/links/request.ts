/**
 * Signs and verifies the requests that one cluster sends to another. They are signed with the issuing key, which the
 * cluster's founding record ties to its ID. A session could only be proved with its operator's record, which contains
 * the operator's encrypted key and must not leave the cluster.
 */
import { sign, verify, X509Certificate } from 'node:crypto';
import { z } from 'zod';
import { decode, encode } from '../../crdt/codec.ts';
import { nameSchema, signedBytes, type SignedBytes } from '../../crdt/records.ts';
import { clusterIdPattern } from './answers.ts';
import { openAuthority } from '../../daemon/trust/authority.ts';
import { base64, fromBase64 } from '../../daemon/trust/text-forms.ts';

export const requestCharsMax = 8_192;

const id = z.string().regex(clusterIdPattern);
const hash = z.string().regex(/^[0-9a-f]{64}$/);
const bytes = z.instanceof(Uint8Array);
const requestSchema = z.object({
  from: id,
  to: id,
  operator: nameSchema,
  session: id,
  at: z.int(),
  query: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('access') }),
    z.object({ kind: z.literal('changes') }),
    /** `root` is the published file or image manifest that `hash` belongs to. */
    z.object({ kind: z.literal('blob'), root: hash, hash, offset: z.int().min(0) }),
  ]),
});
const signedSchema = z.tuple([bytes, bytes, bytes]);

export type LinkRequest = z.infer<typeof requestSchema>;
export type Query = LinkRequest['query'];

export function signRequest(request: LinkRequest, authority: SignedBytes, keyPem: string): string {
  const payload = encode(request);
  const signature = new Uint8Array(sign('sha256', signedBytes(payload), keyPem));
  return base64(encode([authority, payload, signature]));
}

/** Returns the request, or null unless it was signed by the cluster that it claims to come from. */
export function openRequest(text: string): LinkRequest | null {
  const parts = signedSchema.safeParse(decode(fromBase64(text))).data;
  if (parts === undefined) return null;
  const [record, payload, signature] = parts;
  const request = requestSchema.safeParse(decode(payload)).data;
  const authority = openAuthority(record)?.record;
  if (request === undefined || authority?.clusterId !== request.from) return null;
  try {
    const { publicKey } = new X509Certificate(authority.caCertificate);
    return verify('sha256', signedBytes(payload), publicKey, signature) ? request : null;
  } catch {
    // Anyone can create a founding record, so its certificate may be malformed.
    return null;
  }
}
