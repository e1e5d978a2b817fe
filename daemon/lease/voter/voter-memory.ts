/**
 * Tracks whether a voter's on-disk log has lost records. Such a voter cannot honor its earlier votes, so it votes on
 * neither leases nor voter changes until those votes no longer matter, which is when:
 * - a configuration newer than any it may have known removes or adds it, because an added voter learns the current
 *   lease epochs from a majority; or
 * - an operator forcibly replaces the voters, because epochs then jump above everything that was ever granted.
 *
 * The condition is reported to users as `hasForgotten`. The voter still takes part in a forced replacement that lists
 * it as a survivor. Otherwise an environment could never recover after its only voter lost state.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { DurableRecord, LinkMark } from '../core-api.ts';
import type { ChosenConfig } from '../model.ts';
import { chainLimits, compareRefs } from '../chain/voter-config.ts';

export class VoterMemory {
  #isLost = false;
  /** The newest voter configuration that this voter had used before it lost state, or null if even that is unknown. */
  #beyond: LinkMark | null = null;

  constructor(durable: readonly DurableRecord[], env: string) {
    for (const record of durable) {
      if (record.kind !== 'forgotten') continue;
      this.#isLost = record.isOn;
      this.#beyond = record.beyond?.env === env ? record.beyond : null;
    }
  }

  get isLost(): boolean {
    return this.#isLost;
  }

  /** The longest lease duration that this voter may have granted before it lost state, or 0 if it lost nothing. */
  get ttlMsMax(): number {
    if (!this.#isLost) return 0;
    return this.#beyond?.ttlMsMax ?? chainLimits.ttlMsMax;
  }

  /** The newest generation of voter configurations that this voter may have known before it lost state. */
  get generation(): number {
    return this.#isLost ? (this.#beyond?.generation ?? 0) : 0;
  }

  /**
   * Whether a voter that lost its state may vote again under this configuration. `tookPart` means that the
   * configuration comes from a forced replacement of the voters in which it took part.
   */
  endsBy(chosen: ChosenConfig, self: HostId, tookPart: boolean): boolean {
    if (!this.#isLost) return false;
    const beyond = this.#beyond;
    if (beyond === null) return tookPart;
    const { config, electorate } = chosen;
    if (compareRefs(config, beyond) <= 0) return false;
    const isOut = !config.voters.includes(self) || !electorate.includes(self);
    return isOut || config.generation > beyond.generation;
  }

  end(): void {
    this.#isLost = false;
    this.#beyond = null;
  }
}

export const readmittedRecord: DurableRecord = Object.freeze({
  kind: 'forgotten',
  isOn: false,
  beyond: null,
});
