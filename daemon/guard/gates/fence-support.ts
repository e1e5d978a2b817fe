/**
 * Keeps this host from acquiring a lease whose configured fencing method (a hardware watchdog or a forced reboot) is
 * unavailable here, even if the daemon allows it.
 */
import type { GuardDesired, LeaseDesired } from '../../lease/guard-api.ts';
import { profiles } from '../../lease/profiles.ts';
import type { Settings } from '../settings.ts';
import type { Watchdog } from './watchdog.ts';

export class FenceSupport {
  readonly #watchdog: Watchdog | null;
  readonly #mayPanic: boolean;

  constructor(watchdog: Watchdog | null, { sysrqPath }: Pick<Settings, 'sysrqPath'>) {
    this.#watchdog = watchdog;
    this.#mayPanic = sysrqPath !== null;
  }

  /** Returns the reason why the lease's fencing method is unavailable, or null if it is available or not needed. */
  faultOf({ fence, profile }: Pick<LeaseDesired, 'fence' | 'profile'>): string | null {
    if (fence === 'panic')
      return this.#mayPanic
        ? null
        : 'the guard process is not allowed to reset this host (--allow-panic)';
    if (fence !== 'watchdog') return null;
    if (this.#watchdog === null)
      return 'the guard process has no hardware watchdog configured (--watchdog)';
    return this.#watchdog.faultFor(profiles[profile]);
  }

  mask(desired: GuardDesired): GuardDesired {
    const leases = desired.leases.map((lease): LeaseDesired => {
      const fault = this.faultOf(lease);
      return fault === null
        ? lease
        : {
            ...lease,
            mayAcquire: false,
            why: `fence method ${lease.fence} is unavailable: ${fault}`,
          };
    });
    return { ...desired, leases };
  }
}
