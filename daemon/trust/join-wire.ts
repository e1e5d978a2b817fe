/**
 * The JSON messages exchanged over HTTPS between a joining host and the admitting member. Binary values are
 * Base64-encoded.
 */
import { z } from 'zod';

const base64 = z
  .string()
  .max(4 << 20)
  .regex(/^[A-Za-z0-9+/]*={0,2}$/)
  .meta({ contentEncoding: 'base64' });
const hexKey = z.string().regex(/^[0-9a-f]{64}$/);
const hexId = z.string().regex(/^[0-9a-f]{32}$/);
const text = z.string().max(253);
/** The joining host's release. Version 0.1.0 omits both fields. */
const release = {
  version: z
    .string()
    .regex(/^[\w.+-]{1,64}$/)
    .optional(),
  /** The highest feature level that the release supports. */
  level: z.number().int().min(1).optional(),
};

export const joinPath = '/api/v1/join';
export const joinCheckPath = '/api/v1/join/check';
/** The maximum body size of a request from an unauthenticated client. */
export const joinBodyBytesMax = 64 << 10;
export const joinAnswerBytesMax = 64 << 20;

/** A request to validate an invitation code without consuming a use. */
export const checkRequestSchema = z.looseObject({
  code: z.string().max(200).optional(),
  /**
   * The public key derived from the code. It is sent instead of the code where possible, so that the server never
   * learns the code.
   */
  codeKey: hexKey.optional(),
  /**
   * The joining host's public key. It lets a host that already joined with this code retry even if the invitation is
   * used up.
   */
  hostKey: hexKey.optional(),
  /** The name of the joining host. Older releases omit it. */
  name: text.optional(),
  /** The reason why the installer is giving up, shown to the user who is waiting for the host. */
  trouble: z.string().max(2_000).optional(),
  ...release,
});

export const checkAnswerSchema = z.looseObject({
  v: z.number().int().min(1),
  clusterId: hexId,
  clusterName: text,
  env: text,
  roles: z.array(text).max(64),
  hostName: text.optional(),
  usesLeft: z.number().int(),
  expiresAt: z.number().int(),
  /** A newly generated ID for a host that does not have one yet. */
  hostId: hexId,
  /** The cluster's founding record, which contains its CA certificate and is signed with its root key. */
  authority: base64,
  /** The invitation ID, which the joining host includes in the data that it signs. The first release omits it. */
  invite: hexId.optional(),
});

export const joinRequestSchema = z.looseObject({
  v: z.number().int().min(1),
  code: z.string().max(200).optional(),
  codeKey: hexKey.optional(),
  hostKey: hexKey,
  hostId: hexId,
  /**
   * The host's consent to join: a signature made with its host key over the cluster ID, its own identity and the
   * invitation ID (see `consentBytes`).
   */
  consent: base64,
  /**
   * Proof that the host knows the invitation code: a signature made with the key derived from the code (see
   * `codeProofBytes`). Hosts running the first release omit it.
   */
  proof: base64.optional(),
  name: text,
  /** The requested roles. If empty, the host gets all roles of the invitation. */
  roles: z.array(text).max(64),
  meta: z.record(z.string().max(63), z.string().max(1_000)),
  /** The multiaddrs on which the host listens for peers. */
  addresses: z.array(text).max(32),
  ...release,
});

export const joinAnswerSchema = z.looseObject({
  v: z.number().int().min(1),
  clusterId: hexId,
  clusterName: text,
  hostId: hexId,
  /** The signed member record of the new host. */
  member: base64,
  /**
   * The signed records needed to verify the new member's record, in order: the cluster's founding record, operators,
   * sessions, invitations, members and removals.
   */
  records: z.array(base64).max(200_000),
  /** The cluster's CA key in PKCS #8 PEM format. */
  issuingKey: z.string().max(10_000),
  peers: z.array(z.looseObject({ node: hexKey, addresses: z.array(text).max(32) })).max(10_000),
});

export type CheckRequest = z.infer<typeof checkRequestSchema>;
export type CheckAnswer = z.infer<typeof checkAnswerSchema>;
export type JoinRequest = z.infer<typeof joinRequestSchema>;
export type JoinAnswer = z.infer<typeof joinAnswerSchema>;

/** The addresses of an existing member, which a new host uses for its first connections. */
export interface PeerHint {
  readonly node: string;
  /** The member's addresses, as multiaddrs. */
  readonly addresses: readonly string[];
}
