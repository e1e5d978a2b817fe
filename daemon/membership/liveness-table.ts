/**
 * Tracks whether each member is alive, as seen from this node, and contains all rules for changing that status
 * (invariants 1 to 3 in `membership.ts`). Every change is queued to be gossiped to other nodes.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { Liveness } from '../../crdt/model.ts';
import type { Config } from '../base/config.ts';
import type { Log, Random } from '../base/ports.ts';
import { isLongStall, type LocalHealth } from './health.ts';
import { isLive, neverHeard, newMember, type Member } from './member.ts';
import type { Rumor } from './messages.ts';
import { RumorQueue } from './rumors.ts';
import { confirmed, deadlineMs, suspicionScale } from './suspicion.ts';

export interface StatusChange extends Pick<Rumor, 'node' | 'status' | 'incarnation'> {
  readonly was: Liveness;
  /** Whether nothing was known about the member since this daemon started. */
  readonly isFirst: boolean;
}

export interface LivenessTableOptions {
  readonly self: NodeId;
  readonly incarnation: number;
  readonly config: Pick<Config, 'suspicionTimeoutMsMin' | 'suspicionTimeoutMsMax'>;
  readonly random: Random;
  readonly log: Log;
  readonly health: LocalHealth;
  /** Probes a member immediately, outside the regular probe order. */
  readonly probe: (member: Member, nowMs: number) => void;
  readonly onChange: (change: StatusChange) => void;
}

/**
 * Once this many other nodes confirm that a member is unresponsive, the shortest timeout for declaring it dead applies
 * ("k" in the Lifeguard paper).
 */
const confirmationsWantedMax = 2;
/**
 * Roughly this many members send their own probe to a member that is suspected of being down, regardless of cluster
 * size.
 */
const checkersWanted = 8;
const firstSightingsMax = 16;

export class LivenessTable {
  readonly rumours = new RumorQueue();
  readonly #options: LivenessTableOptions;
  readonly #members = new Map<NodeId, Member>();
  readonly #suspects = new Set<Member>();
  #incarnation: number;

  constructor(options: LivenessTableOptions) {
    this.#options = options;
    this.#incarnation = options.incarnation;
  }

  /** This node's incarnation number: the SWIM counter that it raises to refute reports that it is down. */
  get incarnation(): number {
    return this.#incarnation;
  }

  get size(): number {
    return this.#members.size;
  }

  get(id: NodeId): Member | undefined {
    return this.#members.get(id);
  }

  members(): Iterable<Member> {
    return this.#members.values();
  }

