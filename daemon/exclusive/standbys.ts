/**
 * When this host gets ready for work that another one is only just starting. Every host that may take over has images, networks and
 * containers beforehand. Made while the work starts, they would take network, disks and processors from it, above all on the host that
 * hands out the images. So this host waits until the work is up where it runs, or in trouble there, and never for longer than a bounded
 * time. Where the holder is lost, all others get ready at once.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { LeaseName } from '../lease/model.ts';
import type { Holder, LeaseSubject } from '../plan/leases.ts';
import { reportedInstances } from '../plan/reported.ts';

export interface StandbyInput {
  readonly self: HostId;
  readonly nowMs: number;
  readonly subjects: readonly Pick<LeaseSubject, 'lease' | 'services'>[];
  readonly holders: ReadonlyMap<LeaseName, Pick<Holder, 'host'>>;
  /** Work that nobody has held yet and another host is to begin, with the words for people. */
  readonly turnsOfOthers: ReadonlyMap<LeaseName, string>;
  /** The words of a host that is alive and could hold something; null: the host is dead, or could not. */
  readonly rival: (host: HostId) => Rival | null;
}

export interface Rival {
  readonly name: string;
  /** The host's fact 'docker'. */
  readonly docker: unknown;
  /** The host has taken up the committed plan: its fact is not of before a change. */
  readonly isOnPlan: boolean;
}

/** The longest wait while nobody holds the lease: the host that is to begin may turn out not to. */
const unheldMsMax = 10_000;
const heldMsMax = 60_000;
/** A program that has ended so often may be better off on this host. */
const endsMax = 3;

export class Standbys {
  /** Since when each is waited for. Kept after the time is over, until the work is up. */
  readonly #sinceMs = new Map<LeaseName, number>();
  #waiting: ReadonlySet<LeaseName> = new Set();

  /** Time alone changes the answer. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Of the leases for which something is to be made here: those for which that can wait, with the words for people. */
  later(leases: ReadonlySet<LeaseName>, input: StandbyInput): ReadonlyMap<LeaseName, string> {
    const subjects = new Map(input.subjects.map((subject) => [subject.lease, subject]));
    for (const lease of this.#sinceMs.keys()) if (!subjects.has(lease)) this.#sinceMs.delete(lease);
    const found = new Map<LeaseName, string>();
    for (const lease of leases) {
      const subject = subjects.get(lease);
      const why = subject === undefined ? null : whyLater(subject, input);
      if (why === null) {
        this.#sinceMs.delete(lease);
        continue;
      }
      const sinceMs = this.#sinceMs.get(lease) ?? input.nowMs;
      this.#sinceMs.set(lease, sinceMs);
      const maxMs = input.holders.has(lease) ? heldMsMax : unheldMsMax;
      if (input.nowMs - sinceMs < maxMs) found.set(lease, why);
    }
    this.#waiting = new Set(found.keys());
    return found;
  }

  /** Is it time to get ready for something that could wait? */
  isDue(input: StandbyInput): boolean {
    const before = this.#waiting;
    return this.later(before, input).size < before.size;
  }

  /** The lease is about to be handed over to this host. */
  hurry(lease: LeaseName): void {
    this.#sinceMs.set(lease, Number.NEGATIVE_INFINITY);
  }
}

function whyLater(
  { lease, services }: StandbyInput['subjects'][number],
  { self, holders, turnsOfOthers, rival }: StandbyInput,
): string | null {
  const holder = holders.get(lease)?.host;
  if (holder === undefined) return turnsOfOthers.get(lease) ?? null;
  const host = holder === self ? null : rival(holder);
  if (host === null) return null;
  const all = reportedInstances(host.docker).filter((one) => one.lease === lease);
  const isUp =
    host.isOnPlan &&
    services.every(
      ({ id, isEnabled }) =>
        !isEnabled || all.some((one) => one.serviceId === id && hasComeUp(one)),
    );
  return isUp || all.some(isInTrouble)
    ? null
    : `${host.name} starts it, and this host gets ready afterwards`;
}

function hasComeUp({ state, health, isDue, isDone }: InstanceFact): boolean {
  // The container of a job that is made ready starts only at the job's next time.
  if (isDone === true && isDue !== true) return true;
  return isDue !== true && (state === 'running' ? health !== 'starting' : state === 'exited');
}

function isInTrouble({ state, health, restarts }: InstanceFact): boolean {
  return state === 'failed' || state === 'unknown' || health === 'unhealthy' || restarts >= endsMax;
}
