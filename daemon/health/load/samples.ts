/**
 * A ring buffer with one hour of samples of one metric. All metrics use the same time steps, and missing samples are
 * gaps.
 */

export const stepMs = 30_000;
export const samplesMax = 3_600_000 / stepMs;

export class Samples {
  readonly #values = new Float64Array(samplesMax).fill(Number.NaN);
  /** The number of the sampling interval in which the most recent sample was taken. */
  #last = -1;

  /** Stores a sample. `step` must never decrease between calls. */
  set(step: number, value: number): void {
    const missed = Math.min(step - this.#last, samplesMax);
    for (let i = 0; i < missed; i++) this.#values[(step - i) % samplesMax] = Number.NaN;
    this.#values[step % samplesMax] = value;
    this.#last = step;
  }

  /** Returns the samples of the hour that ends at `step`, oldest first. */
  until(step: number): (number | null)[] {
    return Array.from({ length: samplesMax }, (_, i) => {
      const at = step - samplesMax + 1 + i;
      const isKept = at >= 0 && at <= this.#last && at > this.#last - samplesMax;
      const value = isKept ? (this.#values[at % samplesMax] ?? Number.NaN) : Number.NaN;
      return Number.isNaN(value) ? null : value;
    });
  }

  isOver(step: number): boolean {
    return this.#last <= step - samplesMax;
  }
}
