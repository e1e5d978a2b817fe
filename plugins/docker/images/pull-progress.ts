/** Adds up the progress of an image's layers, and reports it only when the pull has advanced. */
import { fieldsOf, numberOr } from '../../../crdt/facts/fact-fields.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import type { PluginContext } from '../../api.ts';

/** Every report is sent to all hosts. */
const reportEveryMs = 5_000;
/** The engine names a layer by the start of its hash. */
const layerIdChars = 12;

type Layer = Record<'total' | 'downloaded' | 'extracted', number>;
type Clock = Pick<PluginContext['clock'], 'monotonicMs'>;

export class PullProgress {
  readonly #clock: Clock;
  readonly #report: (text: string) => void;
  readonly #layers = new Map<string, Layer>();
  #reported = '';
  #reportedMs: number;

  constructor(clock: Clock, report: (text: string) => void) {
    this.#clock = clock;
    this.#report = report;
    this.#reportedMs = clock.monotonicMs();
  }

  get hasBegun(): boolean {
    return this.#layers.size > 0;
  }

  /** Takes one message of the engine's pull stream. */
  onEngineMessage(message: unknown): void {
    const { id, status, progressDetail } = fieldsOf(message);
    const { current, total, units } = fieldsOf(progressDetail);
    // The containerd image store counts the seconds of an extraction, which pass even if it hangs.
    if (typeof id !== 'string' || units !== undefined) return;
    const size = numberOr(total, this.#layers.get(id)?.total);
    if (status === 'Downloading') this.advance(id, { total: size, downloaded: numberOr(current) });
    if (status === 'Download complete') this.advance(id, { downloaded: size });
    if (status === 'Extracting') this.advance(id, { extracted: numberOr(current) });
    if (status === 'Pull complete') this.advance(id, { extracted: size });
  }

  /** Records a layer's byte counts. They never decrease, so a download that keeps starting over makes no progress. */
  advance(hash: string, bytes: Partial<Layer>): void {
    const id = hash.slice(0, layerIdChars);
    const layer = this.#layers.get(id) ?? { total: 0, downloaded: 0, extracted: 0 };
    for (const part of ['total', 'downloaded', 'extracted'] as const)
      layer[part] = Math.max(layer[part], bytes[part] ?? 0);
    this.#layers.set(id, layer);
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#reportedMs + reportEveryMs) return;
    const text = this.#format();
    if (text === this.#reported) return;
    this.#reported = text;
    this.#reportedMs = nowMs;
    this.#report(text);
  }

  #format(): string {
    const sum = (part: keyof Layer): number =>
      this.#layers.values().reduce((bytes, layer) => bytes + layer[part], 0);
    const total = sum('total') < sum('downloaded') ? '' : ` of ${inMiB(sum('total'))}`;
    const extracted = sum('extracted') === 0 ? '' : `, ${inMiB(sum('extracted'))} extracted`;
    return `${inMiB(sum('downloaded'))}${total}${extracted}`;
  }
}
