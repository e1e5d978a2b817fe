/**
 * Detects two daemons that run with one key on identical hardware. Each takes the connection away from the other, so
 * their run IDs alternate, whereas a restarted daemon never returns to an earlier ID.
 */
import type { NodeId } from '../../crdt/ids.ts';

export class Duplicates {
  readonly #runs = new Map<NodeId, readonly string[]>();

  /** Notes a new connection. Returns the run ID of the daemon that started later, if two are running. */
  note(node: NodeId, run: string): string | null {
    const before = this.#runs.get(node) ?? [];
    if (before[0] === run) return null;
    this.#runs.set(node, [run, ...before.slice(0, 2)]);
    const [other = '', earlier, earliest] = before;
    // One return could be a handshake that was delayed during a restart, so both must have returned.
    if (run !== earlier || other !== earliest) return null;
    return run > other ? run : other;
  }
}
