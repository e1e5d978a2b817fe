/**
 * A witness's durable record of each host's current boot. Any two quorums share a voter, and a voter answers only after
 * its record is on disk, so at most one key per boot gets a quorum.
 */
import { decode, encode } from '../../../crdt/codec.ts';
import { emptyEntry, entriesSchema, type Alarm, type Entry } from './records.ts';
import { judge, releaseStatusOf } from './rules.ts';
import type { Policy, Report, Request, ReleaseStatus } from './rules.ts';
import type { Storage } from '../../../daemon/base/ports.ts';

const fileName = 'boots';

export interface Subject {
  readonly host: string;
  readonly isSelf: boolean;
  /** The entries for the host that other witnesses have published. */
  readonly others: readonly Report[];
  readonly policy: Policy;
}

export interface Verdict extends ReleaseStatus {
  readonly isChanged: boolean;
  /** What is wrong with the request, even if the policy tolerates it. */
  readonly problem: Alarm['reason'] | null;
  /** Why the ledger could not be written. The witness must not vote then. */
  readonly error: Error | null;
}

export class Ledger {
  readonly #storage: Pick<Storage, 'readFile' | 'writeFile'>;
  #entries: Readonly<Record<string, Entry>>;
  #saved: Readonly<Record<string, Entry>>;

  /** A missing or damaged file leaves the ledger empty. The entries of the other witnesses then take its place. */
  constructor(storage: Pick<Storage, 'readFile' | 'writeFile'>) {
    const { bytes } = storage.readFile(fileName);
    this.#storage = storage;
    this.#entries = (bytes === null ? null : entriesSchema.safeParse(decode(bytes)).data) ?? {};
    this.#saved = this.#entries;
  }

  get entries(): Readonly<Record<string, Entry>> {
    return this.#entries;
  }

  record(subject: Subject, request: Request, done: (verdict: Verdict) => void): void {
    const { host, isSelf, others, policy } = subject;
    const before = this.#entries[host] ?? emptyEntry;
    const { entry, problem } = judge(before, others, request, policy);
    const isChanged = entry !== before;
    if (isChanged) this.#entries = { ...this.#entries, [host]: entry };
    const release = releaseStatusOf([...others, { isOwn: isSelf, entry }], policy);
    const verdict = { ...release, isChanged, problem, error: null };
    if (this.#saved[host] === entry) return done(verdict);
    const written = this.#entries;
    this.#storage.writeFile(fileName, encode(written), (error) => {
      if (error === undefined) this.#saved = written;
      done({ ...verdict, error: error ?? null });
    });
  }
}

export function isAccepted({ withheld, error }: Verdict): boolean {
  return withheld === null && error === null;
}
