/** Adds pools and volumes to the configuration. `records.ts` parses them. */
import { isText } from '../../crdt/kinds/forms.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** Records as JSON, by their paths: /pools/NAME and /volumes/NAME. */
    readonly block?: Readonly<Record<string, string>>;
  }
}

export const iscsiPort = 7444;

export default defineSchema({
  settings: {
    level: 7,
    privileges: { '/pools': 'stores volumes in a directory', '/volumes': 'none' },
    read: (leaves) => {
      const own = [...leaves].flatMap(([pointer, value]) =>
        /^\/(pools|volumes)\//.test(pointer) && isText(value) ? [[pointer, value] as const] : [],
      );
      return own.length === 0 ? {} : { block: Object.fromEntries(own) };
    },
  },
});
