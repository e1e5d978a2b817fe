/** The records that operators write, the status that hosts publish and the messages between hosts, with their validation. */
import { z } from 'zod';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { volumeBytes } from '../../crdt/kinds/storage.ts';
import { memoized } from '../../crdt/memoized.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import { parseAs, type Parsed } from '../../crdt/shapes.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { defineFact } from '../../crdt/facts/topic.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const copiesPerPoolMax = 256;
/** Offers are rounded down to this, so that other writes to the disk do not change the status all the time. */
export const freeStepBytes = 64 << 20;

const id = z.string().regex(/^[0-9a-f]{12}$/);
const name = z.string().regex(/^[a-z0-9][a-z0-9._-]{0,79}$/);
const text = z.string().transform((one) => one.slice(0, 300).replaceAll(/\p{C}/gu, '?'));
const iqn = z.string().regex(/^iqn\.[a-z0-9.:-]{1,219}$/);
const sizeBytes = z.int().min(volumeBytes.min).max(volumeBytes.max);

/** Created on first use, so that clusters without pools do not pay for them. */
function createSchemas() {
  /** The copies that were in the array at one time. The highest generation is the latest. */
  const history = z.object({ generation: z.int().min(0), attached: id.array().max(4) });
  return {
    pools: z.object({ host: text, path: z.string().startsWith('/'), sizeBytes: z.int() }),
    volumes: z.object({
      id,
      sizeBytes,
      copies: z.object({ id, pool: name }).array().min(1).max(3),
      /** The ID of the diskless machine that boots from the volume. */
      machine: z
        .string()
        .regex(/^[a-z0-9-]{1,20}$/)
        .optional(),
    }),
    request: z.object({
      copy: id,
      /** The ID of the storage or machine, which scopes the epoch. */
      owner: text,
      epoch: z.int().min(1),
      history: history.optional(),
      /** Vouches that the copy has every write until `forMs` after the reply with this ticket. */
      confirm: z.object({ ticket: z.number(), forMs: z.int().max(60_000) }).optional(),
      /** Erases the RAID superblock, so that the copy is rebuilt in full. */
      wipe: z.boolean().optional(),
    }),
    reply: history.extend({
      target: iqn,
      initiator: iqn,
      password: z.string().regex(/^[0-9a-f]+$/),
      ticket: z.number(),
      sizeBytes,
      /** Set for the first copies of a volume until it has been formatted. */
      isFresh: z.boolean(),
      hasSuperblock: z.boolean(),
      /** Whether the copy had every write when the previous holder lost its lease. */
      isConfirmed: z.boolean(),
      /** Whether the copy has been in the array under the current epoch. */
      wasAttached: z.boolean(),
    }),
    /** What a pool host stores next to a copy. */
    copy: z.object({
      id,
      volume: z.string(),
      target: z.string(),
      sizeBytes,
      createdMs: z.number(),
      isFresh: z.boolean(),
      ...history.shape,
      owner: z.string(),
      /** The highest epoch that was admitted, with the initiator name and the password of its holder. */
      epoch: z.int(),
      initiator: z.string(),
      password: z.string(),
      wasAttached: z.boolean(),
    }),
    fact: z.object({
      v: z.unknown().optional(),
      pools: z.object({ name, freeBytes: z.number(), error: text }).array(),
      copies: history
        .extend({ id, volume: name, pool: name, sizeBytes, epoch: z.int(), isFresh: z.boolean() })
        .array(),
      /** The volumes that this host uses. `percent` is the progress of a rebuild. */
      volumes: z
        .object({
          name,
          epoch: z.int(),
          sizeBytes: z.number(),
          complete: id.array(),
          rebuilding: id.array(),
          percent: z.number(),
          isMounted: z.boolean(),
          problem: text,
        })
        .array(),
    }),
  };
}

type Schemas = ReturnType<typeof createSchemas>;
type Valid<Name extends keyof Schemas> = Parsed<Schemas[Name]>;
export type PoolRecord = Valid<'pools'>;
export type Volume = Valid<'volumes'>;
export type VolumeCopy = Volume['copies'][number];
export type CopyRequest = Valid<'request'>;
export type CopyReply = Valid<'reply'>;
export type CopyState = Valid<'copy'>;
export type History = Pick<CopyReply, 'generation' | 'attached'>;
export type BlockFact = Valid<'fact'>;
export type VolumeReport = BlockFact['volumes'][number];

let schemas: Schemas | undefined;

export function blockSchemas(): Schemas {
  return (schemas ??= createSchemas());
}

/** Validates a record's JSON text. Returns null if it is invalid. */
export function parseRecord<Kind extends 'pools' | 'volumes'>(
  kind: Kind,
  text: string,
): Valid<Kind> | null {
  return parseAs(blockSchemas()[kind], jsonOrNull(text)) as Valid<Kind> | null;
}

export const blockRecords = memoized(({ block = {} }: EnvView) => {
  const read = <Kind extends 'pools' | 'volumes'>(kind: Kind): ReadonlyMap<string, Valid<Kind>> =>
    new Map(
      Object.keys(block)
        .toSorted()
        .flatMap((path) => {
          const record = path.startsWith(`/${kind}/`) ? parseRecord(kind, block[path]!) : null;
          return record === null ? [] : [[path.slice(kind.length + 2), record] as const];
        }),
    );
  return { pools: read('pools'), volumes: read('volumes') };
});

export function blockPut<Kind extends 'pools' | 'volumes'>(
  kind: Kind,
  name: string,
  record: Valid<Kind> | null,
): LeafPut {
  const value = record && JSON.stringify(record);
  return { object: 'settings', pointer: `/${kind}/${name}`, value };
}

const factShape = z.lazy(() => blockSchemas().fact);
export const blockTopic = defineFact('block', factShape);
export const noBlockFact: BlockFact = { pools: [], copies: [], volumes: [] };

export function blockFactOf(node: NodeApi, host: HostView | undefined): BlockFact {
  return (host && node.fact(blockTopic, host.node)?.value) ?? noBlockFact;
}

export function poolHost(node: NodeApi, pool: string): HostView | undefined {
  const host = blockRecords(node.envView()).pools.get(pool)?.host;
  return node.hosts().find(({ id, liveness }) => id === host && liveness !== 'left');
}
