/** In a large cluster, decodes each record once for all machines. They then share the result, which is immutable. */
import { hash } from 'node:crypto';
import * as real from '../../../../crdt/codec.ts';
import { currentOrNull } from '../kernel.ts';

const [sharedBytesMin, entriesMax] = [256, 5_000];
const decoded = new Map<string, unknown>();

export function decode(bytes: Uint8Array): unknown {
  if (currentOrNull()?.kernel.isLarge !== true || bytes.length < sharedBytesMin)
    return real.decode(bytes);
  const name = hash('sha1', bytes);
  if (decoded.size >= entriesMax) decoded.clear();
  if (!decoded.has(name)) decoded.set(name, real.decode(bytes));
  return decoded.get(name);
}
