/**
 * Tracks on the primary up to which moment each standby has all writes. A standby only reports the version that it has,
 * and the primary knows when that version was last the newest, so late or outdated reports cannot overstate anything.
 */
import type { ConfirmedCopy, StorageVersion } from '../../../crdt/facts/storage-fact.ts';
import type { HostId } from '../../../crdt/ids.ts';

const versionsMax = 600;

export interface StandbyVersion extends StorageVersion {
  readonly host: HostId;
}

export class StandbyProgress {
  #epoch = 0;
  /** The primary's versions, oldest first, each with the last time at which it contained every write. */
  #versions: { readonly version: number; completeMs: number }[] = [];

  /** Records that this version contained every write at the given time. */
  note({ epoch, version }: StorageVersion, completeMs: number): void {
    if (epoch !== this.#epoch) this.#versions = [];
    this.#epoch = epoch;
    if (!Number.isFinite(completeMs)) return;
    const last = this.#versions.at(-1);
    if (last?.version === version) last.completeMs = Math.max(last.completeMs, completeMs);
    else this.#versions.push({ version, completeMs });
    if (this.#versions.length > versionsMax) this.#versions.shift();
  }

  /** Returns the standbys whose replica is from this primary, each with the age of the oldest write that it may lack. */
  confirmed(standbys: readonly StandbyVersion[], nowMs: number): readonly ConfirmedCopy[] {
    return standbys.flatMap(({ host, epoch, version }) => {
      const had = this.#versions.findLast((one) => one.version <= version);
      if (epoch !== this.#epoch || had === undefined) return [];
      return [{ host, ageMs: Math.max(0, Math.ceil(nowMs - had.completeMs)) }];
    });
  }
}
