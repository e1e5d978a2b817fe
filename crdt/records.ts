/**
 * Schemas of the signed records that hosts exchange. A record is `[payload, signature]`: the payload is CBOR with
 * `kind`, `v` and `clusterId`, and the signature covers `signedBytes(payload)`. A record is identified by the SHA-256
 * of its payload.
 *
 * Parsing is lenient: unknown fields stay in the bytes, which are stored and forwarded unchanged. This module checks
 * only structure; `daemon/replication/` checks that the signer was authorized.
 *
 * Chain of trust: cluster root key -> operator -> login (12 h) -> session (one daemon run) -> configuration changes,
 * invites, removals and remote calls. Hosts sign the records of hosts they admit, their own status and their own
 * departure.
 */
import { z } from 'zod';
import { concatBytes, decode, encode } from './codec.ts';

const bytes = (length: number) =>
  z.custom<Uint8Array>((value) => value instanceof Uint8Array && value.length === length);
const anyBytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);
const key = bytes(32);
const hexId = z.string().regex(/^[0-9a-f]{32}$/);
const hash = z.string().regex(/^[0-9a-f]{64}$/);
const wallMs = z.number().int().nonnegative();
/** A host, role, service or environment name. Names are DNS labels so that they can be used in addresses. */
export const nameSchema = z
  .string()
  .regex(
    /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/,
    'must be at most 63 lowercase letters, digits and dashes, with no dash at either end',
  );

const header = { v: z.number().int().min(1), clusterId: hexId };

/** The cluster's root of trust. It is self-signed, and `clusterId` is derived from `publicKey`. */
export const authoritySchema = z.looseObject({
  ...header,
  kind: z.literal('authority'),
  publicKey: key,
  name: nameSchema,
  /** The DER-encoded CA certificate that issues the members' API certificates. */
  caCertificate: anyBytes,
});

/**
 * An operator's record, signed by the cluster's root key (`isFirst`) or an admin's session. If several records exist
 * for one public key, the highest `seq` wins. Permissions (`rights`) are the exception: those of all the records count,
 * so that every host validates the key's signatures the same way.
 */
export const operatorSchema = z.looseObject({
  ...header,
  kind: z.literal('operator'),
  publicKey: key,
  name: nameSchema,
  seq: z.number().int().nonnegative(),
  /** Makes the operator an admin of everything. Only honored if the record is signed by the cluster's root key. */
  isFirst: z.boolean(),
  /** The session that signed the record. Omitted if the cluster's root key signed it. */
  signedBy: hexId.optional(),
  /**
   * The operator's permissions: 'viewer', 'operator' or 'admin', in one environment or, without `env`, in all. The
   * permission 'project' covers only `project`. Other values come from later releases.
   */
  rights: z
    .array(
      z.looseObject({
        right: z.string().max(40),
        env: nameSchema.optional(),
        project: nameSchema.optional().catch(undefined),
      }),
    )
    .max(64)
    .optional(),
  /**
   * Marks a key derived from an invitation code. It may only sign the record of the invited operator, with these
   * permissions.
   */
  isInvitation: z.boolean().optional(),
  /** Marks a key that is derived from a token; see `trust/access-tokens.ts`. */
  isToken: z.boolean().optional().catch(undefined),
  /** Marks a token with which hosts log in the members of this group of an OpenID Connect issuer. Needs level 9. */
  group: z.string().max(200).optional().catch(undefined),
  /** When the invitation or token expires. */
  expiresAt: wallMs.optional(),
  /**
   * The private key seed, encrypted with argon2id and AES-256-GCM. Omitted for keys that are stored outside the
   * cluster.
   */
  sealed: z
    .looseObject({
      salt: anyBytes,
      iterations: z.number(),
      memoryKib: z.number(),
      parallelism: z.number(),
      nonce: anyBytes,
      box: anyBytes,
    })
    .optional(),
  /** The second factor, which is derived from the private key and `salt`. `used` numbers the spent recovery codes. */
  totp: z.looseObject({ salt: z.string().max(64), used: z.array(z.number()).max(64) }).optional(),
});

