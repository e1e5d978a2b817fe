/**
 * Carries out a forced replacement of the voters on the host where an operator requested it. The surviving hosts become
 * the new voters after a wait in which every lease granted by the previous voters expires. A restart cancels the
 * request.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { ChosenConfig, Instant } from '../model.ts';
import type { Goal } from './chain-proposer.ts';
import { isSortedSet } from './voter-config.ts';

/**
 * How often the surviving voters are asked for a newer configuration while a forced replacement of the voters waits for
 * old leases to expire.
 */
const forceAskMs = 1_000;
/**
 * A forced replacement of the voters fails if the surviving voters have not responded this long after the old leases
 * expired.
 */
const forceMs = 60_000;

interface Force {
  readonly survivors: readonly HostId[];
  readonly dead: readonly HostId[];
  readonly generation: number;
  readonly readyAtMs: number;
  askAtMs: number;
}

export interface ForceOrder {
  /** The active voter configuration. */
  readonly chosen: ChosenConfig;
  readonly voters: readonly HostId[];
  readonly assertDead: readonly HostId[];
  readonly waitMs: number;
}

/**
 * `asked` lists the hosts to poll for a newer configuration. `fault` is the reason why the forced reconfiguration
 * failed, or null.
 */
export interface ForceStep {
  readonly asked: readonly HostId[];
  readonly fault: string | null;
}

const noStep: ForceStep = Object.freeze({ asked: [], fault: null });

export class VoterForce {
  readonly #self: HostId;
  #force: Force | null = null;

  constructor(self: HostId) {
    this.#self = self;
  }

  get isOn(): boolean {
    return this.#force !== null;
  }

  get dead(): readonly HostId[] {
    return this.#force?.dead ?? [];
  }

  /** Returns the monotonic time at which the survivors are next polled. */
  nextMs(): number {
    return this.#force?.askAtMs ?? Infinity;
  }

  /** Starts the forced reconfiguration. Returns null on success, or the reason why it was rejected. */
  begin({ chosen, voters, assertDead, waitMs }: ForceOrder, now: Instant): string | null {
    const survivors = [...voters].toSorted(compareText);
    const dead = [...assertDead].toSorted(compareText);
    const fault = validateForce(chosen, survivors, dead, this.#self);
    if (fault !== null) return fault;
    const readyAtMs = now.monoMs + waitMs;
    this.#force = { survivors, dead, generation: chosen.config.generation, readyAtMs, askAtMs: 0 };
    return null;
  }

  /** Returns the voter configuration to propose, or null while leases granted by the previous voters may still be valid. */
  goal(ttlMsMax: number, now: Instant): Goal | null {
    const force = this.#force;
    if (force === null || now.monoMs < force.readyAtMs) return null;
    return { kind: 'force', voters: force.survivors, ttlMsMax };
  }

  tick(chosen: ChosenConfig, now: Instant): ForceStep {
    const force = this.#force;
    if (force === null) return noStep;
    if (chosen.config.generation > force.generation) {
      this.#force = null;
      return noStep;
    }
    const fault = validateForce(chosen, force.survivors, force.dead, this.#self);
    const isLate = now.monoMs >= force.readyAtMs + forceMs;
    if (fault !== null || isLate) {
      this.#force = null;
      return { asked: [], fault: fault ?? 'not all surviving voters responded' };
    }
    if (now.monoMs < force.askAtMs) return noStep;
    force.askAtMs = now.monoMs + forceAskMs;
    return { asked: force.survivors.filter((host) => host !== this.#self), fault: null };
  }
}

/** Validates the lists of surviving and dead hosts. Returns the problem, or null if they are valid. */
function validateForce(
  chosen: ChosenConfig,
  survivors: readonly HostId[],
  dead: readonly HostId[],
  self: HostId,
): string | null {
  if (survivors.length === 0 || !isSortedSet(survivors))
    return 'list each surviving host exactly once';
  if (!isSortedSet(dead)) return 'list each dead host exactly once';
  if (!survivors.includes(self))
    return 'this host is not listed as a survivor; run the command on a surviving host';
  if (survivors.some((host) => dead.includes(host)))
    return 'a host is listed as both surviving and dead';
  const { voters } = chosen.config;
  const nonVoters = survivors.filter((host) => !voters.includes(host));
  const isOneLeft = voters.some((host) => survivors.includes(host));
  if (isOneLeft && nonVoters.length > 0)
    return `these hosts are not current voters: ${nonVoters.join(', ')}`;
  const open = voters.filter((host) => !survivors.includes(host) && !dead.includes(host));
  return open.length === 0
    ? null
    : `these voters are listed as neither surviving nor dead: ${open.join(', ')}`;
}
