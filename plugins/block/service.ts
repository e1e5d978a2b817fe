/** What block storage offers to the storage plugin and to bare metal. */
import type { HostView } from '../../crdt/model.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { volumeRows } from './status.ts';

export type { IscsiVolumeRow } from './answers.ts';
export { addPool } from './operations/pools.ts';
export { acceptCopy } from './operations/volumes.ts';
export { openRootVolume, planRootVolume, type RootVolumePlan } from './root-volumes.ts';
export { volumeRows };

/** Returns why a host must not reboot for an update, or null. A volume with only one copy never has a better time. */
export function soleCopyBlocker(node: NodeApi, host: HostView): string | null {
  const found = volumeRows(node).find(({ state, copies }) => {
    const complete = copies.filter((one) => one.state === 'complete');
    const isOnly = complete.length === 1 && complete[0]!.host === host.name;
    return isOnly && (state === 'degraded' || state === 'rebuilding');
  });
  return found ? `it has the only complete copy of volume ${found.name}` : null;
}