/** A login, signed by the operator's key. It is kept in /run until the login ends. */
export const loginSchema = z.looseObject({
  ...header,
  kind: z.literal('login'),
  operator: key,
  loginKey: key,
  expiresAt: wallMs,
  /** The person who has logged in, if the operator stands for a group. */
  person: z
    .string()
    .regex(/^\P{C}{1,100}$/u)
    .optional()
    .catch(undefined),
});

/**
 * A session: a temporary key that signs an operator's changes, itself signed by the login key. A new one is created at
 * each login, daemon start and restore.
 */
export const sessionSchema = z.looseObject({
  ...header,
  kind: z.literal('session'),
  /** The complete signed login record. */
  login: anyBytes,
  sessionKey: key,
  /** The host on which the session was created. */
  host: hexId,
  startedAt: wallMs,
});

/** An invite, signed by a session. The 128-bit code itself is never stored. */
export const inviteSchema = z.looseObject({
  ...header,
  kind: z.literal('invite'),
  id: hexId,
  session: hexId,
  codeHash: hash,
  env: nameSchema,
  roles: z.array(nameSchema).max(64),
  uses: z.number().int().min(1).max(10_000),
  expiresAt: wallMs,
  hostName: nameSchema.optional(),
  meta: z.record(z.string(), z.string()).optional(),
  /**
   * The public key derived from the invite code. A joining host proves that it has the private key. Omitted by the
   * first release.
   */
  codeKey: key.optional(),
  /** Makes this record a grant: it admits no host itself, but these hosts may sign invites for rented machines. */
  issuers: z.array(key).max(16).optional(),
  /** For the invite of a rented machine: the complete signed grant, and the host that signed in place of the session. */
  issued: z.object({ grant: anyBytes, by: key }).optional(),
});

/**
 * The record that makes a host a member of the cluster. It is signed by the host that admitted it, or by the cluster's
 * root key for the founding host.
 */
export const memberSchema = z.looseObject({
  ...header,
  kind: z.literal('member'),
  hostKey: key,
  hostId: hexId,
  name: nameSchema,
  env: nameSchema,
  roles: z.array(nameSchema).max(64),
  /** Host metadata from the invite, or chosen by the founding host. It affects where services can run. */
  meta: z.record(z.string(), z.string()),
  /** Metadata that the host reported about itself. It is only displayed. */
  ownMeta: z.record(z.string(), z.string()).optional(),
  /** The ID of the invite. Omitted for the founding host. */
  invite: hexId.optional(),
  /** The host key of the member that admitted this host. Omitted for the founding host. */
  admittedBy: key.optional(),
  /** The joining host's own signature; see `consentBytes`. */
  consent: bytes(64),
  /** Proof that the joining host has the invite code; see `codeProofBytes`. */
  proof: bytes(64).optional(),
  /** Whether a majority of the voting hosts counted this join against the invite's limit on uses. */
  isAgreed: z.boolean().optional(),
  admittedAt: wallMs,
});

/**
 * Lists the records signed by a revoked key that were known when it was revoked. Only these stay valid, so the keys of
 * a removed host or an ended login cannot be used to sign anything new.
 */
export const knownSchema = z.looseObject({
  /**
   * The records other than configuration changes that stay valid after the revocation, as the concatenated first eight
   * bytes of their hashes.
   */
  records: anyBytes,
  /**
   * The sequence number and hash of the last configuration change that stays valid after the revocation, by document
   * and session.
   */
  edits: z.record(z.string().max(80), z.record(hexId, z.tuple([z.number().int().min(1), hash]))),
});

/** The data that only a host had when an operator forced it out of the cluster. */
const dataLossSchema = z.object({
  atMs: z.number().int().min(0).max(8e15),
  /** The number of copies, of which `copies` describes the first ones. */
  count: z.number().int(),
  copies: z.array(z.string().max(300)).max(10),
});

export type DataLoss = z.infer<typeof dataLossSchema>;

/**
 * A revocation, which can never be undone. It is signed by a session, by the departing host (`self`), or with the
 * recovery key (`authority`). The subject `session` revokes one session or, with `login`, all past and future sessions
 * of that login.
 */
