/** Adds the machines that operators have confirmed, and the lifetime of hosts, to the configuration. */
import { pointerOf, segmentsOf } from '../../crdt/document/leaves.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** The quarantined machine that an operator last confirmed, by host ID. */
    readonly confirmedMachines?: Readonly<Record<string, string>>;
    /** The time after joining at which a host is due for rebuilding. */
    readonly hostLifetimeMs?: number;
  }
}

export const clonesLevel = 7;
export const lifetimePointer = '/hostLifetime';

export function confirmationPointer(host: string): string {
  return pointerOf('machines', host);
}

export default defineSchema({
  settings: {
    level: clonesLevel,
    privileges: { '/machines': 'none', [lifetimePointer]: 'none' },
    read: (leaves) => {
      const lifetime = leaves.get(lifetimePointer);
      const confirmed = [...leaves].flatMap(([pointer, value]) =>
        pointer.startsWith('/machines/') && typeof value === 'string'
          ? [[segmentsOf(pointer)[1] ?? '', value] as const]
          : [],
      );
      return {
        ...(confirmed.length === 0 ? {} : { confirmedMachines: Object.fromEntries(confirmed) }),
        ...(typeof lifetime === 'number' && lifetime > 0 ? { hostLifetimeMs: lifetime } : {}),
      };
    },
  },
});
