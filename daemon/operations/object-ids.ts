/**
 * Generates IDs for new configuration objects. The IDs are derived from the login session, so a dry run and the real
 * change get the same ones. This matters because a service's ID breaks ties between equally suitable hosts. A session
 * writes on only one host, so concurrent changes cannot create the same ID.
 */
import { hex, type ObjectId } from '../../crdt/ids.ts';
import type { ObjectKind } from '../../crdt/kinds/kinds.ts';
import { systemCrypto } from '../base/crypto.ts';
import { envDoc, type NodeApi } from '../node-api.ts';
import type { OperationContext } from './operation.ts';

const idBytes = 8;

/**
 * Returns a function that generates IDs that the configuration has never used. The ID of an object whose creation was
 * reverted still counts as used.
 */
export function objectIds(
  { caller }: Pick<OperationContext, 'caller'>,
  node: Pick<NodeApi, 'env' | 'reader'>,
): (kind: ObjectKind, name: string) => ObjectId {
  const known: ReadonlySet<ObjectId> = new Set(node.reader(envDoc(node)).objectIds());
  const idOf = (kind: ObjectKind, name: string, life: number): ObjectId => {
    const text = JSON.stringify([caller.session?.id ?? '', kind, name, life]);
    return hex(systemCrypto.sha256(Buffer.from(text)).subarray(0, idBytes)) as ObjectId;
  };
  return (kind, name) => {
    let life = 0;
    while (known.has(idOf(kind, name, life))) life++;
    return idOf(kind, name, life);
  };
}
