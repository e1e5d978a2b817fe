/** The signed messages with which a host proves that it has a boot key, and that the voters have accepted the key. */
import { z } from 'zod';
import { decode, encode } from '../../../crdt/codec.ts';
import { unhex } from '../../../crdt/ids.ts';
import { signedBytes } from '../../../crdt/records.ts';
import { claimSchema, type Claim } from './records.ts';
import { majorityOf } from '../../../daemon/lease/model.ts';
import type { Crypto, KeyPair } from '../../../daemon/base/ports.ts';

const votesMax = 16;

export const bytesSchema = z.custom<Uint8Array>((value) => value instanceof Uint8Array);

const proofSchema = z.object({
  claim: claimSchema,
  signature: bytesSchema,
  votes: z.tuple([z.string(), bytesSchema]).array().max(votesMax),
});

export type Proof = z.infer<typeof proofSchema>;

/** The cluster, and the node ID of the host that has booted. */
export interface Asker {
  readonly clusterId: string;
  readonly node: string;
}

/** `votes` are the voters' signatures by node ID, oldest first. The proof is valid only for `verifier`. */
export function createProof(
  asker: Asker,
  verifier: string,
  { claim, keys }: { readonly claim: Claim; readonly keys: KeyPair },
  votes: ReadonlyMap<string, Uint8Array>,
): Uint8Array {
  const signature = keys.sign(possessionBytes(asker, verifier, claim));
  return encode({ claim, signature, votes: [...votes].slice(-votesMax) });
}

/** Returns null if the proof is malformed, or its sender does not have the boot key. */
export function openProof(
  crypto: Crypto,
  asker: Asker,
  verifier: string,
  bytes: Uint8Array,
): Proof | null {
  const proof = proofSchema.safeParse(decode(bytes)).data;
  if (proof === undefined) return null;
  const { claim, signature } = proof;
  const isOwner = isSigned(crypto, claim.key, possessionBytes(asker, verifier, claim), signature);
  return isOwner ? proof : null;
}

/** Returns the bytes that a voter signs. They name no voter configuration, so a vote stays valid when the voters change. */
export function voteBytes({ clusterId, node }: Asker, { id, number, key }: Claim): Uint8Array {
  return signedBytes(encode(['trellis-boot-vote', clusterId, node, id, number, key]));
}

/** Whether a majority of `voters` has signed. They are node IDs, or null for a voter that is no longer a member. */
export function hasQuorum(
  crypto: Crypto,
  asker: Asker,
  { claim, votes }: Proof,
  voters: readonly (string | null)[],
): boolean {
  const bytes = voteBytes(asker, claim);
  const valid = [...new Map(votes)].filter(
    ([voter, signature]) => voters.includes(voter) && isSigned(crypto, voter, bytes, signature),
  );
  return valid.length >= majorityOf(voters.length);
}

function possessionBytes({ clusterId, node }: Asker, verifier: string, claim: Claim): Uint8Array {
  return signedBytes(encode(['trellis-boot-key', clusterId, node, verifier, claim]));
}

function isSigned(crypto: Crypto, key: string, bytes: Uint8Array, signature: Uint8Array): boolean {
  return crypto.verify(unhex(key) ?? new Uint8Array(), bytes, signature);
}
