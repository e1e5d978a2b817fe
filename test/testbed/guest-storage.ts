/**
 * Runs in an emulated VM. Runs the storage plugin as the primary for the path in the first argument, until it is
 * killed.
 */
import type { HostId } from '../../crdt/ids.ts';
import { StorageRig, until } from '../conformance/storage/two-hosts.ts';

const rig = new StorageRig('/var/tmp');
const host = await rig.add('aaaa');
host.path = process.argv[2]!;
// Add a standby, because the primary then takes a snapshot every second even if the standby is offline.
host.settings = { replication: 'snapshots', hosts: [host.id, 'b'.repeat(32) as HostId] };
await host.desire({ epoch: null, active: host.id, activeEpoch: 0 });
await host.running?.activate(host.storageId, Number(process.argv[3]));
await rig.hold(host, Number(process.argv[3]));
await until(() => {
  if (host.row()?.state !== 'active') throw new Error(JSON.stringify([host.row(), host.failures]));
}, 120_000);

let printed = '';
setInterval(() => {
  const { state, method, version } = host.row()!;
  const line = `storage ${state} with ${method}, version ${version}`;
  if (line !== printed) console.log(line);
  printed = line;
}, 250);
