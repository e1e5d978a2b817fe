/** The settings for image updates. */
import { segmentsOf } from '../../crdt/document/leaves.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';

export interface AutoUpdate {
  /** '' for any time. */
  readonly window: string;
  readonly takesSnapshot: boolean;
}

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    readonly skipsUpdateCheck?: true;
    readonly autoUpdates?: ReadonlyMap<string, AutoUpdate>;
  }
}

export const checkPointer = '/updates/check';
export const autoPointer = '/updates/auto';

export default defineSchema({
  settings: {
    level: 8,
    privileges: {
      [checkPointer]: 'none',
      [autoPointer]: 'updates the images of a project automatically',
    },
    read: (leaves) => {
      const autoUpdates = new Map<string, AutoUpdate>();
      for (const [pointer, value] of leaves)
        if (pointer.startsWith(`${autoPointer}/`) && Array.isArray(value))
          autoUpdates.set(segmentsOf(pointer)[2]!, {
            window: String(value[0]),
            takesSnapshot: value[1] !== 'no-snapshot',
          });
      return {
        ...(leaves.get(checkPointer) === 'off' && { skipsUpdateCheck: true }),
        ...(autoUpdates.size > 0 && { autoUpdates }),
      };
    },
  },
});
