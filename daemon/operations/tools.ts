/** Host-level functions that some operations need in addition to the node. `daemon/main.ts` provides them. */
import type { HostId, NodeId } from '../../crdt/ids.ts';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import type { Symptom } from '../base/problem.ts';
import type { DataDisk } from '../health/load/data-disks.ts';
import type { LoadHistory } from '../health/load/load-history.ts';
import type { EditSession } from '../node-api.ts';
import type { SeenHead, AuditEntry, AuditHead, AuditLine } from '../member/audit/audit-line.ts';
import type { UnauthenticatedLine } from '../member/audit/unauthenticated-log.ts';
import type { PluginKey } from '../../plugins/api.ts';
import type { MachineControl } from '../member/machine-control.ts';
import type { DataSize } from '../answers/deployment.ts';
import type { DeploymentLogs } from './deployments/deployment-log.ts';
import type { LoginAnswer } from '../answers/operator.ts';
import type { DataLoss } from '../../crdt/records.ts';

export interface HostTools {
  readonly machine: MachineControl;
  /** The daemon's `--advertise` address, or null if the daemon chooses the address. */
  readonly advertise: string | null;
  /**
   * Signs and publishes the removal of a member. The record is on disk when this resolves. Fails with LOGIN_REQUIRED,
   * FORBIDDEN or DISK_FULL.
   */
  removeMember(
    session: EditSession,
    member: { readonly node: NodeId; readonly host: HostId },
    reason: string,
    lost?: DataLoss,
  ): Promise<void>;
  /** Logs in a member of a group with the group's token, and issues a bearer token. Fails with TOKEN_REFUSED. */
  logInPerson(token: string, group: string, person: string): LoginAnswer;
  /** Rescans this host's inventory now and publishes it. Fails with PLUGIN_FAILED. */
  rescanInventory(): Promise<InventoryFact>;
  /**
   * Returns those of the directories and devices that this host does not have. Null if the daemon runs in a container
   * and cannot see them.
   */
  missingParts(paths: readonly string[]): readonly string[] | null;
  /** Returns the cluster's signed founding record. Fails with NOT_INITIALISED. */
  authority(): Uint8Array;
  /** Audits a caller that the operation has authenticated itself. */
  audit(entry: AuditEntry): void;
  /** Returns this host's audit log lines, newest first. */
  auditLines(max: number): readonly AuditLine[];
  unauthenticatedLines(max: number): readonly UnauthenticatedLine[];
  /**
   * Verifies this host's audit log, including against the line hashes that other hosts have recorded. Returns the
   * problem, or null.
   */
  auditFault(seen: readonly AuditHead[]): Promise<string | null>;
  /** Returns the line hashes of another host's audit log that this host has recorded. */
  auditHeadsOf(node: NodeId): readonly SeenHead[];
  /** Tries a TCP connection to the address and port. Returns null on success, or the reason for the failure. */
  probe(address: string, port: number, timeoutMs: number): Promise<string | null>;
  /** Runs a read-only command such as `iptables -S`. Returns null on success, or the reason for the failure. */
  tryProgram(program: string, args: readonly string[]): Promise<string | null>;
  /** Returns the command that installs these programs on this host's distribution, to show to the user. */
  installCommand(programs: readonly string[]): string;
  /** Returns the files that still contain the recovery key and passphrase from an unattended cluster creation. */
  keysFiles(): readonly string[];
  /** Returns this host's current problems, excluding those that are reported for a service. */
  faults(): readonly Symptom[];
  stateDir(): string;
  readonly deploymentLogs: DeploymentLogs;
  /** Measures the data at a path in the storage whose directory is `storage`. */
  measureData(storage: string, path: string): Promise<DataSize>;
  /** Returns the free bytes on the disk that contains the state directory. */
  stateDiskFreeBytes(): number;
  /** Returns the free bytes on the disk that contains a directory, or null if the directory does not exist on this host. */
  freeBytes(directory: string): number | null;
  /** Returns the current state of the disks that services write to. */
  dataDisks(): Promise<readonly DataDisk[]>;
  /** Returns this host's CPU and memory usage over the last hour. Fails with DAEMON_STARTING. */
  load(): LoadHistory;
  /**
   * Returns one of this host's plugins, for operations that are specific to it. Fails with DAEMON_STARTING or
   * PLUGIN_FAILED.
   */
  plugin<Service>(key: PluginKey<Service>): Service;
  guardSocket(): string;
}