  reachable(): Member[] {
    return [...this.#members.values()].filter((member) => isLive(member) && member.isConnected);
  }

  add(id: NodeId): void {
    if (!this.#members.has(id)) this.#members.set(id, newMember(id, this.#options.random));
  }

  remove(id: NodeId): void {
    const member = this.#members.get(id);
    if (member !== undefined) this.#suspects.delete(member);
    this.#members.delete(id);
    this.rumours.forget(id);
  }

  /**
   * Returns the gossip update that announces that this node has left. After its next start, the node has to override it
   * with a higher incarnation number.
   */
  leave(): Rumor {
    this.#incarnation++;
    return this.#claimAboutSelf('left');
  }

  // ---- Incoming rumors ----

  onRumor(rumor: Rumor, sender: NodeId, nowMs: number): void {
    if (rumor.node === this.#options.self) {
      this.#onRumorAboutSelf(rumor);
      return;
    }
    const member = this.#members.get(rumor.node);
    if (member === undefined) return;
    const { status, incarnation } = rumor;
    const claim = { incarnation, by: rumor.from ?? sender, nowMs };
    if (status === 'alive') this.onAlive(member, incarnation);
    else if (status === 'suspect') this.#onSuspect(member, claim);
    else if (status === 'dead') this.#onDead(member, claim);
    else if (incarnation >= member.incarnation) this.#setStatus(member, 'left', incarnation, null);
  }

  /** Handles a claim that a member is alive, whether from the member itself or relayed by another node. */
  onAlive(member: Member, incarnation: number): void {
    if (incarnation > member.incarnation) this.#setStatus(member, 'alive', incarnation, null);
  }

  /** Marks a member as suspect after a probe from this node has failed. */
  accuse(member: Member, nowMs: number): void {
    if (!isLive(member)) return;
    this.#onSuspect(member, { incarnation: member.incarnation, by: this.#options.self, nowMs });
  }

  /**
   * Handles gossip about this node, and refutes any claim that it is not alive by raising its incarnation number (a
   * SWIM version counter). A number higher than the current one must come from before a restart, so counting continues
   * from there.
   */
  #onRumorAboutSelf(rumor: Rumor): void {
    if (rumor.incarnation < this.#incarnation) return;
    this.#incarnation = rumor.incarnation;
    if (rumor.status === 'alive') return;
    this.#incarnation++;
    if (rumor.status === 'suspect') this.#options.health.worsen(1);
    this.#options.log.info('membership.refuted', {
      status: rumor.status,
      incarnation: this.#incarnation,
    });
    this.rumours.add(this.#claimAboutSelf('alive'));
  }

  #claimAboutSelf(status: Liveness): Rumor {
    return { node: this.#options.self, status, incarnation: this.#incarnation, from: null };
  }

  #onSuspect(member: Member, claim: { incarnation: number; by: NodeId; nowMs: number }): void {
    const { incarnation, by, nowMs } = claim;
    if (incarnation < member.incarnation) return;
    const isSameIncarnation = incarnation === member.incarnation;
    if (member.status === 'suspect' && isSameIncarnation) {
      this.#confirm(member, by);
      return;
    }
    // Ignore a suspicion about a member that is already dead or has left, unless it has a higher incarnation number,
    // which proves that the member has been alive since.
    if (member.status !== 'alive' && isSameIncarnation) return;
    this.#suspect(member, claim);
    // Verify another node's suspicion with a probe from this node. In a large cluster only a random subset of nodes
    // does this.
    const isChecker = this.#options.random.next() * this.#members.size < checkersWanted;
    if (by !== this.#options.self && isChecker) this.#options.probe(member, nowMs);
  }

  /**
   * Handles gossip that a member is dead. Unless this node already suspects the member, it only starts suspecting it,
   * because a single report is never enough to declare a member dead.
   */
  #onDead(member: Member, claim: { incarnation: number; by: NodeId; nowMs: number }): void {
    const { incarnation, nowMs } = claim;
    if (incarnation < member.incarnation) return;
    if (!isLive(member)) {
      member.incarnation = incarnation;
      return;
    }
    const { suspicion } = member;
    if (suspicion === null || incarnation > member.incarnation) this.#onSuspect(member, claim);
    else if (wasHeardSince(member, suspicion.sinceMs)) this.#options.probe(member, nowMs);
    // Do not declare the member dead so soon after the first report, but only shorten its timeout. A host that returns
    // from a partition wrongly reports every other member as dead, and does so more than once.
    else if (nowMs - suspicion.sinceMs < suspicion.minMs / 2)
      member.suspicion = { ...suspicion, maxMs: suspicion.minMs };
    else this.#setStatus(member, 'dead', incarnation, claim.by);
  }

  // ---- Suspicion ----

  expireSuspects(nowMs: number): void {
    for (const member of this.#suspects) {
      const { suspicion } = member;
      if (suspicion === null || deadlineMs(suspicion) > nowMs) continue;
      if (wasHeardSince(member, suspicion.sinceMs)) {
        // The suspected member is still sending messages but has not refuted the suspicion, perhaps because it never
        // learned of it. Restart the timeout for as long as messages keep arriving.
        member.suspicion = { ...suspicion, sinceMs: nowMs };
        this.#options.probe(member, nowMs);
      } else {
        this.#setStatus(member, 'dead', member.incarnation, this.#options.self);
      }
    }
  }