export const removalSchema = z.looseObject({
  ...header,
  kind: z.literal('removal'),
  subject: z.enum(['member', 'invite', 'session', 'operator']),
  /** The revoked host key, invite ID, session ID or operator key, in hex. */
  id: z.string(),
  by: z.union([z.literal('self'), z.literal('authority'), hexId]),
  reason: z.string().max(200),
  /** With `self`, a host that signs for a rented machine that does not exist. The machine's grant must list it. */
  issuer: key.optional(),
  /** For the subject `session`, the login key whose sessions are all revoked. */
  login: key.optional(),
  /** The records that stay valid. Omitted by the first release, in which case everything that was signed stays valid. */
  knew: knownSchema.optional(),
  /** For the subject `member`. Older releases accept any value here, so an invalid one must not void the record. */
  lost: dataLossSchema.optional().catch(undefined),
});

/**
 * One Automerge change to one document, signed by a session. `seq` counts from 1 without gaps for each session and
 * document.
 */
export const envelopeSchema = z.looseObject({
  ...header,
  kind: z.literal('envelope'),
  doc: z.string().max(80),
  epoch: z.looseObject({ n: z.number().int().nonnegative(), id: z.string() }),
  session: hexId,
  seq: z.number().int().min(1),
  /** The hash of the previous change that this session signed for this document, or '' for the first. */
  prev: z.union([hash, z.literal('')]),
  /** The version of the cluster-wide document (as Automerge heads) against which the author's permissions are checked. */
  clusterHeads: z.array(hash).max(256),
  change: anyBytes,
  message: z.string().max(500),
  source: z.string().max(200).optional(),
  /** See `ApprovalMark`. A mark that this release cannot read is ignored. */
  approval: z
    .union([
      z.object({
        action: z.literal('request'),
        decision: z.string().max(64),
        round: z.number().int().min(1),
        isOn: z.boolean(),
      }),
      z.object({ action: z.literal('approve'), request: z.string().max(64) }),
      z.object({ action: z.literal('withdraw') }),
    ])
    .optional()
    .catch(undefined),
  /** The author's wall clock time. For display only. */
  at: wallMs,
});

/**
 * Status that a host publishes about itself on one topic, signed by that host. For each host and topic, the record with
 * the highest (incarnation, seq) wins. The record's age is sent alongside it.
 */
export const factSchema = z.looseObject({
  ...header,
  kind: z.literal('fact'),
  owner: key,
  topic: z.string().min(1).max(64),
  incarnation: z.number().int().nonnegative(),
  seq: z.number().int().nonnegative(),
  /** The publishing host's wall clock time when it wrote this status. Only used to detect clock skew. */
  at: wallMs,
  body: z.unknown(),
});

/**
 * A plan record, signed by a session or a host. The one with the highest (planEpoch, seq, record hash) replaces all
 * others.
 */
export const planSchema = z.looseObject({
  ...header,
  kind: z.literal('plan'),
  env: nameSchema,
  planEpoch: z.number().int().nonnegative(),
  seq: z.number().int().min(1),
  inputHash: hash,
  inputBlob: hash,
  blob: hash,
  session: hexId.optional(),
  host: key.optional(),
  /** The record hash of the preceding plan, or '' for the first plan. */
  after: z.union([hash, z.literal('')]),
  /** The plans that this one incorporates, newest first: `after`, and concurrent plans whose changes it includes. */
  past: z.array(hash).max(64).optional(),
  /**
   * A hash of the operator-defined configuration in the plan's inputs. If two concurrent plans have the same hash,
   * either can be chosen without losing an operator's changes.
   */
  decided: hash.optional(),
  /**
   * The versions of the configuration documents (as Automerge heads) that the plan's author had. A host cannot build on
   * this plan until it has received those versions.
   */
  heads: z.record(z.string().max(80), z.array(hash).max(64)).optional(),
  /** The feature level that a host needs to validate the plan. Defaults to the first level. */
  needs: z.number().int().min(1).optional(),
  /**
   * If a host made this plan automatically, the signed record of the operator's plan whose configuration it keeps.
   * Included for hosts that never received that plan.
   */
  decidedBy: anyBytes.optional(),
  at: wallMs,
});

/** A request for another host to run one operation, once and immediately. It is signed by a session. */
export const callSchema = z.looseObject({
  ...header,
  kind: z.literal('call'),
  session: hexId,
  target: hexId,
  group: z.string().max(40),
  command: z.string().max(40),
  params: z.unknown(),
  nonce: bytes(16),
  at: wallMs,
});

