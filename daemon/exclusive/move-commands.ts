/**
 * Asks this host's guard to hand leases over to better hosts and to release leases that are no longer needed. The guard
 * may refuse.
 */
import type { Service } from '../../crdt/objects.ts';
import type { GuardCommand } from '../lease/guard-api.ts';
import { isServiceOrStorageLease, type LeaseName } from '../lease/model.ts';
import { isImmediateDrain } from '../plan/moves/deferred-moves.ts';
import { waitTogetherUntilMs } from '../plan/schedule/windows.ts';
import type { Clock, Log } from '../base/ports.ts';
import { zoneOffset } from '../base/time-zones.ts';
import type { LeaseApi } from './api.ts';
import type { LeaseDesiredInput, LeaseEvaluation } from './desired.ts';
import { eligibilityFromFacts } from './facts.ts';
import { LeaseMoves, movesWithinHour, type MoveInput } from './moves.ts';

interface MoveCommandsParts {
  readonly link: Pick<LeaseApi, 'status' | 'command'>;
  readonly clock: Clock;
  readonly log: Log;
}

export class MoveCommands {
  readonly #parts: MoveCommandsParts;
  readonly #moves = new LeaseMoves();

  constructor(parts: MoveCommandsParts) {
    this.#parts = parts;
  }

  /** Whether a handover of the lease was requested and may happen at any time. See `LeaseMoves.isLeaving`. */
  isLeaving(lease: LeaseName): boolean {
    return this.#moves.isLeaving(lease, this.#parts.clock.monotonicMs());
  }

  /**
   * Requests any lease handovers and releases that are due. Called on every refresh, so that failed ones are retried
   * after a delay.
   */
  look(
    input: LeaseDesiredInput,
    outlooks: readonly LeaseEvaluation[],
    failing: MoveInput['failing'],
    isBusy: (lease: LeaseName) => boolean,
  ): void {
    const status = this.#parts.link.status();
    if (status === null) return;
    const active = new Set(
      status.leases.filter(({ state }) => state === 'active').map(({ name }) => name),
    );
    const moves = this.#moves.decide({
      nowMs: this.#parts.clock.monotonicMs(),
      self: input.self,
      outlooks,
      active,
      isFit: eligibilityFromFacts(input),
      failing,
      movesOf: (lease) => {
        const history = status.leases.find(({ name }) => name === lease)?.history ?? [];
        return movesWithinHour(history, this.#parts.clock.wallMs());
      },
      isWaiting: ({ services }) => this.#isWaiting(services, input),
      isBusy: (lease) => !isImmediateDrain(input.view, input.self) && isBusy(lease),
      isFrozen: input.view.isFrozen || input.view.hosts.get(input.self)?.isFrozen === true,
    });
    for (const move of moves) {
      const { lease: name, reason } = move;
      this.#parts.log.info('lease.moving', { name, kind: move.kind, reason });
      if (move.kind === 'release') this.#sendCommand({ kind: 'release', name, reason });
      else this.#sendCommand({ kind: 'switch', name, to: move.to, reason });
    }
    if (input.inputs === null) return;
    const wanted = new Set(outlooks.map(({ subject }) => subject.lease));
    // Request the release on every refresh until the lease is gone. Repeating it is harmless, because the guard process
    // ignores duplicates.
    for (const { name, state } of status.leases) {
      if (!isServiceOrStorageLease(name) || wanted.has(name)) continue;
      // A parked lease never expires, and would keep the voters from changing.
      if (state === 'parked') this.#sendCommand({ kind: 'unpark', name });
      if (state === 'active')
        this.#sendCommand({ kind: 'release', name, reason: 'its service or storage was removed' });
    }
  }

  #isWaiting(services: readonly Service[], { self, view }: LeaseDesiredInput): boolean {
    const time = { wallMs: this.#parts.clock.wallMs(), offsetOf: zoneOffset };
    return !isImmediateDrain(view, self) && waitTogetherUntilMs(services, view, time) !== null;
  }

  #sendCommand(command: GuardCommand): void {
    const { link, log } = this.#parts;
    const { kind } = command;
    link.command(command, new AbortController().signal).then(
      (reply) => {
        if (!reply.isOk)
          log.info('guard.refused', { command: kind, failure: reply.code, ...reply.details });
      },
      (error: unknown) => log.debug('guard.not-told', { command: kind, error: String(error) }),
    );
  }
}
