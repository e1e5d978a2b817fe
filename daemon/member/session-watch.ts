/**
 * Closes shells, followed logs and event streams together with the session that opened them. That happens on logout,
 * after 12 hours, and when the session's login, operator or host is revoked on any host.
 */
import { ClusterError } from '../base/errors.ts';
import type { EditSession } from '../node-api.ts';
import type { Clock, Timer } from '../base/ports.ts';

/** How often to poll for expired sessions. Revocations are handled as soon as they arrive. */
const pollMs = 30_000;

export interface SessionWatchOptions {
  readonly clock: Clock;
  isOver(session: EditSession): boolean;
}

export class SessionWatch {
  readonly #options: SessionWatchOptions;
  readonly #open = new Map<AbortController, EditSession>();
  #timer: Timer | null = null;

  constructor(options: SessionWatchOptions) {
    this.#options = options;
  }

  /**
   * Returns a signal that is aborted with LOGIN_REQUIRED when the session closes. Call `release` when the signal is no
   * longer needed.
   */
  watch(session: EditSession): { readonly signal: AbortSignal; release(): void } {
    const controller = new AbortController();
    this.#open.set(controller, session);
    this.#timer ??= this.#options.clock.setTimer(pollMs, () => this.#tick());
    return { signal: controller.signal, release: () => this.#open.delete(controller) };
  }

  /**
   * Aborts the commands whose login session has closed. Call this after a logout and whenever the membership or login
   * records change.
   */
  look(): void {
    for (const [controller, session] of this.#open) {
      if (!this.#options.isOver(session)) continue;
      this.#open.delete(controller);
      const action = 'continuing this command';
      controller.abort(new ClusterError('LOGIN_REQUIRED', { action }));
    }
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #tick(): void {
    this.#timer = null;
    this.look();
    if (this.#open.size > 0) this.#timer = this.#options.clock.setTimer(pollMs, () => this.#tick());
  }
}
