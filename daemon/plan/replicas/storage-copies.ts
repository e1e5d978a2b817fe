/**
 * Takes the hosts of one storage a step toward those that should have its copies. A copy is added first, and another is
 * removed only when all chosen hosts could take over. See ADR 58.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import type { ReplicaHosts } from '../../../crdt/replica-hosts.ts';
import { LeaseView } from '../leases/lease-view.ts';
import { emptyDynamics, type LeaseSubject } from '../leases/leases.ts';
import { chooseStandbys } from './choose-standbys.ts';
import type { CopyLedger } from './copy-ledger.ts';
import type { StorageReport } from './replica-reports.ts';

export interface CopiesInput {
  readonly subject: LeaseSubject;
  readonly storage: Storage;
  readonly inputs: PlanInputs;
  /** The number of copies, including the primary. */
  readonly count: number;
  readonly report: StorageReport;
  /** The entry of the committed plan, with its hosts. */
  readonly before: ReplicaHosts & { readonly hosts: readonly HostId[] };
  /** Whether a host has been dead for so long that its copies are replaced. */
  isLost(host: HostId): boolean;
  /** Returns the host on which the planner would start a new storage. */
  firstHost(): HostId | undefined;
}

export class StorageCopies {
  readonly #input: CopiesInput;
  readonly #view: LeaseView;
  /** The hosts that the configuration allows to run the storage. */
  readonly #able: readonly PlanHost[];
  readonly #members: Set<HostId>;

