/** Reads the links from the settings of the `cluster` document. */
import { z } from 'zod';
import type { LeafReader } from '../../crdt/document/leaves.ts';
import { nameSchema } from '../../crdt/records.ts';
import { addressesMax, clusterIdPattern, type IncomingLink, type OutgoingLink } from './answers.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const outgoingPrefix = '/links/';
export const incomingPrefix = '/linkedFrom/';

const clusterId = z.string().regex(clusterIdPattern);
const outgoingSchema = z.tuple([clusterId, z.string()], z.string());
const incomingSchema = z.tuple([clusterId, nameSchema], z.unknown());

export function outgoingLinks(node: Pick<NodeApi, 'reader'>): readonly OutgoingLink[] {
  return entries(node.reader('cluster'), outgoingPrefix, outgoingSchema).map(
    ([name, [cluster, ...all]]) => ({ name, cluster, addresses: all.slice(0, addressesMax) }),
  );
}

export function incomingLinks(node: Pick<NodeApi, 'reader'>): readonly IncomingLink[] {
  return entries(node.reader('cluster'), incomingPrefix, incomingSchema).map(
    ([name, [cluster, env]]) => ({ name, cluster, env }),
  );
}

function entries<Value>(
  reader: LeafReader,
  prefix: string,
  schema: z.ZodType<Value>,
): [string, Value][] {
  const pointers = [...reader.leaves('settings').keys()].filter((one) => one.startsWith(prefix));
  return pointers.toSorted().flatMap((pointer): [string, Value][] => {
    const { data } = schema.safeParse(reader.leaf('settings', pointer));
    return data === undefined ? [] : [[pointer.slice(prefix.length), data]];
  });
}
