/** Requests and blobs between daemons, and HTTP routes. */
export { mountKey, type Exchange, type Mount } from '../api/mount.ts';
export { disconnectSignal } from '../api/stream-response.ts';
export { ensureBlob, recoveryRole, replicaHostsOf } from '../member/blob-replicas.ts';
export { addressPort } from '../net/format-address.ts';
export { localAddresses, setFloatingAddresses } from '../net/local-addresses.ts';
export type { PeerNetwork } from '../net/peer-network.ts';
export { sendRequest, serveRequests, type Streams } from '../net/requests.ts';
export { fromWireError } from '../operations/wire-error.ts';
export { splitLines } from '../operations/wire-lines.ts';
