/**
 * Introduces this host to members that do not know it yet. A member that was offline when this host joined rejects this
 * host's connections, and may be the only member within reach. So if a member stays disconnected for a while, this host
 * periodically sends it the signed records that prove its membership, over HTTPS.
 */
import type { NodeId } from '../../crdt/ids.ts';
import { reasonOf } from '../base/errors.ts';
import type { MemberInfo } from '../node-api.ts';
import type { Clock, Log, Timer } from '../base/ports.ts';

/**
 * How long a member must be disconnected before this host first sends it proof of membership. This is longer than a
 * normal reconnect takes.
 */
const firstAfterMs = 5_000;
const againAfterMs = 60_000;
/**
 * The maximum number of disconnected members for which sending proof of membership is scheduled at once. The rest wait
 * in a queue.
 */
const waitingMax = 64;

interface IntroductionsOptions {
  readonly clock: Clock;
  readonly log: Log;
  introduce(node: NodeId): Promise<void>;
}

export class Introductions {
  readonly #options: IntroductionsOptions;
  readonly #waiting = new Map<NodeId, Timer>();
  /**
   * The disconnected members that are waiting to be sent this host's proof of membership. After each attempt, the
   * member returns to the back of the queue.
   */
  #queue: readonly NodeId[] = [];
  /** The disconnected members that have already been sent this host's proof of membership. */
  #asked = new Set<NodeId>();

  constructor(options: IntroductionsOptions) {
    this.#options = options;
  }

  /**
   * Schedules sending this host's proof of membership to each disconnected member, and cancels it for members that have
   * connected.
   */
  look(members: readonly MemberInfo[]): void {
    const disconnected = new Set(
      members.filter((member) => !member.isConnected).map((member) => member.node),
    );
    for (const [node, timer] of this.#waiting) {
      if (disconnected.has(node)) continue;
      timer.cancel();
      this.#waiting.delete(node);
    }
    this.#asked = new Set([...this.#asked].filter((node) => disconnected.has(node)));
    const queued = new Set(this.#queue.filter((node) => disconnected.has(node)));
    for (const node of disconnected) if (!this.#waiting.has(node)) queued.add(node);
    this.#queue = [...queued];
    this.#fill();
  }

  #fill(): void {
    const free = Math.max(0, waitingMax - this.#waiting.size);
    const next = this.#queue.slice(0, free);
    this.#queue = this.#queue.slice(free);
    // Shorten the delay when there is a queue, so that each member is still retried about once a minute.
    const share = waitingMax / (waitingMax + this.#queue.length);
    const againMs = Math.max(firstAfterMs, againAfterMs * share);
    for (const node of next) this.#wait(node, this.#asked.has(node) ? againMs : firstAfterMs);
  }

  stop(): void {
    for (const timer of this.#waiting.values()) timer.cancel();
    this.#waiting.clear();
    this.#queue = [];
  }

  #wait(node: NodeId, delayMs: number): void {
    const timer = this.#options.clock.setTimer(delayMs, () => {
      this.#options.introduce(node).catch((error: unknown) => {
        this.#options.log.debug('introduction.failed', { node, reason: reasonOf(error) });
      });
      if (!this.#waiting.delete(node)) return;
      this.#asked.add(node);
      this.#queue = [...this.#queue, node];
      this.#fill();
    });
    this.#waiting.set(node, timer);
  }
}
