/**
 * The Writes check for one project. Every acknowledged write is in the data that the service reads; or the service is
 * stopped and the write is on a member's disk; or a loss record covers it. Only a crash or isolation of the primary, or
 * an operator's consent, creates a loss record.
 */
import type { Reply } from './cluster.ts';
import { Violation } from './state.ts';

/** A replica may take over 10 s behind the primary's last report, and the primary looks for writes once a second. */
export const allowedLagMs = 11_000;
/** An isolated primary is frozen within this time, when its lease expires. */
const fencedMs = 2_000;

interface Write {
  readonly id: string;
  readonly host: string;
  readonly atMs: number;
  /** The data that has the write. */
  readonly data?: string;
}

interface LossRecord {
  /** The record covers the writes that were acknowledged in this period. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** The failed primary, which may still respond until `untilMs`. */
  readonly host?: string;
}

function isCovered({ atMs }: Write, records: readonly LossRecord[]): boolean {
  return records.some(({ fromMs, untilMs }) => fromMs <= atMs && atMs <= untilMs);
}

export class Writes {
  /** The data that the service uses now, or null if it keeps none. Writes to other data count when that returns. */
  data: string | null = '';
  readonly #name: string;
  /** The acknowledged writes, without those whose loss was covered. */
  #acknowledged: Write[] = [];
  #records: LossRecord[] = [];
  /** The writes that a restore has removed. Only an operator may bring them back. */
  undone: readonly string[] = [];
  /** The number of acknowledged writes, and of those that were lost under a loss record. */
  readonly counts = { acknowledged: 0, lost: 0 };

  constructor(name: string) {
    this.#name = name;
  }

  acknowledge(write: Write): void {
    if (this.data !== null) this.#acknowledged.push({ ...write, data: this.data });
    this.counts.acknowledged++;
  }

  primaryFailed(host: string, fromMs: number, untilMs: number): void {
    this.#records.push({ host, fromMs: fromMs - allowedLagMs, untilMs: untilMs + fencedMs });
  }

  /** Records consent to run the service on other data. Returns a function that ends it, or withdraws it on a refusal. */
  consent(fromMs = Number.NEGATIVE_INFINITY): (endMs: number | null) => void {
    const open = { fromMs, untilMs: Number.POSITIVE_INFINITY };
    this.#records.push(open);
    this.undone = [];
    return (endMs) => {
      if (endMs === null) this.#records = this.#records.filter((record) => record !== open);
      else open.untilMs = endMs;
    };
  }

  /** Checks the data that the service read for a request that was sent at `sentMs`. */
  checkReply({ host, writes }: Reply, sentMs: number): void {
    const missing = this.#missingFrom(writes).filter(({ atMs }) => atMs < sentMs);
    this.#excuse(missing, `the service on ${host} runs without`);
    const returned = this.undone.find((id) => writes.includes(id));
    if (returned !== undefined)
      throw new Violation(
        'Restore',
        `${returned} was removed by a restore, but is back on ${host}`,
      );
    // The service has resumed, so a later loss needs a record of its own.
    const isOpen = (record: LossRecord): boolean =>
      sentMs <= record.untilMs && (record.host ?? host) === host;
    const ended = this.#records.filter((record) => !isOpen(record));
    this.#records = this.#records.filter(isOpen);
    // Nothing shows which writes the data that is not in use has lost.
    if (ended.length > 0)
      this.#acknowledged = this.#acknowledged.filter(
        (write) => write.data === this.data || !isCovered(write, ended),
      );
  }

  isOnDisks(writes: readonly string[]): boolean {
    return this.#missingFrom(writes).length === 0;
  }

  /** Returns the acknowledged writes that are among these. */
  presentIn(writes: readonly string[]): readonly string[] {
    return this.#acknowledged.flatMap(({ id, data }) =>
      data === this.data && writes.includes(id) ? id : [],
    );
  }

  /** Returns the age of the oldest acknowledged write that a copy lacks, or 0. */
  lagMs(writes: readonly string[], nowMs: number): number {
    return nowMs - (this.#missingFrom(writes)[0]?.atMs ?? nowMs);
  }

  /** Checks the writes on the members' disks. */
  checkDisks(writes: readonly string[]): void {
    this.#excuse(this.#missingFrom(writes), "no member's disk has");
  }

  /** Checks a copy of the data that must have the writes from before `untilMs`. */
  checkExport(writes: readonly string[], untilMs: number): void {
    const missing = this.#missingFrom(writes).filter(({ atMs }) => atMs < untilMs);
    this.#requireRecords(missing, 'the exported data lacks');
  }

  /** Forgets the writes that are on no member's disk, after an operator has consented to deleting them. */
  keepOnly(writes: readonly string[]): void {
    this.#forget(this.#acknowledged.filter(({ id }) => !writes.includes(id)));
  }

  /** Forgets the writes to data that an operator has chosen to replace. */
  giveUp(data: string): void {
    this.#forget(this.#acknowledged.filter((write) => write.data === data));
  }

  #missingFrom(writes: readonly string[]): readonly Write[] {
    const present = new Set(writes);
    return this.#acknowledged.filter(({ id, data }) => data === this.data && !present.has(id));
  }

  #excuse(missing: readonly Write[], problem: string): void {
    this.#requireRecords(missing, problem);
    this.#forget(missing);
  }

  #requireRecords(missing: readonly Write[], problem: string): void {
    const uncovered = missing.filter((write) => !isCovered(write, this.#records));
    const [first, last] = [uncovered[0], uncovered.at(-1)];
    if (first === undefined || last === undefined) return;
    const seconds = ((last.atMs - first.atMs) / 1_000).toFixed(1);
    throw new Violation(
      'Writes',
      `${this.#name}: ${problem} ${uncovered.length} of ${this.#acknowledged.length} acknowledged writes, which span ${seconds} s from ${first.id} on ${first.host}; no crash or consent covers them`,
    );
  }

  #forget(lost: readonly Write[]): void {
    if (lost.length === 0) return;
    this.#acknowledged = this.#acknowledged.filter((write) => !lost.includes(write));
    this.counts.lost += lost.length;
  }
}
