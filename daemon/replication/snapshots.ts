/** Saves document snapshots as the log grows. Loading a snapshot is faster than replaying the log. */
import type { DocName } from '../node-api.ts';
import type { Log } from '../base/ports.ts';
import type { Entry } from './chain-entry.ts';
import type { Documents } from './documents.ts';
import { warnOnFailure, type Journal } from './journal.ts';

/** A new snapshot of a configuration document is saved after this many edits. */
const envelopesPerSnapshot = 200;

interface SnapshotsParts {
  readonly documents: Documents;
  readonly journal: Journal;
  readonly log: Log;
}

export class Snapshots {
  readonly #parts: SnapshotsParts;
  /** The number of edits added to each document since its last snapshot. */
  readonly #missing = new Map<DocName, number>();

  constructor(parts: SnapshotsParts) {
    this.#parts = parts;
  }

  set(doc: DocName, missing: number): void {
    this.#missing.set(doc, missing);
  }

  note(entries: readonly Entry[]): void {
    for (const { doc } of entries) this.#missing.set(doc, (this.#missing.get(doc) ?? 0) + 1);
    this.save(false);
  }

  /**
   * Saves a snapshot of each document that has had enough edits since its last one. With `isFinal`, at a clean
   * shutdown, saves every document that has changed.
   */
  save(isFinal: boolean): void {
    const { documents, journal, log } = this.#parts;
    for (const [doc, count] of this.#missing) {
      if (count === 0 || (!isFinal && count < envelopesPerSnapshot)) continue;
      this.#missing.set(doc, 0);
      const saved = { ...documents.snapshot(doc), heads: documents.chainHeads(doc) };
      journal.writeDocument(doc, saved, warnOnFailure(log, 'replication.snapshot-failed', { doc }));
    }
  }
}
