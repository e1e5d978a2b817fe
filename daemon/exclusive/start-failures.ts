/**
 * Tracks the leases whose workload failed to start on this host. To let another host try, this host does not reacquire
 * those leases for a while, or until the failed service's configuration changes. A start counts as failed only if none
 * of the lease's containers is running.
 */
import type { ReconcileOutcome } from '../../plugins/api.ts';
import type { Epoch, LeaseName } from '../lease/model.ts';
import type { LocalMember } from '../member/local-member.ts';
import { runsUnder } from '../plan/leases/leases.ts';
import type { Clock, Log } from '../base/ports.ts';

/**
 * The bounds of the exponential backoff after a failed start. A transient problem, such as a database that is not up
 * yet, causes only a short delay, while a permanent one does not cycle through the hosts forever. The minimum lets
 * other hosts try, and leaves time to raise an alert if none does.
 */
export const startFailureMsMin = 30_000;
export const startFailureMsMax = 15 * 60_000;
const startFailuresMax = 4_096;

export interface StartFailure {
  readonly epoch: Epoch;
  readonly why: string;
  /** The instance that failed, and the spec that it had. */
  readonly item: string;
  readonly spec: string;
}

interface Backoff extends StartFailure {
  readonly forMs: number;
  readonly untilMs: number;
}

/**
 * Returns the leases under which no container started in a Docker plugin run. The first failure of each provides the
 * reason.
 */
export function startFailuresIn({
  failures,
}: Pick<ReconcileOutcome, 'failures'>): ReadonlyMap<LeaseName, StartFailure> {
  const found = new Map<LeaseName, StartFailure>();
  for (const { code, details } of failures) {
    if (code !== 'START_FAILED') continue;
    const { lease, epoch, reason, spec, item, isNoneUp } = details ?? {};
    if (typeof lease !== 'string' || typeof epoch !== 'number' || isNoneUp !== true) continue;
    if (!found.has(lease))
      found.set(lease, { epoch, why: String(reason), spec: String(spec), item: String(item) });
  }
  return found;
}

export class StartFailures {
  readonly #failures = new Map<LeaseName, Backoff>();
  /** The last failure of each lease, kept even after its backoff has ended. */
  readonly #last = new Map<LeaseName, Backoff>();

  get isEmpty(): boolean {
    return this.#failures.size === 0;
  }

  /** Records a failed start. Returns false if it was already known. */
  add(lease: LeaseName, failure: StartFailure, nowMs: number): boolean {
    if (this.#failures.get(lease)?.epoch === failure.epoch) return false;
    // The table is full, so clear it. Workloads that still fail will be reported again.
    if (this.#last.size >= startFailuresMax) {
      this.#failures.clear();
      this.#last.clear();
    }
    const forMs = nextMs(failure, this.#last.get(lease), nowMs);
    const backoff = { ...failure, forMs, untilMs: nowMs + forMs };
    this.#failures.set(lease, backoff);
    this.#last.set(lease, backoff);
    return true;
  }

  /**
   * Returns the leases that are backing off, with the reason. `specs` has the current desired spec of each instance,
   * and `isWanted` tells whether an instance should still run under the lease. A backoff ends when its instance is
   * changed, stopped or removed.
   */
  current(
    specs: ReadonlyMap<string, string>,
    nowMs: number,
    isWanted: (lease: LeaseName, item: string) => boolean,
  ): ReadonlyMap<LeaseName, string> {
    for (const [lease, { item, spec, untilMs }] of this.#failures) {
      const isChanged = specs.has(item) && specs.get(item) !== spec;
      if (nowMs >= untilMs || isChanged || !isWanted(lease, item)) this.#failures.delete(lease);
    }
    return new Map([...this.#failures].map(([lease, { why }]) => [lease, why]));
  }
}

/**
 * Returns the next backoff. It resets to the minimum if the spec has changed or there has been no failure for a long
 * time.
 */
function nextMs({ item, spec }: StartFailure, last: Backoff | undefined, nowMs: number): number {
  if (last === undefined || nowMs >= last.untilMs + startFailureMsMax) return startFailureMsMin;
  if (last.item === item && last.spec !== spec) return startFailureMsMin;
  return Math.min(startFailureMsMax, 2 * last.forMs);
}

/** Reports each failure to start a workload under its lease as a single event, and delays the retry on this host. */
export class StartWatch {
  readonly #member: LocalMember;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #failures = new StartFailures();
  /** The leases whose workload currently fails to start on this host, with the reason. */
  failing: ReadonlyMap<LeaseName, string> = new Map();

  constructor(parts: { readonly member: LocalMember; readonly clock: Clock; readonly log: Log }) {
    this.#member = parts.member;
    this.#clock = parts.clock;
    this.#log = parts.log;
  }

  /**
   * Whether this host is waiting to retry any lease after a failed start. The caller must check again later, because
   * the backoff expires.
   */
  get isWaiting(): boolean {
    return !this.#failures.isEmpty;
  }

  look(outcome: ReconcileOutcome): void {
    const failures = startFailuresIn(outcome);
    this.failing = new Map([...failures].map(([lease, { why }]) => [lease, why]));
    for (const [lease, failure] of failures) {
      const { epoch, why, item } = failure;
      if (!this.#failures.add(lease, failure, this.#clock.monotonicMs())) continue;
      this.#log.warn('lease.start-failed', { lease, epoch, why });
      this.#member.node.emit({
        kind: 'lease.start-failed',
        severity: 'alarm',
        text: `${item} did not start on this host: ${why}`,
        details: { lease, epoch },
      });
    }
  }

  /** Returns the leases that must not be retried on this host yet, with the reason. */
  refusals(): ReadonlyMap<LeaseName, string> {
    if (this.#failures.isEmpty) return new Map();
    const { node } = this.#member;
    const instances = node.desiredView(this.#member.ownFact.advertise())?.instances ?? [];
    const specs = new Map(instances.map(({ instance, spec }) => [instance, spec]));
    const inputs = node.leaseInputs();
    return this.#failures.current(specs, this.#clock.monotonicMs(), (lease, item) =>
      inputs === null ? true : runsUnder(lease, inputs).includes(item),
    );
  }
}
