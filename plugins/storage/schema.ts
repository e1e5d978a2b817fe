/** Adds the time after which the standbys on a dead host are replaced to the configuration. */
import { replicaHostsLevel } from '../../crdt/replica-hosts.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** How long a host must be dead before its copies are replaced. Defaults to `standbyTimeoutMsDefault`. */
    readonly standbyTimeoutMs?: number;
  }
}

export const standbyTimeoutPointer = '/standbyTimeout';

export default defineSchema({
  settings: {
    level: replicaHostsLevel,
    privileges: { [standbyTimeoutPointer]: 'none' },
    read: (leaves) => {
      const value = leaves.get(standbyTimeoutPointer);
      return typeof value === 'number' && value > 0 ? { standbyTimeoutMs: value } : {};
    },
  },
});
