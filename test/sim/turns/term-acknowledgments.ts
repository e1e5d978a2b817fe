/**
 * Checks invariant T3: rollout steps are assigned only to hosts that have acknowledged the coordinator's term. The
 * checks in `replacements.ts` cannot catch a coordinator that mistakes an unresponsive host for an outage, because
 * hosts decline such a step for an instance that is ready.
 */
import type { TurnsFact } from '../../../crdt/facts/rollout-steps-fact.ts';

export class TermAcknowledgmentChecker {
  /** Every '<ticket> <term>' pair that a host has reported. */
  readonly #reported = new Set<string>();
  /** The first violation, or null if there was none. */
  breach: string | null = null;

  /**
   * Checks each rollout fact that a host publishes. The coordinator's own steps are skipped, because it takes them and
   * uses up its ticket before publishing.
   */
  hear({ heeds, ticket, gives }: TurnsFact): void {
    this.#reported.add(`${ticket} ${heeds.join()}`);
    if (gives === undefined) return;
    for (const [slot, revision, to] of gives.turns) {
      if (revision === '' || hostOf(to) === hostOf(ticket)) continue;
      if (this.#reported.has(`${to} ${gives.term.join()}`)) continue;
      this.breach ??= `T3: ${slot} has a rollout step from term ${gives.term.join()}, which its host has not acknowledged`;
    }
  }
}

function hostOf(ticket: string): string | undefined {
  return ticket.split('.')[0];
}
