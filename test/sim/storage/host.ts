/**
 * A host in the storage simulation. It imitates `plugins/storage/host/managed.ts` with numbers instead of files, and uses
 * the real replication rules (`status.ts`, `state.ts`, `known.ts`).
 */
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import { CatchUp } from '../../../daemon/exclusive/catch-up.ts';
import { StorageStatus } from '../../../plugins/storage/host/storage-status.ts';
import type { Active } from '../../../plugins/storage/host/storage-status.ts';
import {
  copied,
  freshState,
  promoted,
  withKnownVersion,
} from '../../../plugins/storage/host/state.ts';
import type { StorageState } from '../../../plugins/storage/host/state.ts';

export const storageId = 'a'.repeat(16) as ObjectId;

/** State that survives a power loss. */
interface Disk {
  state: StorageState;
  /** The highest storage epoch that this host has seen (see `exclusive/storage-epochs.ts`). */
  epoch: number;
  /** The number stored in the primary's directory, or 0 if it is empty. */
  original: number;
  copy: number;
}

export interface ReceivedFact {
  readonly fact: StorageFact;
  readonly saidMs: number;
}

interface Copying {
  readonly from: HostId;
  readonly epoch: number;
  readonly version: number;
  readonly number: number;
  readonly doneMs: number;
}

export class StorageHost {
  readonly id: HostId;
  readonly disk: Disk = {
    state: freshState(storageId),
    epoch: 0,
    original: 0,
    copy: 0,
  };
  /** The storage status, or null while the host's daemon is down. */
  status: StorageStatus | null = null;
  isOn = true;
  /** The host's network partition. Only hosts in the same group can reach each other. */
  group = 0;
  /** The latest status facts of all hosts, including this one. */
  readonly facts = new Map<HostId, ReceivedFact>();
  /** When each other host was last reachable. */
  readonly heardMs = new Map<HostId, number>();
  /** The last known lease holder, and when it was last seen holding the lease. */
  holder: { readonly host: HostId; readonly epoch: number; seenMs: number } | null = null;
  copying: Copying | null = null;
  hearing = new CatchUp();
  hasHeard = false;
  roundMs = 0;

  constructor(index: number) {
    this.id = String(index).repeat(32) as HostId;
  }

  startDaemon(nowMs: number): void {
    const state = withKnownVersion(this.disk.state, null);
    this.status = new StorageStatus({ self: this.id, desired: this.#desired(null), state });
    this.roundMs = nowMs;
    this.hearing = new CatchUp();
  }

  stopDaemon(): void {
    this.status = null;
    this.copying = null;
    this.facts.clear();
    this.heardMs.clear();
    this.holder = null;
  }

  /**
   * Runs one round: scans local data, reads other hosts' status and follows the current primary. `held` is the lease
   * epoch if this host holds the lease.
   */
  round(nowMs: number, held: number | null): void {
    const { status } = this;
    if (status === null) return;
    status.desired = this.#desired(held);
    this.learn(nowMs);
    const successor = status.successor();
    if (successor !== null) this.#demote(successor);
    if (held !== null) this.look(nowMs);
  }

  learn(nowMs: number): void {
    const facts = [...this.facts].map(([host, { fact, saidMs: reportedMs }]) => ({
      host,
      fact,
      // The status fact of a host that is still reachable counts as current.
      ageMs: nowMs - Math.max(reportedMs, this.heardMs.get(host) ?? 0),
    }));
    const { holder } = this;
    const heldAgoMs = holder === null || holder.host === this.id ? null : nowMs - holder.seenMs;
    this.status?.learn(facts, nowMs, heldAgoMs);
  }

  say(nowMs: number): void {
    if (this.status === null) return;
    this.learn(nowMs);
    const storage = [this.status.row(nowMs)];
    this.facts.set(this.id, { fact: { v: 1, storage }, saidMs: nowMs });
  }

  /** Whether this host is the primary for the newest epoch it has seen, so that no other host can have newer data. */
  get hasOriginal(): boolean {
    return this.disk.epoch === 0 || this.status?.activeEpoch === this.disk.epoch;
  }

  look(nowMs: number): void {
    const { status, disk } = this;
    if (status?.state.role !== 'active') return;
    const fingerprint = String(disk.original);
    if (fingerprint !== status.state.fingerprint || status.state.version < status.heardVersion)
      this.#keep(status.counted(fingerprint));
    status.lookedMs = nowMs;
  }

  /**
   * Promotes this host's newest data to primary after it acquires the lease. Returns the number that the application
   * finds.
   */
  activate(epoch: number, nowMs: number): number {
    const { status, disk } = this;
    if (status === null) throw new Error('cannot start a workload without a daemon');
    this.copying = null;
    if (status.state.role === 'copy') disk.original = disk.copy;
    this.#keep({ ...promoted(status.state, epoch), role: 'active', boot: null });
    status.fault = null;
    status.lookedMs = nowMs;
    return disk.original;
  }

  /**
   * Starts replicating the primary's current data. `isLast` means that the application has stopped and this is the
   * final sync.
   */
  follow(active: StorageHost, now: { nowMs: number; tookMs: number; isLast: boolean }): boolean {
    const { status } = this;
    const source: Active | null = status?.source(now.isLast) ?? null;
    if (status === null || source?.host !== active.id || this.copying !== null) return false;
    if (active.status?.activeEpoch !== source.epoch) return false;
    if (status.state.role === 'active') this.#demote(source.epoch);
    else if (status.state.role === 'copy' && !status.isTakenOver(source.epoch))
      this.#keep({ ...status.state, role: 'none' });
    active.look(now.nowMs);
    const { version } = active.status.state;
    const number = active.disk.original;
    const doneMs = now.nowMs + now.tookMs;
    this.copying = { from: active.id, epoch: source.epoch, version, number, doneMs };
    return true;
  }

  finishCopy(): void {
    const { copying, status, disk } = this;
    this.copying = null;
    if (copying === null || status === null) return;
    const { epoch, version, number } = copying;
    disk.copy = number;
    const past = status.pastOf(epoch);
    this.#keep({ ...copied(status.state, { epoch, version, past }), role: 'copy' });
  }

  #demote(epoch: number): void {
    const { status, disk } = this;
    if (status?.state.role !== 'active') return;
    const fingerprint = String(disk.original);
    if (fingerprint !== status.state.fingerprint) status.counted(fingerprint);
    const isTakenOver = status.isTakenOver(epoch);
    if (isTakenOver) disk.copy = disk.original;
    disk.original = 0;
    this.#keep({ ...status.state, role: isTakenOver ? 'copy' : 'none' });
  }

  #keep(state: StorageState): void {
    if (this.status !== null) this.status.state = state;
    this.disk.state = state;
  }

  #desired(held: number | null): StorageStatus['desired'] {
    const { holder } = this;
    const active =
      holder === null ? null : { host: holder.host, epoch: holder.epoch, address: '', apiPort: 0 };
    const lease = `storage/e/${storageId}`;
    return {
      id: storageId,
      name: 's',
      driver: 'sync',
      path: '/s',
      lease,
      epoch: held,
      active,
    };
  }
}
