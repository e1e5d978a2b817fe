/** The catalogs of templates, which only admins change, and the template that each project was made from. */
import { z } from 'zod';
import { pointerOf, segmentsOf, type LeafPut } from '../../crdt/document/leaves.ts';
import type { Hash } from '../../crdt/ids.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { parseAs, textAs, type Parsed } from '../../crdt/shapes.ts';

const catalogShape = z.object({
  url: z.string(),
  branch: z.string(),
  path: z.string(),
  commit: z.string(),
  /** The stored copy of its templates. */
  blob: textAs<Hash>(),
  count: z.int(),
});

const originShape = z.object({
  /** CATALOG/NAME. */
  template: z.string(),
  /** The domain of each of the template's addresses. */
  domains: z.record(z.string(), z.string()),
  tls: z.enum(['acme', 'off']),
});

export type Catalog = Parsed<typeof catalogShape>;
export type TemplateOrigin = Parsed<typeof originShape>;

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    readonly catalogs?: ReadonlyMap<string, Catalog>;
    readonly templateOrigins?: ReadonlyMap<string, TemplateOrigin>;
  }
}

export function catalogPut(name: string, catalog: Catalog | null): LeafPut {
  const value = catalog && JSON.stringify(catalog);
  return { object: 'settings', pointer: pointerOf('catalogs', name), value };
}

export function originPut(project: string, origin: TemplateOrigin): LeafPut {
  const pointer = pointerOf('deployments', project, 'template');
  return { object: 'settings', pointer, value: JSON.stringify(origin) };
}

export default defineSchema({
  settings: {
    level: 9,
    privileges: { '/catalogs': 'offers the templates of a repository to all operators' },
    read: (leaves) => {
      const [catalogs, templateOrigins] = [
        new Map<string, Catalog>(),
        new Map<string, TemplateOrigin>(),
      ];
      for (const [pointer, value] of leaves) {
        if (!/^\/(catalogs\/[^/]+|deployments\/[^/]+\/template)$/.test(pointer)) continue;
        const [[group, name = ''], stored] = [segmentsOf(pointer), jsonOrNull(String(value))];
        const catalog = group === 'catalogs' && parseAs(catalogShape, stored);
        const origin = group === 'deployments' && parseAs(originShape, stored);
        if (catalog) catalogs.set(name, catalog);
        if (origin) templateOrigins.set(name, origin);
      }
      return {
        ...(catalogs.size > 0 && { catalogs }),
        ...(templateOrigins.size > 0 && { templateOrigins }),
      };
    },
  },
});
