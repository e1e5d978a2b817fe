/**
 * Tracks hosts that were removed from the cluster. A host that was powered off at the time does not know about its
 * removal. When it boots, even months later, it runs its services until a member sends it the signed removal record.
 * Members record such contact attempts.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { EventEntry, Exclusion } from '../node-api.ts';
import type { Roster } from '../replication/access/roster.ts';

/**
 * How long a removed host counts as online after it last contacted this host. It tries to connect about once a minute,
 * but in a large cluster it reaches each member less often.
 */
const returnedMs = 10 * 60_000;

export interface ExclusionsOptions {
  readonly roster: Roster;
  readonly self: NodeId;
  nowMs(): number;
  emit(event: Omit<EventEntry, 'host' | 'seq' | 'atWallMs'>): void;
}

export class Exclusions {
  readonly #options: ExclusionsOptions;
  #reported: Exclusion['how'] | null = null;
  readonly #lastContactMs = new Map<NodeId, number>();

  constructor(options: ExclusionsOptions) {
    this.#options = options;
  }

  ofSelf(): Exclusion | null {
    const { roster, self } = this.#options;
    const removal = roster.isRemoved('member', self);
    if (removal !== null)
      return { how: removal.by === 'self' ? 'left' : 'removed', reason: removal.reason };
    return roster.members().has(self) ? null : { how: 'surplus', reason: '' };
  }

  /** Whether this host has left or was removed, and so must not run services or make decisions. */
  isOut(): boolean {
    const how = this.ofSelf()?.how;
    return how === 'removed' || how === 'left';
  }

  /**
   * Raises an alarm event, once, when this host is removed or excluded from the cluster. Call this at startup and
   * whenever the membership records change.
   */
  tell(): void {
    this.#forgetJoined();
    const exclusion = this.ofSelf();
    const how = exclusion?.how ?? null;
    if (how === this.#reported) return;
    this.#reported = how;
    if (exclusion === null || how === 'left') return;
    const text =
      how === 'removed'
        ? `this host was removed from the cluster (${exclusion.reason}): its services are being stopped, and its storage is kept`
        : 'this host is excluded from the cluster: its invitation was used too many times, or another host has the same ID';
    this.#options.emit({ kind: `host.${how}`, severity: 'alarm', text });
  }

  /**
   * Forgets removed hosts that have rejoined with a new key. Any later contact with the old key must come from a
   * different machine.
   */
  #forgetJoined(): void {
    const { roster } = this.#options;
    for (const node of this.#lastContactMs.keys()) {
      const previous = roster.memberEver(node);
      const isBack = [...roster.members().values()].some(
        ({ host, record }) => host === previous?.host || record.name === previous?.record.name,
      );
      if (isBack) this.#lastContactMs.delete(node);
    }
  }

  recordContact(node: NodeId): void {
    this.#lastContactMs.set(node, this.#options.nowMs());
  }

  /**
   * Returns the names of removed hosts that are online. Hosts that left voluntarily are excluded, because they may make
   * contact once more while shutting down.
   */
  returned(): readonly string[] {
    const { roster } = this.#options;
    const sinceMs = this.#options.nowMs() - returnedMs;
    return [...this.#lastContactMs]
      .filter(([node, atMs]) => atMs >= sinceMs && roster.isRemoved('member', node)?.by !== 'self')
      .flatMap(([node]) => this.#options.roster.memberEver(node)?.record.name ?? []);
  }
}
