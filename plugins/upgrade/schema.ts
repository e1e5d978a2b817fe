/** Adds the latest upgrade request to the configuration. `request.ts` parses it. */
import { defineSchema } from '../../crdt/plugin-schema.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** The request as JSON, and the IDs of the requests that were last approved and last canceled. */
    readonly upgrade?: {
      readonly request: string;
      readonly approved: string;
      readonly canceled: string;
    };
  }
}

export const requestPointer = '/upgrade/request';
export const approvedPointer = '/upgrade/approved';
export const canceledPointer = '/upgrade/canceled';

export default defineSchema({
  settings: {
    level: 7,
    privileges: {
      [requestPointer]: 'replaces the Trellis programs on hosts',
      [approvedPointer]: 'none',
      [canceledPointer]: 'controls the upgrade of hosts',
    },
    read: (leaves) => {
      const request = leaves.get(requestPointer);
      if (typeof request !== 'string') return {};
      const approved = String(leaves.get(approvedPointer) ?? '');
      return {
        upgrade: { request, approved, canceled: String(leaves.get(canceledPointer) ?? '') },
      };
    },
  },
});
