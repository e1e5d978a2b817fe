/** Measures the round-trip time to each member from the pings that failure detection sends anyway. */
import type { NodeId } from '../../crdt/ids.ts';

/** The shortest of this many measurements counts, because a busy daemon answers late. */
const samplesMax = 5;

export class RoundTrips {
  readonly #sent = new Map<NodeId, { readonly q: number; readonly atMs: number }>();
  readonly #samples = new Map<NodeId, readonly number[]>();

  sent(target: NodeId, q: number, atMs: number): void {
    this.#sent.set(target, { q, atMs });
  }

  answered(target: NodeId, q: number, nowMs: number): void {
    const ping = this.#sent.get(target);
    if (ping?.q !== q) return;
    this.#sent.delete(target);
    this.#samples.set(
      target,
      [...(this.#samples.get(target) ?? []), nowMs - ping.atMs].slice(-samplesMax),
    );
  }

  forget(target: NodeId): void {
    this.#sent.delete(target);
    this.#samples.delete(target);
  }

  /** Returns null until there are enough measurements. */
  of(target: NodeId): number | null {
    const samples = this.#samples.get(target) ?? [];
    return samples.length < samplesMax ? null : Math.round(Math.min(...samples));
  }
}
