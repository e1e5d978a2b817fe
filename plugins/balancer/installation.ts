/** One installation of haproxy at a time, beside the reconciles: it may take minutes. */
import type { PluginContext } from '../api.ts';
import { installProgram } from './program.ts';

/** After a failure the package manager is left alone for so long. */
const againMs = 300_000;

export class Installation {
  readonly #context: Pick<PluginContext, 'clock' | 'log' | 'requestReconcile'>;
  #isUnderWay = false;
  #failed: { readonly error: unknown; readonly atMs: number } | null = null;

  constructor(context: Pick<PluginContext, 'clock' | 'log' | 'requestReconcile'>) {
    this.#context = context;
  }

  /** Throws why the last one has failed, until it is time for the next. */
  begin(): void {
    const { clock, log } = this.#context;
    if (this.#isUnderWay) return;
    if (this.#failed !== null && clock.monotonicMs() - this.#failed.atMs < againMs)
      throw this.#failed.error;
    this.#isUnderWay = true;
    log.info('balancer.installing');
    void installProgram()
      .catch((error: unknown) => (this.#failed = { error, atMs: clock.monotonicMs() }))
      .finally(() => {
        this.#isUnderWay = false;
        this.#context.requestReconcile('the installation of haproxy has ended');
      });
  }
}
