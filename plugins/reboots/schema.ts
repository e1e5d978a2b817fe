/** Adds the rules for reboots, and the operators' acknowledgments of them, to the configuration. */
import { pointerOf, type LeafValue } from '../../crdt/document/leaves.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { isWindowText } from '../../crdt/window-text.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** If omitted, secrets are released once per boot only while the environment has a volatile secret. */
    readonly release?: 'once' | 'ask';
    /** The times at which clean reboots are expected; see `window-text.ts`. */
    readonly rebootWindow?: string;
    /** The latest acknowledgment of each host, by host ID. `status.ts` parses them. */
    readonly rebootAcks?: Readonly<Record<string, LeafValue>>;
  }
}

export const rebootsLevel = 7;
export const releasePointer = '/reboots/release';
export const windowPointer = '/reboots/window';
const acksPrefix = '/reboots/acks/';

export function ackPointer(host: string): string {
  return pointerOf('reboots', 'acks', host);
}

export default defineSchema({
  settings: {
    level: rebootsLevel,
    privileges: {
      '/reboots/acks': 'none',
      '/reboots': {
        what: 'release and reboots decide when a rebooted host gets secrets',
        wasOpen: true,
      },
    },
    read: (leaves) => {
      const [release, window] = [leaves.get(releasePointer), leaves.get(windowPointer)];
      const acks = [...leaves].flatMap(([pointer, value]) =>
        pointer.startsWith(acksPrefix) ? [[pointer.slice(acksPrefix.length), value] as const] : [],
      );
      return {
        ...(release === 'once' || release === 'ask' ? { release } : {}),
        ...(isWindowText(window) ? { rebootWindow: window } : {}),
        ...(acks.length === 0 ? {} : { rebootAcks: Object.fromEntries(acks) }),
      };
    },
  },
});
