/** Counts the copies on each host, and the initial copies in progress, while the standbys of all storage are chosen. */
import type { HostId } from '../../../crdt/ids.ts';
import type { ReplicaReports } from './replica-reports.ts';
import type { Storage } from '../../../crdt/objects.ts';

/** A host sends or receives this many initial copies at once, and more only while all of them together are small. */
const transfersMax = 2;
const smallTransfersBytesMax = 2 ** 30;
/** Stands in for the free space of a host that has not reported it. */
const unknownFreeBytes = 2 ** 30;

interface Entry {
  copies: number;
  transfers: number;
  transferBytes: number;
  /** The size of the copies that the host has not received yet. */
  awaitedBytes: number;
}

export class CopyLedger {
  readonly #reports: ReplicaReports;
  readonly #entries = new Map<HostId, Entry>();

  constructor(reports: ReplicaReports) {
    this.#reports = reports;
  }

  #of(host: HostId): Entry {
    if (!this.#entries.has(host))
      this.#entries.set(host, { copies: 0, transfers: 0, transferBytes: 0, awaitedBytes: 0 });
    return this.#entries.get(host)!;
  }

  addCopy(host: HostId): void {
    this.#of(host).copies++;
  }

  addTransfer(from: HostId, to: HostId, bytes: number): void {
    for (const entry of [this.#of(from), this.#of(to)]) {
      entry.transfers++;
      entry.transferBytes += bytes;
    }
    this.#of(to).awaitedBytes += bytes;
  }

  mayTransfer(from: HostId, to: HostId, bytes: number): boolean {
    return [this.#of(from), this.#of(to)].every(
      ({ transfers, transferBytes }) =>
        transfers < transfersMax || transferBytes + bytes <= smallTransfersBytesMax,
    );
  }

  /** A host that has not reported its disks gets the benefit of the doubt. */
  hasRoom(host: HostId, storage: Storage, bytes: number): boolean {
    const free = this.#reports.freeBytes(host, storage);
    return free === null || free - this.#of(host).awaitedBytes > bytes;
  }

  loadOf(host: HostId, storage: Storage): number {
    const { copies, awaitedBytes } = this.#of(host);
    const free = (this.#reports.freeBytes(host, storage) ?? unknownFreeBytes) - awaitedBytes;
    return (copies + 1) / Math.max(1, free);
  }
}
