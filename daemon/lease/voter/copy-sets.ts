/**
 * A voter's sets of current copies. A set is reported to candidates as soon as it arrives, and confirmed to its author
 * once it is on disk. Renewals never wait for that write.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { isNewerSet, newerSet } from '../copy-set.ts';
import type { EventContext } from '../event-context.ts';
import type { StoreCopies } from '../wire/messages.ts';
import type { VoterLease } from './voter-lease.ts';

interface Write {
  readonly lease: VoterLease;
  readonly from: HostId;
  readonly message: StoreCopies;
}

export interface CopySetPorts {
  /** Whether this voter is one of two and a voter change is pending. */
  isFull(): boolean;
  isSilent(turn: EventContext): boolean;
}

export class VoterCopySets {
  readonly #ports: CopySetPorts;
  readonly #writes = new Map<number, Write>();

  constructor(ports: CopySetPorts) {
    this.#ports = ports;
  }

  /** Stores a set from the host to which this voter last granted the lease. */
  onStore(from: HostId, message: StoreCopies, lease: VoterLease, turn: EventContext): void {
    const { copies } = message;
    if (lease.maxOwner?.host !== from || copies.epoch > lease.maxEpoch) return;
    if (isNewerSet(copies, lease.copies)) {
      lease.copies = copies;
      const token = turn.persist([{ kind: 'copies', name: lease.name, copies }]);
      this.#writes.set(token, { lease, from, message });
    } else if (!isNewerSet(copies, lease.savedCopies)) this.#confirm(from, message, turn);
  }

  /** Returns false if another component started the write. */
  onPersisted(token: number, turn: EventContext): boolean {
    const write = this.#writes.get(token);
    if (write === undefined) return false;
    this.#writes.delete(token);
    const { lease, from, message } = write;
    lease.savedCopies = newerSet(lease.savedCopies, message.copies);
    if (!this.#ports.isSilent(turn)) this.#confirm(from, message, turn);
    return true;
  }

  #confirm(to: HostId, { copies, ...request }: StoreCopies, turn: EventContext): void {
    const { epoch, counter } = copies;
    const isFull = this.#ports.isFull();
    turn.send(to, { ...request, kind: 'copies-stored', epoch, counter, isFull });
  }
}