export type AuthorityRecord = z.infer<typeof authoritySchema>;
export type OperatorRecord = z.infer<typeof operatorSchema>;
export type InviteRecord = z.infer<typeof inviteSchema>;
export type MemberRecord = z.infer<typeof memberSchema>;
export type RemovalRecord = z.infer<typeof removalSchema>;
export type EnvelopeRecord = z.infer<typeof envelopeSchema>;
export type FactRecord = z.infer<typeof factSchema>;
export type PlanRecord = z.infer<typeof planSchema>;
export type CallRecord = z.infer<typeof callSchema>;

const schemas = {
  authority: authoritySchema,
  operator: operatorSchema,
  login: loginSchema,
  session: sessionSchema,
  invite: inviteSchema,
  member: memberSchema,
  removal: removalSchema,
  envelope: envelopeSchema,
  fact: factSchema,
  plan: planSchema,
  call: callSchema,
} as const;

export type RecordKind = keyof typeof schemas;
export type RecordOf<K extends RecordKind> = z.infer<(typeof schemas)[K]>;
export type AnyRecord = { [K in RecordKind]: RecordOf<K> }[RecordKind];

/** A complete signed record, as it is stored and sent. */
export type SignedBytes = Uint8Array;

export interface Opened<K extends RecordKind = RecordKind> {
  readonly record: RecordOf<K>;
  readonly payload: Uint8Array;
  readonly signature: Uint8Array;
  /** The record's bytes exactly as received. */
  readonly signed: SignedBytes;
}

const domain = new TextEncoder().encode('trellis/1\n');

/** Returns the bytes that a signature covers. A fixed prefix separates them from anything else that the key might sign. */
export function signedBytes(payload: Uint8Array): Uint8Array {
  return concatBytes([domain, payload]);
}

interface Joining {
  clusterId: string;
  hostId: string;
  hostKey: Uint8Array;
}

/**
 * Returns the bytes that a joining host signs as the `consent` of its member record, so that no host is enrolled
 * without agreeing. With `invite`, the consent is valid only for that invite.
 */
export function consentBytes(consent: Joining & { invite?: string | undefined }): Uint8Array {
  const { clusterId, hostId, hostKey, invite } = consent;
  return signedBytes(
    encode(['trellis-join', clusterId, hostId, hostKey, ...(invite === undefined ? [] : [invite])]),
  );
}

/**
 * Returns the bytes to sign as the `proof` of a member record, using the key derived from the invite code. Only a host
 * with the code can sign them.
 */
export function codeProofBytes(proof: Joining & { invite: string }): Uint8Array {
  const { clusterId, hostId, hostKey, invite } = proof;
  return signedBytes(encode(['trellis-code', clusterId, hostId, hostKey, invite]));
}

export function seal(record: AnyRecord, sign: (bytes: Uint8Array) => Uint8Array): SignedBytes {
  const payload = encode(record);
  return encode([payload, sign(signedBytes(payload))]);
}

/**
 * Parses a signed record without verifying its signature. Returns null if it is malformed or of a kind that this
 * release does not know.
 */
export function open(signed: SignedBytes): Opened | null {
  const outer = decode(signed);
  if (!Array.isArray(outer) || outer.length !== 2) return null;
  const [payload, signature] = outer as unknown[];
  if (
    !(payload instanceof Uint8Array) ||
    !(signature instanceof Uint8Array) ||
    signature.length !== 64
  )
    return null;
  const body = decode(payload);
  if (typeof body !== 'object' || body === null || !('kind' in body)) return null;
  const schema = Object.hasOwn(schemas, String(body.kind))
    ? schemas[body.kind as RecordKind]
    : undefined;
  const parsed = schema?.safeParse(body);
  if (parsed?.success !== true) return null;
  return { record: parsed.data as never, payload, signature, signed };
}

/** Parses a signed record of a specific kind. Returns null for any other kind. */
export function openAs<K extends RecordKind>(kind: K, signed: SignedBytes): Opened<K> | null {
  const opened = open(signed);
  return opened?.record.kind === kind ? (opened as unknown as Opened<K>) : null;
}
