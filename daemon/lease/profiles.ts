/**
 * The timing profiles for leases, and the safety constraints between their values, which are asserted at import.
 *
 * The time for which a holder may act (`D_P`) starts before its first message. The time for which a voter refuses other
 * hosts (`D_A`) starts later, when the voter grants the lease. If clock rates are off by at most ρ in either direction,
 * and `g` is a margin for timer granularity, `D_P (1 + ρ) / (1 - ρ) + g <= D_A` ensures that the holder stops before
 * any voter accepts another host.
 */
import { invariant } from '../base/errors.ts';
import type { ProfileName } from './model.ts';

export interface Profile {
  readonly name: ProfileName;
  /**
   * How long a voter rejects other hosts after granting the lease (`D_A` in the protocol). It is sent with each
   * request.
   */
  readonly exclusionMs: number;
  /**
   * The longest time for which the holder may run the workload after requesting or renewing the lease (`D_P` in the
   * protocol).
   */
  readonly authorityMs: number;
  readonly renewMs: number;
  /** The interval after which a request is retransmitted to a voter that has not responded. */
  readonly resendMs: number;
  /**
   * The timeout for an attempt to acquire the lease. It is extended once a majority has agreed and only the voters'
   * disk writes remain.
   */
  readonly attemptMs: number;
  /** How long before the lease expires the workload is frozen, killed, and must be verified gone. */
  readonly freezeBeforeMs: number;
  readonly killBeforeMs: number;
  readonly verifiedBeforeMs: number;
  /** The least time that a lease must have left for a renewal to complete before the workload is frozen. */
  readonly lastChanceMs: number;
}

/** The maximum rate error that the protocol tolerates in each clock (1%). */
export const clockRateError = 0.01;
/** A safety margin for the granularity of timers and of the boot clock, called `g` in the protocol. */
export const clockMarginMs = 20;

export const profiles: Readonly<Record<ProfileName, Profile>> = Object.freeze({
  fast: {
    name: 'fast',
    exclusionMs: 1_600,
    authorityMs: 1_500,
    renewMs: 400,
    resendMs: 120,
    attemptMs: 300,
    freezeBeforeMs: 300,
    killBeforeMs: 150,
    verifiedBeforeMs: 50,
    lastChanceMs: 600,
  },
  wan: {
    name: 'wan',
    exclusionMs: 5_000,
    authorityMs: 4_600,
    renewMs: 1_200,
    resendMs: 400,
    attemptMs: 1_000,
    freezeBeforeMs: 800,
    killBeforeMs: 400,
    verifiedBeforeMs: 100,
    lastChanceMs: 1_800,
  },
  fenced: {
    name: 'fenced',
    exclusionMs: 15_000,
    authorityMs: 14_000,
    renewMs: 3_000,
    resendMs: 1_000,
    attemptMs: 2_500,
    freezeBeforeMs: 3_000,
    killBeforeMs: 1_500,
    verifiedBeforeMs: 500,
    lastChanceMs: 5_500,
  },
});

/**
 * Looks up the timing profile that a guard process reports. A guard that is newer than the daemon may report an unknown
 * one, in which case the profile with the longest lease is assumed.
 */
export function resolveProfile(name: string): Profile {
  return Object.hasOwn(profiles, name) ? profiles[name as ProfileName] : profiles.fenced;
}

/**
 * Returns how long a holder may safely act if voters refuse other hosts for `exclusionMs`, allowing for clock error.
 * Deriving this from the value sent to the voters keeps the protocol safe even if hosts disagree about a lease's timing
 * profile.
 */
export function authorityWithin(exclusionMs: number): number {
  return Math.floor(((exclusionMs - clockMarginMs) * (1 - clockRateError)) / (1 + clockRateError));
}

/**
 * Returns how long a voter that has forgotten which leases it granted must not vote (`D_Q` in the protocol), given that
 * leases of up to `ttlMsMax` may still be valid.
 */
export function silenceMs(ttlMsMax: number): number {
  return ttlMsMax;
}

for (const profile of Object.values(profiles)) {
  invariant(
    profile.authorityMs <= authorityWithin(profile.exclusionMs),
    "a holder's lease must expire before the voters may grant it to another host",
  );
  invariant(
    profile.freezeBeforeMs > profile.killBeforeMs,
    'a lease profile must freeze the workload before killing it',
  );
  invariant(
    profile.killBeforeMs > profile.verifiedBeforeMs,
    'a lease profile must kill the workload before checking that its cgroup is empty',
  );
  invariant(
    profile.lastChanceMs >= profile.freezeBeforeMs + 2 * profile.resendMs,
    'a lease profile must leave time to renew a lease that was granted late before the workload is frozen',
  );
  invariant(
    profile.renewMs * 2 + profile.resendMs < profile.authorityMs - profile.freezeBeforeMs,
    'a lease profile must allow two failed renewals before the workload is frozen',
  );
}
