/**
 * Turns go only to hosts that have said that they heed the giver's term (T3). A host declines a free turn for a slot that serves, which
 * hides from the laws of `replacements.ts` a giver that takes silence for an outage.
 */
import type { TurnsFact } from '../../../crdt/facts/turns-fact.ts';

export class HeedChecker {
  /** '<ticket> <term>' of all that hosts have said. */
  readonly #said = new Set<string>();
  /** The first one; null: there was none. */
  breach: string | null = null;

  /** At every word of a host. A giver's own turn is taken, and its ticket used up, before it says anything. */
  hear({ heeds, ticket, gives }: TurnsFact): void {
    this.#said.add(`${ticket} ${heeds.join()}`);
    if (gives === undefined) return;
    for (const [slot, revision, to] of gives.turns) {
      if (revision === '' || hostOf(to) === hostOf(ticket)) continue;
      if (this.#said.has(`${to} ${gives.term.join()}`)) continue;
      this.breach ??= `T3: ${slot} has a turn of term ${gives.term.join()}, which its host has not heeded`;
    }
  }
}

function hostOf(ticket: string): string | undefined {
  return ticket.split('.')[0];
}
