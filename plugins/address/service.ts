/** Describes the floating addresses of an environment. All functions in this module are pure. */
import { compareText } from '../../crdt/codec.ts';
import type { HostId } from '../../crdt/ids.ts';
import { memoized } from '../../crdt/memoized.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { addressesMax } from './schema/status.ts';

export interface FloatingRole {
  readonly name: string;
  readonly address: string;
  readonly hook: string | null;
  readonly hosts: readonly HostId[];
}

export interface FloatingAddressRow {
  readonly role: string;
  readonly address: string;
  readonly hook: string | null;
  readonly hosts: readonly {
    readonly name: string;
    /** `unknown` means that the host's daemon does not respond. The host may still hold the address. */
    readonly state: 'holding' | 'standby' | 'unavailable' | 'unknown';
    readonly reason: string;
  }[];
}

/** Lists the roles that have an address. If concurrent edits gave one address to two roles, the first by name gets it. */
export const floatingRoles = memoized(({ roles, hosts }: PlanInputs): readonly FloatingRole[] =>
  roles
    .flatMap(({ name, address, addressHook: hook = null }) => {
      if (address === undefined) return [];
      const own = hosts.filter((host) => host.roles.includes(name));
      return { name, address, hook, hosts: own.map(({ id }) => id) };
    })
    .toSorted((a, b) => compareText(a.name, b.name))
    .filter((role, _, all) => all.find(({ address }) => address === role.address) === role)
    .slice(0, addressesMax),
);
