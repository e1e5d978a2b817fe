/** Operators, invitations and the cluster's certificate authority. */
export { openAuthority } from '../trust/authority.ts';
export { loadX509, pemOf } from '../trust/certificates.ts';
export { dnsLabelOf } from '../trust/identity.ts';
export { createInvite } from '../trust/invites.ts';
export { readIssuingKey } from '../trust/issuing-key.ts';
export { apiServerName, postToPeer } from '../trust/join-client.ts';
export { TokenBuckets } from '../trust/limits.ts';
export { unsealSeed } from '../trust/operators.ts';
export { signedInvite } from '../trust/proof.ts';
export { keysFilesIn, parseRecovery } from '../trust/recovery.ts';
export { createRevocation } from '../trust/revocations.ts';
export type { RosterAccess, RosterMember } from '../trust/roster-access.ts';
export { requirementPointer, totpRequirement } from '../trust/second-factor.ts';
export { newToken, parseToken } from '../trust/token-text.ts';
