/**
 * Notices when the guard ranks a standby before one with newer data. New versions do not rebuild the desired state,
 * because standbys receive each snapshot in turn, and so overtake each other all the time.
 */
import type { Clock, Timer } from '../base/ports.ts';
import type { NodeApi } from '../node-api.ts';
import type { HostId } from '../../crdt/ids.ts';
import type { GuardDesired } from '../lease/guard-api.ts';
import { newestFirst } from './files.ts';
import { storageFactsOf } from './storage-facts.ts';
import { leaseSubjects } from '../plan/leases/leases.ts';
import type { LeaseName } from '../lease/model.ts';

/** A wrong order is corrected once it has lasted this long. Twice this is well below the time in which a lease expires. */
const settleMs = 250;

export class FailoverOrder {
  readonly #parts: FailoverOrderParts;
  #timer: Timer | null = null;
  #outdated: ReadonlySet<string> = new Set();
  /** The replicated storage that this host may take over, with its candidates in the order that the guard has. */
  #pushed: readonly { readonly lease: LeaseName; readonly hosts: readonly HostId[] }[] = [];

  constructor(parts: FailoverOrderParts) {
    this.#parts = parts;
  }

  onPushed({ self, leases }: GuardDesired): void {
    this.#pushed = leases.flatMap(({ name: lease, isReplicated, candidates: hosts }) =>
      isReplicated === true && hosts.includes(self) ? { lease, hosts } : [],
    );
  }

  onProgress(): void {
    if (this.#pushed.length === 0) return;
    this.#timer ??= this.#parts.clock.setTimer(settleMs, () => {
      this.#timer = null;
      const before = this.#outdated;
      this.#outdated = this.#findOutdated();
      if (!before.isDisjointFrom(this.#outdated)) {
        this.#outdated = new Set();
        this.#parts.refresh();
      } else if (this.#outdated.size > 0) this.onProgress();
    });
  }

  #findOutdated(): ReadonlySet<string> {
    const { node } = this.#parts;
    const inputs = node.leaseInputs();
    if (inputs === null) return new Set();
    const known = { storageFacts: storageFactsOf(node) };
    return new Set(
      this.#pushed.flatMap(({ lease, hosts }) => {
        const subject = leaseSubjects(inputs).get(lease);
        const standbys = hosts.filter((host) => host !== node.leaseHolders().get(lease)?.host);
        const order = subject ? newestFirst(standbys, subject, inputs, known).join() : '';
        return order === standbys.join() ? [] : `${lease} ${order}`;
      }),
    );
  }

  stop(): void {
    this.#timer?.cancel();
  }
}

interface FailoverOrderParts {
  readonly node: NodeApi;
  readonly clock: Clock;
  refresh(): void;
}
