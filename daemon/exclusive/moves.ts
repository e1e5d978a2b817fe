/**
 * When the holder of a lease should give it to another host although nothing is wrong with it: because operators want it
 * away from here (a drain, a changed role), because nothing is to run under it any more, because nothing of it comes up here
 * while another host would try, or because a better candidate has been there for long enough. Pure. What is decided is asked of the guard, which may refuse.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { LeaseOutlook } from './desired.ts';
import type { LeaseHistory } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';
import { ownMoves, ownReasons } from '../lease/holder/own-moves.ts';
import type { LeaseSubject } from '../plan/leases.ts';

export interface MoveInput {
  readonly nowMs: number;
  readonly self: HostId;
  readonly outlooks: readonly LeaseOutlook[];
  /** Active here, with a gate that is open. */
  readonly active: ReadonlySet<LeaseName>;
  /** Hosts that would take a lease if asked, by what they say. */
  isFit(host: HostId, lease: LeaseName): boolean;
  /** Leases under which nothing comes up here, and why. */
  readonly failing: ReadonlyMap<LeaseName, string>;
  /** See `movesWithinHour`. */
  movesOf(lease: LeaseName): number;
  /** Nothing moves by itself. */
  readonly isFrozen: boolean;
  /** Does healthy work under the lease wait for its maintenance window? Absent: no. */
  isWaiting?(subject: LeaseSubject): boolean;
  /** Is a run of a job under way under the lease, which a handover has to wait for? Absent: no. */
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

/** Asked again after this when it came to nothing. */
export const moveRetryMs = 10_000;
/** Of a lease, after which it moves to no better candidate; tries that came to nothing count as well. */
export const movesPerHourMax = 3;
const hourMs = 3_600_000;
/** A handover that has not come about by then keeps no job from running. */
const handoverMsMax = 20_000;

export class LeaseMoves {
  /** Since when another host has been the better one. */
  readonly #better = new Map<LeaseName, { to: HostId; sinceMs: number }>();
  /** The last move of each, with its reason. */
  readonly #asked = new Map<LeaseName, { readonly what: string; readonly atMs: number }>();
  readonly #moves = new Map<LeaseName, number[]>();
  /** When a handover was first asked for, of tries that follow each other. */
  readonly #leavingMs = new Map<LeaseName, number>();

  /** A handover of the lease was asked for, and may come about at any moment. */
  isLeaving(lease: LeaseName, nowMs: number): boolean {
    return nowMs - (this.#leavingMs.get(lease) ?? Number.NEGATIVE_INFINITY) < handoverMsMax;
  }

  /** Returns the moves to ask of the guard now. */
  decide(input: MoveInput): readonly Move[] {
    const moves = input.outlooks.flatMap((outlook) => {
      const { lease } = outlook.subject;
      if (!input.active.has(lease)) {
        this.#better.delete(lease);
        if (!this.isLeaving(lease, input.nowMs)) this.#leavingMs.delete(lease);
        return [];
      }
      const move = this.#moveOf(outlook, input);
      if (move === null || this.#isAsked(lease, whatOf(move), input)) return [];
      const askedMs = this.#asked.get(lease)?.atMs ?? Number.NEGATIVE_INFINITY;
      const isAgain = this.#leavingMs.has(lease) && input.nowMs - askedMs < 2 * moveRetryMs;
      if (move.kind === 'switch' && !isAgain) this.#leavingMs.set(lease, input.nowMs);
      this.#asked.set(lease, { what: whatOf(move), atMs: input.nowMs });
      return [move];
    });
    return moves;
  }

  /** Was this move asked for a moment ago? It may still be under way, so nobody asks again yet. */
  #isAsked(lease: LeaseName, what: string, { nowMs }: MoveInput): boolean {
    const asked = this.#asked.get(lease);
    return asked?.what === what && nowMs < asked.atMs + moveRetryMs;
  }

  #moveOf(outlook: LeaseOutlook, input: MoveInput): Move | null {
    const { subject, candidates } = outlook;
    const { lease, services, storage } = subject;
    if (storage === null && services.length > 0 && services.every(({ isEnabled }) => !isEnabled))
      return { kind: 'release', lease, reason: 'it was stopped' };
    if (input.isFrozen || subject.settings.isFrozen) return null;
    // Not even until another has it: nobody else that may have it answers. What ran has no place in the plan any more.
    if (!candidates.hosts.includes(input.self))
      return { kind: 'release', lease, reason: 'its holder may not have it any more' };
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
      return { kind: 'switch', lease, to, reason: `it does not start on its holder: ${failure}` };
    return isWaiting ? null : this.#preemption(outlook, to, input);
  }

  #preemption({ subject, candidates }: LeaseOutlook, to: HostId, input: MoveInput): Move | null {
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
    const move: Move = { kind: 'switch', lease, to, reason: ownReasons.better };
    if (nowMs - better.sinceMs < settings.preemptAfterMs) return null;
    if (this.#isAsked(lease, whatOf(move), input)) return null;
    const recent = (this.#moves.get(lease) ?? []).filter((atMs) => nowMs - atMs < hourMs);
    // Each host counts its own tries: two that send it to and fro would make twice as many moves.
    if (Math.max(recent.length, input.movesOf(lease)) >= movesPerHourMax) return null;
    this.#moves.set(lease, [...recent, nowMs]);
    return move;
  }
}

function whatOf({ kind, reason }: Move): string {
  return `${kind}: ${reason}`;
}

/** Changes of host that nobody asked for. */
export function movesWithinHour(history: readonly LeaseHistory[], wallMs: number): number {
  return ownMoves(history).filter(({ atWallMs }) => atWallMs >= wallMs - hourMs).length;
}
