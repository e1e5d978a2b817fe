/**
 * Reports changes to a lease: as events and history entries for users, and as notifications to the guard processes on
 * other hosts.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { ReceivedHandover, ReleaseKind } from './holder/handover-state.ts';
import type { Hints } from './hints.ts';
import type { Epoch, LeaseName, Owner } from './model.ts';
import { handedOverBy, automaticMoveReasons } from './holder/move-reasons.ts';
import type { Shared } from './shared.ts';
import { History } from './history.ts';
import type { EventContext } from './event-context.ts';

export interface ReporterHost {
  readonly name: LeaseName;
  readonly epoch: Epoch;
  readonly hints: Hints;
  others(): readonly HostId[];
}

export class LeaseReporter {
  readonly #host: ReporterHost;
  readonly #shared: Shared;
  readonly history: History;
  /** The newest epoch whose holder is recorded in the history. */
  #newest: Epoch;

  constructor(host: ReporterHost, shared: Shared) {
    this.#host = host;
    this.#shared = shared;
    this.history = new History(shared.remembered.get(host.name));
    this.#newest = this.history.newestEpoch;
  }

  /**
   * Reports an acquisition. `from` is the previous owner if it did not release the lease, and `given` describes the
   * handover if there was one.
   */
  acquired(
    wasForced: boolean,
    from: Owner | null,
    turn: EventContext,
    given: ReceivedHandover | null,
  ): void {
    const { name, epoch } = this.#host;
    const isOther = from !== null && from.host !== turn.self;
    const how = wasForced ? 'was declared dead' : automaticMoveReasons.silent;
    const handover = given === null ? '' : handedOverBy(given.from, given.why);
    const why = isOther ? `${from.host} ${how}` : handover;
    const what = wasForced ? 'forced' : 'acquired';
    this.#newest = Math.max(this.#newest, epoch);
    this.history.add(what, epoch, turn.self, why, turn.authorityMs);
    const words = why === '' ? `epoch ${epoch}` : `epoch ${epoch}, ${why}`;
    turn.event(`lease.${what}`, 'info', name, words);
  }

  /**
   * Records that another host holds the lease, so that the history includes every change of holder that this guard
   * learns of.
   */
  heard(host: HostId, epoch: Epoch, turn: EventContext): void {
    if (epoch <= this.#newest) return;
    this.#newest = epoch;
    this.history.add('acquired', epoch, host, 'reported by another host', turn.authorityMs);
  }

  /** Announces the lease's state to every host in the environment, because all of them route traffic to the holder. */
  tellAll(state: 'active' | 'parked', turn: EventContext): void {
    const peers = this.#shared.desired?.peers.map((peer) => peer.host) ?? [];
    this.#host.hints.tell(state, peers, turn);
  }

  lost(turn: EventContext): void {
    const { name, epoch } = this.#host;
    this.history.add('expired', epoch, turn.self, automaticMoveReasons.late, turn.authorityMs);
    turn.event('lease.lost', 'warn', name, `the lease expired (epoch ${epoch})`);
  }

  released(kind: ReleaseKind, why: string, turn: EventContext): void {
    const { name, epoch, hints } = this.#host;
    const what = { handover: 'handed-over', 'start-failed': 'start-failed' } as const;
    const entry = kind === 'handover' || kind === 'start-failed' ? what[kind] : 'released';
    this.history.add(entry, epoch, turn.self, why, turn.authorityMs);
    turn.event(`lease.${entry}`, kind === 'start-failed' ? 'warn' : 'info', name, why);
    hints.tell('released', this.#host.others(), turn);
  }

  parked(turn: EventContext): void {
    const { name, epoch } = this.#host;
    this.history.add('parked', epoch, turn.self, '', turn.authorityMs);
    turn.event('lease.parked', 'info', name, `epoch ${epoch}`);
    this.tellAll('parked', turn);
  }

  /**
   * Reports to all hosts that a parked lease is being renewed normally again. The 'parked' entry is removed from the
   * history, because the history records changes of holder and there was none.
   */
  unparked(turn: EventContext): void {
    const { name, epoch } = this.#host;
    this.history.takeBack('parked');
    turn.event('lease.unparked', 'info', name, `epoch ${epoch}`);
    this.tellAll('active', turn);
  }

  /**
   * Raises an alarm that another host has forcibly taken a lease that was reserved for this host. `epoch` is the new
   * holder's epoch.
   */
  taken(owner: Owner, epoch: Epoch, turn: EventContext): void {
    const text = `${owner.host} took the lease by force (epoch ${epoch})`;
    turn.event('lease.taken', 'alarm', this.#host.name, text);
  }
}
