/**
 * Manages the data store and the audit log in the state directory, which are opened and closed together. After records
 * have been written during `init` or `join`, both are reopened so that those records are loaded.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { SignedBytes } from '../../crdt/records.ts';
import { AuditLog } from './audit/audit-log.ts';
import type { AuditHead } from './audit/audit-line.ts';
import type { Clock, Log, Random } from '../base/ports.ts';
import { openStore, type Store } from '../store/open-store.ts';
import { membershipFile } from './membership-file.ts';

export interface StateDirOptions {
  readonly path: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Called when the audit log's latest hash changes. See `AuditLogOptions`. */
  readonly onAuditHead: (head: AuditHead) => void;
}

const identityFiles = ['host.key.copy', 'host.key', 'host.id.copy', 'host.id', 'incarnation'];

/** All files that belong to a cluster, except `cluster.json` itself. */
const clusterFiles = [
  `${membershipFile}.copy`,
  'index.log',
  'logs',
  'files',
  'plugins',
  'blobs',
  'issuing.key.copy',
  'issuing.key',
  'api.key',
  'api.pem',
];

export class StateDir {
  readonly #options: StateDirOptions;
  /** The current store. `reopen` and `wipe` replace it with a new instance. */
  store: Store;
  audit: AuditLog;

  /** Opens the state directory. Throws STATE_LOCKED, STATE_NEWER or DISK_FULL. */
  constructor(options: StateDirOptions) {
    this.#options = options;
    this.store = openStore(options.path, options);
    this.audit = this.#openAudit();
  }

  async keepRecords(records: readonly SignedBytes[]): Promise<void> {
    const { storage } = this.store;
    const append = promisify(storage.append.bind(storage));
    for (const signed of records) await append('roster', signed);
  }

  async close(): Promise<void> {
    this.audit.close();
    await this.store.close();
  }

  async reopen(): Promise<void> {
    await this.close();
    this.#open();
  }

  /** Removes the membership file. From then on the host is not in any cluster, even if other state files remain. */
  endMembership(): void {
    rmSync(join(this.#options.path, membershipFile), { force: true });
  }

  /**
   * Removes all cluster state. After `leave` the host's key is removed too, because it must never be used by a member
   * again. After a failed join the key is kept, so that a retry does not count as another use of the invitation code.
   */
  async wipe({ keepsIdentity }: { readonly keepsIdentity: boolean }): Promise<void> {
    await this.close();
    for (const name of [...(keepsIdentity ? [] : identityFiles), ...clusterFiles])
      rmSync(join(this.#options.path, name), { recursive: true, force: true });
    this.#open();
  }

  #open(): void {
    this.store = openStore(this.#options.path, this.#options);
    this.audit = this.#openAudit();
  }

  #openAudit(): AuditLog {
    const { clock, log, onAuditHead } = this.#options;
    return new AuditLog({
      dir: join(this.store.stateDir, 'audit'),
      host: this.store.identity.hostId,
      clock,
      log,
      onHead: onAuditHead,
    });
  }
}