  constructor(input: CopiesInput) {
    const { subject, inputs, report, before } = input;
    this.#input = input;
    this.#view = new LeaseView(subject, inputs, {
      ...emptyDynamics,
      lastHolder: report.holder,
      isCopyAssumed: true,
    });
    this.#able = inputs.hosts.filter((host) => this.#view.isAble(host));
    const able = new Set(this.#able.map(({ id }) => id));
    const kept = before.hosts.filter(
      (id) => able.has(id) || report.copies.get(id)?.isPrimary === true,
    );
    const all = [
      ...kept,
      ...this.#withNewestData(kept).filter((id) => able.has(id)),
      ...(report.holder === null ? [] : [report.holder]),
    ];
    this.#members = new Set(all.filter((id) => this.#view.hostOf(id) !== null));
  }

  /** Finds the hosts without which the storage might start with old data or none, whether or not a plan lists them. */
  #withNewestData(listed: readonly HostId[]): readonly HostId[] {
    const { storage, report, before } = this.#input;
    const { copies, current, kept, holder } = report;
    const reporting = [...copies].filter(
      ([, { isPrimary, hasFiles }]) => isPrimary || (before.isNew === true && hasFiles),
    );
    const hasCopy = listed.some((id) => this.#isAlive(id) && copies.get(id)?.hasFiles === true);
    const first = before.isNew === true && holder === null ? storage.begin?.host : undefined;
    return [
      ...reporting.map(([id]) => id),
      ...(current.some((id) => listed.includes(id)) ? [] : current),
      ...(hasCopy || (holder !== null && this.#isAlive(holder)) ? [] : kept),
      ...(first === undefined ? [] : [first]),
    ];
  }

  #hasPrimary(): boolean {
    const { holder, copies } = this.#input.report;
    return holder !== null && copies.get(holder)?.isPrimary === true && this.#isAlive(holder);
  }

  #isAlive(host: HostId): boolean {
    return this.#view.hostOf(host)?.isAlive === true;
  }

  /** The number of copies that would survive now. Storage with the fewest gets the next initial copy. */
  get completeCount(): number {
    const { copies } = this.#input.report;
    return [...this.#members].filter((id) => this.#isAlive(id) && copies.get(id)?.isComplete)
      .length;
  }

  /** Enters the copies and transfers that exist already. */
  register(ledger: CopyLedger): void {
    const { holder, copies, bytes } = this.#input.report;
    for (const id of this.#members) {
      ledger.addCopy(id);
      const copy = copies.get(id);
      const isAwaited =
        copy === undefined || !(copy.isComplete || copy.isPrimary || copy.hasFailed);
      if (holder !== null && id !== holder && isAwaited && this.#isAlive(id))
        ledger.addTransfer(holder, id, bytes);
    }
  }

  next(ledger: CopyLedger): ReplicaHosts {
    const { count, report, before } = this.#input;
    const requested = this.#able.find(
      ({ id, isAlive }) =>
        id === before.requested && id !== report.holder && isAlive && this.#members.has(id),
    );
    const chosen = this.#able.length <= count ? this.#able : this.#choose(ledger, requested);
    const hasAll = chosen.map(({ id }) => this.#add(id, ledger)).every(Boolean);
    if (hasAll) this.#removeOthers(chosen);
    const lacks = hasAll ? this.#lacksRoom(chosen, ledger) && 'room' : 'turn';
    if (
      lacks === false &&
      requested === undefined &&
      this.#able.every(({ id }) => this.#members.has(id)) &&
      this.#members.size <= count
    )
      return {};
    const isNew = before.isNew === true && !this.#hasPrimary();
    return {
      hosts: [...this.#members].toSorted(compareText),
      ...(isNew && { isNew }),
      ...(requested !== undefined && { requested: requested.id }),
      ...(lacks !== false && { lacks }),
    };
  }

  #choose(ledger: CopyLedger, requested: PlanHost | undefined): readonly PlanHost[] {
    const { subject, storage, report } = this.#input;
    // The target of a move is an additional copy until it is the primary.
    const count = this.#input.count + (requested === undefined ? 0 : 1);
    const primary =
      report.holder ?? (this.#members.size === 0 ? this.#input.firstHost() : undefined);
    const suitable = this.#able.filter((host) => this.#isSuitable(host, ledger));
    const chosen = chooseStandbys({
      subject,
      count,
      fixed: [
        ...suitable.filter(({ id }) => id === primary),
        ...(requested === undefined ? [] : [requested]),
      ],
      options: suitable,
      stateOf: (id) => this.#stateOf(id),
      loadOf: (id) => ledger.loadOf(id, storage),
    });
    // A copy on a drained, dead or full host is better than none.
    const others = this.#able.filter(
      (host) => this.#members.has(host.id) && !chosen.includes(host),
    );
    return [
      ...chosen,
      ...others.toSorted((a, b) => this.#stateOf(a.id) - this.#stateOf(b.id)),
    ].slice(0, count);
  }

  #stateOf(host: HostId): number {
    const copy = this.#input.report.copies.get(host);
    if (!this.#members.has(host)) return 4;
    if (!this.#isAlive(host)) return 3;
    return copy?.isReady === true ? 0 : copy?.isComplete === true ? 1 : 2;
  }

  #isSuitable(host: PlanHost, ledger: CopyLedger): boolean {
    if (this.#view.refusal(host) !== null) return false;
    if (!this.#members.has(host.id) && (!host.isAlive || host.withheld !== undefined)) return false;
    return !this.#input.isLost(host.id) && !this.#isFull(host.id, ledger);
  }

  #isFull(host: HostId, ledger: CopyLedger): boolean {
    const { storage, report } = this.#input;
    const copy = report.copies.get(host);
    const needsRoom = !this.#members.has(host) || (copy?.hasFailed === true && !copy.isComplete);
    return copy?.isDiskFull === true || (needsRoom && !ledger.hasRoom(host, storage, report.bytes));
  }

  /** Returns false if the copy has to wait for its turn. */
  #add(host: HostId, ledger: CopyLedger): boolean {
    const { holder, bytes } = this.#input.report;
    if (this.#members.has(host)) return true;
    if (holder !== null && !ledger.mayTransfer(holder, host, bytes)) return false;
    if (holder !== null) ledger.addTransfer(holder, host, bytes);
    ledger.addCopy(host);
    this.#members.add(host);
    return true;
  }

  /**
   * A dead host stays listed, so that it gives up its role as a primary and quarantines any lost writes when it returns.
   * An incomplete copy protects nothing, so it need not wait for the others, unless it failed: its host would be chosen again.
   */
  #removeOthers(chosen: readonly PlanHost[]): void {
    const { holder, copies } = this.#input.report;
    if (!this.#hasPrimary()) return;
    if (!chosen.every(({ isAlive }) => isAlive)) return;
    const areReady = chosen.every(({ id }) => id === holder || copies.get(id)?.isReady === true);
    for (const id of this.#members) {
      const copy = copies.get(id);
      if (copy === undefined || copy.isPrimary || id === holder || !this.#isAlive(id)) continue;
      if (chosen.some((host) => host.id === id)) continue;
      if (areReady || !(copy.hasFiles || copy.isDiskFull || copy.hasFailed))
        this.#members.delete(id);
    }
  }

  /** Whether a copy is missing or unusable, and a host could have it if it had more free space. */
  #lacksRoom(chosen: readonly PlanHost[], ledger: CopyLedger): boolean {
    const { count, report } = this.#input;
    if (this.#able.length <= count) return false;
    if (
      chosen.filter((host) => host.id === report.holder || this.#isSuitable(host, ledger)).length >=
      count
    )
      return false;
    return this.#able.some(
      (host) =>
        host.id !== report.holder &&
        host.isAlive &&
        this.#view.refusal(host) === null &&
        this.#isFull(host.id, ledger),
    );
  }
}
