/** Names the bridge for a host's containers, which the docker plugin creates and the names plugin forwards traffic to. */
import type { ClusterId, HostId } from '../../crdt/ids.ts';

/** Returns the bridge's name, which uses exactly the 15 characters that Linux allows. */
export function bridgeNameOf(self: {
  readonly clusterId: ClusterId;
  readonly hostId: HostId;
}): string {
  return `tr-${self.clusterId.slice(0, 8)}${self.hostId.slice(0, 4)}`;
}

export function isContainerBridge(name: string): boolean {
  return /^(docker0|(br|tr)-[0-9a-f]{12}|tr-fork[0-9a-f]{8})$/.test(name);
}
