/** Cluster and session IDs are hashes of public keys, so they need no central assignment and cannot be impersonated. */
import { hex, type ClusterId, type HostId, type SessionId } from '../../crdt/ids.ts';
import { systemCrypto } from '../base/crypto.ts';
import { systemRandom } from '../base/random.ts';

export function clusterIdOf(authorityKey: Uint8Array): ClusterId {
  return hex(systemCrypto.sha256(authorityKey)).slice(0, 32) as ClusterId;
}

export function sessionIdOf(sessionKey: Uint8Array): SessionId {
  return hex(systemCrypto.sha256(sessionKey)).slice(0, 32) as SessionId;
}

export function randomHostId(): HostId {
  return hex(systemRandom.bytes(16)) as HostId;
}

/**
 * Converts a machine name to a DNS label ("Büro PC.local" becomes "b-ro-pc"), or returns `host` if no characters
 * remain. Use this only for names that come from the system. Invalid names typed by users are rejected instead (see
 * `nameSchema`).
 */
export function dnsLabelOf(name: string): string {
  const label = (name.split('.')[0] ?? '')
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-')
    .slice(0, 63)
    .replaceAll(/^-+|-+$/g, '');
  return label === '' ? 'host' : label;
}