  /**
   * Extends all suspicion timeouts after this node was starved of CPU for `lateMs`, with extra time to read the
   * messages that arrived meanwhile. Short stalls add that time only once per suspicion.
   */
  extendSuspicions(lateMs: number, nowMs: number): void {
    for (const member of this.#suspects) {
      const { suspicion } = member;
      if (suspicion === null) continue;
      const sinceMs = suspicion.sinceMs + lateMs;
      const laterMs = nowMs - suspicion.minMs / 2;
      const mayAddTime = suspicion.hadExtraTime !== true || isLongStall(lateMs, suspicion.maxMs);
      member.suspicion =
        mayAddTime && laterMs > sinceMs
          ? { ...suspicion, sinceMs: laterMs, hadExtraTime: true }
          : { ...suspicion, sinceMs };
    }
  }

  nextDeadlineMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { suspicion } of this.#suspects) {
      if (suspicion !== null) nextMs = Math.min(nextMs, deadlineMs(suspicion));
    }
    return nextMs;
  }

  #suspect(member: Member, claim: { incarnation: number; by: NodeId; nowMs: number }): void {
    // This node is live too.
    const liveCount = [...this.#members.values()].filter(isLive).length + 1;
    const scale = suspicionScale(liveCount);
    // Any live member can confirm the suspicion, except the suspect and the node that first reported it.
    const witnesses = liveCount - (isLive(member) ? 1 : 0) - 1;
    this.#setStatus(member, 'suspect', claim.incarnation, claim.by);
    member.suspicion = {
      sinceMs: claim.nowMs,
      accuser: claim.by,
      confirmedBy: new Set(),
      confirmationsWanted: Math.max(0, Math.min(confirmationsWantedMax, witnesses)),
      minMs: this.#options.config.suspicionTimeoutMsMin * scale,
      maxMs: this.#options.config.suspicionTimeoutMsMax * scale,
    };
    this.#suspects.add(member);
  }

  #confirm(member: Member, by: NodeId): void {
    const { suspicion } = member;
    const next = suspicion === null ? null : confirmed(suspicion, by);
    if (next === null) return;
    member.suspicion = next;
    // Gossip the confirmation so that other nodes count it too.
    this.rumours.add({ ...claimAbout(member), from: by });
  }

  #setStatus(member: Member, status: Liveness, incarnation: number, by: NodeId | null): void {
    const was = member.status;
    const isFirst = isUnknown(member);
    // A node that has just started learns of every member, which is no news to the others.
    const isCatchingUp = isFirst && this.rumours.size >= firstSightingsMax;
    const isNews = !isCatchingUp && (status !== was || incarnation > member.incarnation);
    member.incarnation = incarnation;
    if (status !== 'suspect') {
      member.suspicion = null;
      this.#suspects.delete(member);
    }
    if (isNews) this.rumours.add({ node: member.id, status, incarnation, from: by });
    if (status === was) return;
    member.status = status;
    if (!isLive(member) && !member.isConnected) member.connectingUntilMs = null;
    this.#options.log.info(`membership.${status}`, { node: member.id, incarnation });
    this.#options.onChange({ node: member.id, was, status, incarnation, isFirst });
  }
}

/** Builds a gossip update that describes this node's current view of a member. */
export function claimAbout(member: Member): Rumor {
  const { id, status, incarnation, suspicion } = member;
  return { node: id, status, incarnation, from: suspicion?.accuser ?? null };
}

/** Whether this node has no information about the member yet, and therefore nothing to gossip. */
export function isUnknown(member: Member): boolean {
  return member.incarnation === neverHeard;
}

function wasHeardSince(member: Member, sinceMs: number): boolean {
  return member.lastHeardMs !== null && member.lastHeardMs > sinceMs;
}
