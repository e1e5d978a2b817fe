/**
 * Decides which hosts may download stored images and files. Knowing a hash proves nothing, because every host can read
 * the configuration of every environment.
 */
import type { LeafValue } from '../../crdt/document/leaves.ts';
import { isBefore } from '../../crdt/environments.ts';
import type { Hash, NodeId } from '../../crdt/ids.ts';
import { memoized } from '../../crdt/memoized.ts';
import { referencedBlobs } from '../../plugins/docker/images/manifest.ts';
import type { PastEdit } from '../node-api.ts';
import type { TrellisNode } from './node/node.ts';
import { usedFiles } from './blob-collection.ts';
import type { BlobStore } from '../store/blobs.ts';

/** Larger blobs are not opened to look for the layers of an image. */
const manifestBytesMax = 64 << 10;

/**
 * Hosts of this environment and of later ones may read everything. Hosts of an earlier one may read what its edits name.
 * Files that this environment uses can contain passwords, so for them the edit's author must be an operator here.
 */
export function blobAccess(
  node: TrellisNode,
  blobs: Pick<BlobStore, 'size' | 'path'>,
): (peer: NodeId, hash: Hash) => boolean {
  const { roster } = node.replica;
  const namedBy = memoized((edit: PastEdit) =>
    node.past.writes(edit).flatMap(({ value }) => hashesIn(value)),
  );
  const isByOperator = ({ session }: PastEdit): boolean => {
    const signer = roster.signer(session);
    return (
      signer !== null &&
      roster.authorization().hasRight(signer.operator, { right: 'operator', env: node.env })
    );
  };
  return (peer, hash) => {
    const env = roster.members().get(peer)?.record.env;
    if (env === undefined) return false;
    if (env === node.env || isBefore(node.chain(), node.env, env)) return true;
    if (!isBefore(node.chain(), env, node.env) || blobs.size(hash) === null) return false;
    const edits = node.replica.documents.entries(`env/${env}`);
    if (usedFiles(node).includes(hash))
      return edits.some((edit) => isByOperator(edit) && namedBy(edit).includes(hash));
    const named = new Set(edits.flatMap((edit) => namedBy(edit)));
    if (named.has(hash)) return true;
    const small = [...named].filter((one) => (blobs.size(one) ?? Infinity) <= manifestBytesMax);
    return referencedBlobs(blobs, small).has(hash);
  };
}

function hashesIn(value: LeafValue): readonly Hash[] {
  return (JSON.stringify(value).match(/\b[0-9a-f]{64}\b/g) ?? []) as Hash[];
}
