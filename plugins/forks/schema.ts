/** The settings of each project's rehearsals, verified backups and previews. */
import { z } from 'zod';
import { pointerOf, segmentsOf, type LeafPut, type LeafValue } from '../../crdt/document/leaves.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { parseAs, type Parsed } from '../../crdt/shapes.ts';

/** Hosts of earlier releases would deploy without a rehearsal. */
export const forksLevel = 9;

const previewsShape = z.object({
  /** Patterns in which `*` stands for any text. */
  branches: z.array(z.string()),
  /** Whether previews get production's data, variables and secrets. */
  withData: z.boolean(),
  allowsOutgoing: z.boolean(),
  /** Whether a site without a login may serve previews that have production's data. */
  isPublic: z.boolean(),
});

export type Previews = Parsed<typeof previewsShape>;

export interface ForkSettings {
  readonly rehearse?: true;
  readonly verifyEveryMs?: number;
  /** Whether the project's forks, apart from previews, may reach the internet. */
  readonly outgoing?: true;
}

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    readonly forkSettings?: ReadonlyMap<string, ForkSettings>;
    readonly previews?: ReadonlyMap<string, Previews>;
  }
}

/** A project's own operators may change what is below `/deployments`. */
export function settingPut(
  project: string,
  key: keyof ForkSettings | 'previews',
  value: LeafValue,
): LeafPut {
  const path =
    key === 'outgoing' || key === 'previews'
      ? ['forks', project, key]
      : ['deployments', project, key];
  return { object: 'settings', pointer: pointerOf(...path), value };
}

export default defineSchema({
  settings: {
    level: forksLevel,
    privileges: { '/forks': 'lets forks reach the internet, or runs branches of a repository' },
    read: (leaves) => {
      const forkSettings = new Map<string, ForkSettings>();
      const previews = new Map<string, Previews>();
      for (const [pointer, value] of leaves) {
        if (!/^\/(forks\/[^/]+\/\w+|deployments\/[^/]+\/(rehearse|verifyEveryMs))$/.test(pointer))
          continue;
        const [, project = '', key = ''] = segmentsOf(pointer);
        const isValid = key === 'verifyEveryMs' ? typeof value === 'number' : value === true;
        if (isValid) forkSettings.set(project, { ...forkSettings.get(project), [key]: value });
        const parsed = key === 'previews' && parseAs(previewsShape, jsonOrNull(String(value)));
        if (parsed) previews.set(project, parsed);
      }
      return {
        ...(forkSettings.size > 0 && { forkSettings }),
        ...(previews.size > 0 && { previews }),
      };
    },
  },
});
