/**
 * Detects two daemons that run with one key on identical hardware. Each takes the connection away from the other, so
 * their run IDs alternate, whereas a restarted daemon never returns to an earlier ID.
 */
import type { NodeId } from '../../crdt/ids.ts';

const runsMax = 16;

interface Runs {
  /** The runs of the last three connections, newest first. */
  readonly recent: readonly string[];
  /** The runs in the order in which they first connected. */
  readonly seen: readonly string[];
}

export class Duplicates {
  readonly #runs = new Map<NodeId, Runs>();

  /** Notes a new connection. If two daemons are running, returns their run IDs. The one seen first is the original. */
  note(node: NodeId, run: string): { readonly original: string; readonly copy: string } | null {
    const before = this.#runs.get(node) ?? { recent: [], seen: [] };
    const [other = '', earlier, earliest] = before.recent;
    if (other === run) return null;
    const seen = [...new Set([...before.seen, run])].slice(-runsMax);
    this.#runs.set(node, { recent: [run, ...before.recent.slice(0, 2)], seen });
    // One return could be a handshake that was delayed during a restart, so both must have returned.
    if (run !== earlier || other !== earliest) return null;
    const isFirst = seen.indexOf(run) < seen.indexOf(other);
    return isFirst ? { original: run, copy: other } : { original: other, copy: run };
  }
}
