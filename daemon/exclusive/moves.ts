/**
 * Decides when a healthy holder should give up a lease: when operators want it moved (a drain or role change), when
 * nothing should run under it any more, when its workload fails to start here and another host could try, or when a
 * better candidate has been available for long enough. This has no side effects. The guard carries out the decisions,
 * and may refuse.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { LeaseEvaluation } from './desired.ts';
import type { LeaseHistory } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';
import { automaticMoves, automaticMoveReasons } from '../lease/holder/move-reasons.ts';
import type { LeaseSubject } from '../plan/leases/leases.ts';

export interface MoveInput {
  readonly nowMs: number;
  readonly self: HostId;
  readonly outlooks: readonly LeaseEvaluation[];
  /** The leases that this host holds and whose workloads are allowed to run. */
  readonly active: ReadonlySet<LeaseName>;
  /** Whether the host would accept the lease, according to the status that it last published. */
  isFit(host: HostId, lease: LeaseName): boolean;
  /** The leases whose workload fails to start on this host, with the reason. */
  readonly failing: ReadonlyMap<LeaseName, string>;
  /** Returns the number of automatic moves of the lease in the last hour. See `movesWithinHour`. */
  movesOf(lease: LeaseName): number;
  /** Whether automatic lease moves are disabled because an operator has frozen the environment or this host. */
  readonly isFrozen: boolean;
  /** Whether the lease's healthy workload must wait for its maintenance window before moving. Defaults to false. */
  isWaiting?(subject: LeaseSubject): boolean;
  /** Whether a job is running under the lease, which a handover must wait for. Defaults to false. */
  isBusy?(lease: LeaseName): boolean;
}

export type Move =
  | {
      readonly kind: 'switch';
      readonly lease: LeaseName;
      readonly to: HostId;
      readonly reason: string;
    }
  | { readonly kind: 'release'; readonly lease: LeaseName; readonly reason: string };

/** How long to wait before requesting a lease handover or release again if the first request had no effect. */
export const moveRetryMs = 10_000;
/**
 * The maximum number of times per hour that a lease moves only because a better host is available. Failed attempts
 * count too.
 */
export const movesPerHourMax = 3;
const hourMs = 3_600_000;
/** While a lease handover is pending, no new job runs start under that lease, but for at most this long. */
const handoverMsMax = 20_000;

export class LeaseMoves {
  /** For each lease, a host that is preferred over the current holder, and the time since which it has been preferred. */
  readonly #better = new Map<LeaseName, { to: HostId; sinceMs: number }>();
  /** The last requested move of each lease, with its reason and time. */
  readonly #asked = new Map<LeaseName, { readonly what: string; readonly atMs: number }>();
  readonly #moves = new Map<LeaseName, number[]>();
  /** For each lease, the time of the first request in the current series of handover attempts. */
  readonly #leavingMs = new Map<LeaseName, number>();

  /** Whether a handover of the lease was requested and may happen at any time. */
  isLeaving(lease: LeaseName, nowMs: number): boolean {
    return nowMs - (this.#leavingMs.get(lease) ?? Number.NEGATIVE_INFINITY) < handoverMsMax;
  }

  decide(input: MoveInput): readonly Move[] {
    return input.outlooks.flatMap((outlook) => {
      const { lease } = outlook.subject;
      if (!input.active.has(lease)) {
        this.#better.delete(lease);
        if (!this.isLeaving(lease, input.nowMs)) this.#leavingMs.delete(lease);
        return [];
      }
      const move = this.#moveOf(outlook, input);
      if (move === null || this.#isAsked(lease, moveKey(move), input)) return [];
      const askedMs = this.#asked.get(lease)?.atMs ?? Number.NEGATIVE_INFINITY;
      const isAgain = this.#leavingMs.has(lease) && input.nowMs - askedMs < 2 * moveRetryMs;
      if (move.kind === 'switch' && !isAgain) this.#leavingMs.set(lease, input.nowMs);
      this.#asked.set(lease, { what: moveKey(move), atMs: input.nowMs });
      return [move];
    });
  }

  /**
   * Whether the same handover or release was requested recently. It may still be in progress, so it is not repeated
   * yet.
   */
  #isAsked(lease: LeaseName, what: string, { nowMs }: MoveInput): boolean {
    const asked = this.#asked.get(lease);
    return asked?.what === what && nowMs < asked.atMs + moveRetryMs;
  }

  #moveOf(outlook: LeaseEvaluation, input: MoveInput): Move | null {
    const { subject, candidates } = outlook;
    const { lease, services, storage } = subject;
    if (storage === null && services.length > 0 && services.every(({ isEnabled }) => !isEnabled))
      return { kind: 'release', lease, reason: 'its services were stopped' };
    if (input.isFrozen || subject.settings.isFrozen) return null;
    // Release without waiting for a successor, since no eligible host is reachable and the plan no longer places the
    // workload here.
    if (!candidates.hosts.includes(input.self))
      return { kind: 'release', lease, reason: 'its holder is no longer eligible' };
    const others = candidates.hosts.filter((host) => host !== input.self);
    const to = others.find((host) => input.isFit(host, lease));
    if (to === undefined) {
      this.#better.delete(lease);
      return null;
    }
    if (input.isBusy?.(lease) === true && !input.failing.has(lease)) {
      this.#leavingMs.delete(lease);
      return null;
    }
    const isWaiting = input.isWaiting?.(subject) === true;
    const { leaving } = candidates;
    if (leaving?.host === input.self && (leaving.isLasting || !isWaiting))
      return { kind: 'switch', lease, to, reason: `its holder ${leaving.reason}` };
    const failure = input.failing.get(lease);
    if (failure !== undefined)
      return {
        kind: 'switch',
        lease,
        to,
        reason: `its workload fails to start on the holder: ${failure}`,
      };
    return isWaiting ? null : this.#preemption(outlook, to, input);
  }

  #preemption({ subject, candidates }: LeaseEvaluation, to: HostId, input: MoveInput): Move | null {
    const { lease, settings } = subject;
    const { nowMs, self } = input;
    const isBetter = candidates.hosts.indexOf(to) < candidates.hosts.indexOf(self);
    if (settings.preemptAfterMs === null || !isBetter) {
      this.#better.delete(lease);
      return null;
    }
    const known = this.#better.get(lease);
    const better = known?.to === to ? known : { to, sinceMs: nowMs };
    this.#better.set(lease, better);
    const move: Move = { kind: 'switch', lease, to, reason: automaticMoveReasons.better };
    if (nowMs - better.sinceMs < settings.preemptAfterMs) return null;
    if (this.#isAsked(lease, moveKey(move), input)) return null;
    const recent = (this.#moves.get(lease) ?? []).filter((atMs) => nowMs - atMs < hourMs);
    // Also count the moves that other hosts made, from the lease's history. If each host counted only its own attempts,
    // two hosts could pass the lease back and forth twice as often as allowed.
    if (Math.max(recent.length, input.movesOf(lease)) >= movesPerHourMax) return null;
    this.#moves.set(lease, [...recent, nowMs]);
    return move;
  }
}

function moveKey({ kind, reason }: Move): string {
  return `${kind}: ${reason}`;
}

export function movesWithinHour(history: readonly LeaseHistory[], wallMs: number): number {
  return automaticMoves(history).filter(({ atWallMs }) => atWallMs >= wallMs - hourMs).length;
}
