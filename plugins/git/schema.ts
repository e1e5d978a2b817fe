/** The repository of each project, which only admins change, and the record of its deployments. */
import { z } from 'zod';
import { pointerOf, type LeafPut } from '../../crdt/document/leaves.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { parseDockerSize } from '../../crdt/compose/docker-size.ts';
import { defineSchema, parseSettings, type PluginSettings } from '../../crdt/plugin-schema.ts';
import {
  flagOrFalse,
  orNull,
  parseAs,
  textOrEmpty,
  textOrNull,
  type Parsed,
} from '../../crdt/shapes.ts';

const sourceShape = z.object({
  url: z.string(),
  branch: z.string(),
  intervalMs: z.int().min(1_000),
  /** The Compose files, or the directory that has one. */
  paths: z.array(z.string()),
  envFiles: z.array(z.string()),
  profiles: z.array(z.string()),
  role: z.string().nullable(),
  localImages: z.boolean(),
  hasCredentials: z.boolean(),
  /** The line of `known_hosts` for an SSH server, and the public half of a generated deploy key. */
  hostKey: z.string(),
  deployKey: z.string(),
});

export type GitSource = Parsed<typeof sourceShape>;

/** Each field is stored separately, because people and the deploying host write them at the same time. */
const recordShape = z.object({
  /** The commit that the configuration comes from. It is written in the same edit, like the next field. */
  commit: textOrNull,
  /** See `fingerprintOf`. */
  fingerprint: orNull(z.array(z.string())),
  /** Set by a host of 0.3.0 until the outcome of that commit is known. */
  isPending: flagOrFalse,
  /** The last attempt: its commit, the request that it answers, its time, and its error or ''. */
  outcome: orNull(z.tuple([z.string(), z.string(), z.iso.datetime(), z.string()])),
  /** The first of the commits that have failed since the last success. */
  firstFailure: textOrNull,
  warnings: orNull(z.array(z.string())),
  /** A new value asks for a deployment, even of the same commit. */
  request: textOrEmpty,
  /** Why deployments are paused. */
  paused: textOrNull,
  /** The site to add once its service exists: its name, service, port or '', and certificate. */
  site: orNull(z.tuple([z.string(), z.string(), z.string(), z.string()])),
});

export type GitRecord = Parsed<typeof recordShape>;
export type GitProject = GitRecord & { readonly project: string; readonly source: GitSource };
export const recordKeys = Object.keys(recordShape.shape);

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    readonly gitProjects?: ReadonlyMap<string, GitProject>;
    /** A number or a size as the admin has typed it, or 'off'. */
    readonly buildCpu?: string;
    readonly buildMemory?: string;
  }
}

export const buildLimitParsers = {
  'build.cpu': (text: string): PluginSettings | null =>
    text === 'off' || (/^\d{1,3}(\.\d+)?$/.test(text) && Number(text) >= 0.1)
      ? { buildCpu: text }
      : null,
  'build.memory': (text: string): PluginSettings | null =>
    text === 'off' || (parseDockerSize(text) ?? 0) >= 32 << 20 ? { buildMemory: text } : null,
};

/** Ends a request whose deployment is to be rehearsed. */
export const rehearsalSuffix = ':rehearse';

export function sourcePut(project: string, source: GitSource | null): LeafPut {
  return {
    object: 'settings',
    pointer: pointerOf('git', project),
    value: source && JSON.stringify(source),
  };
}

export function recordPuts(project: string, fields: Partial<GitRecord>): LeafPut[] {
  return Object.entries(fields).map(([key, value]) => ({
    object: 'settings',
    pointer: pointerOf('deployments', project, key),
    value,
  }));
}

export default defineSchema({
  settings: {
    level: 8,
    privileges: {
      '/git': 'makes hosts fetch and build a Git repository',
      '/build': 'sets how much of a host a build may use',
    },
    read: (leaves) => {
      const gitProjects = new Map<string, GitProject>();
      for (const [pointer, value] of leaves) {
        if (!pointer.startsWith('/git/')) continue;
        const project = pointer.slice('/git/'.length);
        const source = parseAs(sourceShape, jsonOrNull(String(value)));
        if (source === null || !/^[a-z0-9-]+$/.test(project)) continue;
        const entryOf = (key: string) => [key, leaves.get(pointerOf('deployments', project, key))];
        const record = recordShape.parse(Object.fromEntries(recordKeys.map(entryOf)));
        gitProjects.set(project, { project, source, ...record });
      }
      return {
        ...parseSettings(leaves, buildLimitParsers),
        ...(gitProjects.size > 0 && { gitProjects }),
      };
    },
  },
});
