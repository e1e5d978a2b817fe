/**
 * Measures the time from cutting the power of a service's host until its replacement responds, in the same way for all
 * products.
 */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { requestLoop } from '../testbed/request-loop.ts';

const withinMs = 240_000;

export interface PowerCut {
  readonly victim: LocalHost;
  /** The host that sends the requests. */
  readonly observer: LocalHost;
  /** All URLs at which the replacement may respond. */
  readonly urls: readonly string[];
  /** The interval between requests. Defaults to 50. */
  readonly everyMs?: number;
}

/** Returns the milliseconds from the power cut until the first successful response to a request that was sent after it. */
export async function powerCutUntilAnswer(cut: PowerCut): Promise<number> {
  const { victim, observer, urls, everyMs = 50 } = cut;
  const loops = await Promise.all(
    urls.map((url) =>
      requestLoop(observer, { url, everyMs, timeoutMs: 500, durationMaxMs: withinMs }),
    ),
  );
  try {
    await eventually(() => loops.some((loop) => loop.peek().ok > 0), {
      withinMs: 30_000,
      everyMs: 50,
      what: 'a response before the power cut',
    });
    const cutAtMs = Date.now();
    await victim.powerCut();
    const deadAtMs = Date.now();
    const answeredAtMs = await eventually(
      () => {
        const good = loops
          .flatMap((loop) => loop.peek().samples)
          .filter((sample) => sample.isOk && sample.atMs > deadAtMs)
          .map((sample) => sample.atMs + sample.tookMs);
        return good.length === 0 ? null : Math.min(...good);
      },
      { withinMs, everyMs: 200, what: 'a response from the replacement' },
    );
    return answeredAtMs - cutAtMs;
  } finally {
    for (const loop of loops) await loop.stop();
  }
}
