/** Adds an environment's record of changes, and its rules, to the configuration. `ledger.ts` parses them. */
import type { LeafValue } from '../../crdt/document/leaves.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** The settings below `/changes`, by pointer. Omitted if there are none. */
    readonly promotion?: ReadonlyMap<string, LeafValue>;
    /** Who may edit the environment without a change. Omitted if every operator may. */
    readonly direct?: 'admin' | 'no';
    /** Set if authors cannot promote their own changes. */
    readonly approvesChanges?: true;
  }
}

export const promotionLevel = 7;
export const directPointer = '/direct';
export const approvesChangesPointer = '/approvesChanges';

export default defineSchema({
  settings: {
    level: promotionLevel,
    privileges: {
      '/changes': 'none',
      [directPointer]: 'sets who may edit the environment directly',
      [approvesChangesPointer]: 'sets whether change sets need a second operator',
    },
    read: (leaves) => {
      const promotion = new Map([...leaves].filter(([at]) => at.startsWith('/changes/')));
      const direct = leaves.get(directPointer);
      return {
        ...(promotion.size > 0 && { promotion }),
        ...((direct === 'admin' || direct === 'no') && { direct }),
        ...(leaves.get(approvesChangesPointer) === true && { approvesChanges: true }),
      };
    },
  },
});
