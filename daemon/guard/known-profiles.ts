/**
 * Handles lease timing profiles that this guard process does not know. That can happen after an upgrade, because the
 * guard keeps running its old version until an operator restarts it. This host does not acquire a lease with an unknown
 * profile, but still votes on it and keeps it if it already holds it.
 */
import type { GuardDesired } from '../lease/guard-api.ts';
import { profiles } from '../lease/profiles.ts';

/**
 * Replaces unknown profiles in a newly received, unvalidated desired state. `before` is the currently active desired
 * state.
 */
export function withKnownProfiles(desired: unknown, before: GuardDesired | null): unknown {
  const leases = (desired as { readonly leases?: unknown } | null | undefined)?.leases;
  if (!Array.isArray(leases) || !leases.some(hasNewProfile)) return desired;
  const previous = new Map(before?.leases.map(({ name, profile }) => [name, profile]));
  const known = leases.map((lease: unknown) => {
    if (!hasNewProfile(lease)) return lease;
    const { name, profile } = lease;
    return {
      ...lease,
      // This host will not acquire the lease anyway, so the shortest profile is a harmless default.
      profile: previous.get(String(name)) ?? 'fast',
      mayAcquire: false,
      why: `the guard process on this host runs an older version that does not support the ${profile} profile: restart the guard`,
    };
  });
  return { ...(desired as object), leases: known };
}

function hasNewProfile(
  lease: unknown,
): lease is { readonly name: unknown; readonly profile: string } {
  const profile = (lease as { readonly profile?: unknown } | null)?.profile;
  return (
    typeof profile === 'string' &&
    /^[a-z][a-z0-9-]{0,31}$/.test(profile) &&
    !Object.hasOwn(profiles, profile)
  );
}
