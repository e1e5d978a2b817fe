/** What each host reports about its forks and verified backups. Forks are in no plan and no configuration. */
import { z } from 'zod';
import { instanceShape } from '../../crdt/facts/instances-fact.ts';
import { defineFact } from '../../crdt/facts/topic.ts';
import { listOf, numberOrNull, recordOf, textOrNull, type Parsed } from '../../crdt/shapes.ts';

export const purposes = ['manual', 'rehearsal', 'verification', 'preview'] as const;

const label = z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/);

export const forkShape = z.object({
  id: z.string().regex(/^[0-9a-f]{16}$/),
  name: label,
  /** The project that it is listed under, and whose permissions apply. */
  project: z.string(),
  /** The project name under which its file was read. It differs for previews without production's data. */
  source: z.string(),
  purpose: z.enum(purposes).catch('manual'),
  subdomain: label,
  operator: z.string(),
  createdMs: z.number(),
  expiresMs: numberOrNull,
  /** Describes the data that it has started with. */
  data: z.string(),
  /** The ID of the backup that it has started with. */
  backup: textOrNull,
  /** Whether a site without a login may serve it. */
  isPublic: z.boolean(),
  allowsOutgoing: z.boolean(),
  branch: textOrNull,
  commit: textOrNull,
});

const reportShape = z.object({
  ...forkShape.shape,
  state: z.enum(['preparing', 'starting', 'running', 'failed', 'removed']).catch('starting'),
  reason: textOrNull,
  /** They have the names that they have in production. */
  instances: listOf(instanceShape, 200),
  /** The ports on which load balancers reach it; see `relayKey`. */
  relays: recordOf(z.int().min(1).max(65_535)),
});

export const verificationShape = z.object({
  atMs: z.number(),
  backup: textOrNull,
  error: textOrNull,
  /** When one last succeeded on this host. */
  goodMs: numberOrNull,
});

export const forksTopic = defineFact(
  'forks',
  z.object({
    forks: listOf(reportShape, 100),
    /** By storage ID. */
    verifications: recordOf(verificationShape),
    /** The branches that the deploying host could not turn into previews. */
    failedPreviews: listOf(
      z.object({ project: z.string(), name: label, branch: z.string(), error: z.string() }),
      100,
    ),
  }),
);

export type ForkInfo = Parsed<typeof forkShape>;
export type ForkReport = Parsed<typeof reportShape>;
export type Verification = Parsed<typeof verificationShape>;
