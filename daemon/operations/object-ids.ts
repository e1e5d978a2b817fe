/**
 * Generates IDs for new configuration objects. A service's ID breaks ties between equally suitable hosts, so IDs are
 * deterministic per session: a dry run and the real change get the same ID. A session writes on only one host, so
 * concurrent edits cannot create the same ID.
 */
import { hex } from '../../crdt/ids.ts';
import type { ObjectId } from '../../crdt/ids.ts';
import type { ObjectKind } from '../../crdt/kinds/kinds.ts';
import { systemCrypto } from '../crypto.ts';
import type { NodeApi } from '../node-api.ts';
import { envDoc } from './member-access.ts';
import type { OperationContext } from './operation.ts';

const idBytes = 8;

/**
 * Returns a generator of IDs that the document has never used. A reverted object still exists in the document, without
 * any fields.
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
