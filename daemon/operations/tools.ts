/** Tools of this very process that some operations use besides the node; `daemon/main.ts` makes them. */
import type { HostId, NodeId, ObjectId } from '../../crdt/ids.ts';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import type { RunningPlugin } from '../../plugins/api.ts';
import type { HostFault } from '../alerts/host-fault.ts';
import type { Certificates } from '../certificates/certificates.ts';
import type { DataDisk } from '../load/data-disks.ts';
import type { LoadHistory } from '../load/load-history.ts';
import type { EditSession } from '../node-api.ts';
import type { SeenHead, AuditHead, AuditLine } from './audit/audit-line.ts';
import type { StrangerLine } from './audit/stranger-log.ts';

export interface HostTools {
  /** Signs and spreads that a member is out; durable when it resolves. Fails with LOGIN_REQUIRED, FORBIDDEN, DISK_FULL. */
  removeMember(
    session: EditSession,
    member: { readonly node: NodeId; readonly host: HostId },
    reason: string,
  ): Promise<void>;
  /** Takes the inventory of this host now and publishes it. Fails with PLUGIN_FAILED. */
  rescanInventory(): Promise<InventoryFact>;
  /** Accepts whatever is under its path here now: another disk, or nothing where there were files. Fails with PLUGIN_FAILED. */
  acceptStorage(id: ObjectId): Promise<void>;
  /** Looks under a path of this host, before any storage is there. `full`: directories in it that have something in them. */
  lookAtPath(
    path: string,
  ): Promise<{ readonly hasFiles: boolean; readonly full?: readonly string[] }>;
  /** Of these directories and devices those that are not on this host; null: a daemon in a container does not see them. */
  missingParts(paths: readonly string[]): readonly string[] | null;
  /** Puts files that were set aside in the place of the active ones, which are set aside in turn. Fails with PLUGIN_FAILED. */
  restoreAside(storage: string, name: string): Promise<void>;
  /** Deletes what was set aside beside a path, for good. Fails with PLUGIN_FAILED. */
  removeAside(path: string, name: string): Promise<void>;
  /** Of this host, newest first. */
  auditLines(max: number): readonly AuditLine[];
  strangerLines(max: number): readonly StrangerLine[];
  /** Fault of this host's audit log, also by what others have seen of it; null: none. */
  auditFault(seen: readonly AuditHead[]): Promise<string | null>;
  /** Heads of another host's audit log that this one has seen. */
  auditHeadsOf(node: NodeId): readonly SeenHead[];
  /** Tries to reach each 'address:port' over TCP; null when it answered, else why not. */
  probe(address: string, port: number, timeoutMs: number): Promise<string | null>;
  /** Runs a program that only looks, such as `iptables -S`. Null when it succeeded, else why not. */
  tryProgram(program: string, args: readonly string[]): Promise<string | null>;
  /** For people: how this host's distribution installs these programs. */
  installCommand(programs: readonly string[]): string;
  /** In which keys and passphrase lie since the cluster was founded without a terminal. */
  keysFiles(): readonly string[];
  /** Troubles around this host now, without those that are told of a service. */
  faults(): readonly HostFault[];
  stateDir(): string;
  /** Free bytes where the state directory is. */
  stateDiskFreeBytes(): number;
  /** Of the disk with that directory; null: there is none here. */
  freeBytes(directory: string): number | null;
  /** On which services write, looked at now. */
  dataDisks(): Promise<readonly DataDisk[]>;
  /** Of this host in the last hour. Fails with DAEMON_STARTING. */
  load(): LoadHistory;
  /** A plugin of this host, for its own operations. Fails with DAEMON_STARTING, PLUGIN_FAILED. */
  plugin(name: string): RunningPlugin;
  /** Of this host's sites. Fails with DAEMON_STARTING. */
  certificates(): Pick<Certificates, 'upload' | 'renew'>;
  /** Of this host's guard: root may speak with it there. */
  guardSocket(): string;
}
