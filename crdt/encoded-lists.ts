/**
 * Encodes large objects whose lists rarely change, such as a plan's inputs. The encoding of each list item is cached
 * for as long as the item exists.
 */
import { concatBytes, encode } from './codec.ts';
import { memoized } from './memoized.ts';
import { isRecord } from './json.ts';

const map = 0xa0;
const list = 0x80;

const encodedOnce = memoized((item: object) => encode(item));

/** Returns the same bytes as `encode`. Items must not be modified after they have been encoded. */
export function encodeLists(value: object): Uint8Array {
  const fields = Object.entries(value)
    .filter(([, part]) => part !== undefined)
    // Canonical CBOR sorts shorter keys first.
    .toSorted(([a], [b]) => a.length - b.length || (a < b ? -1 : 1));
  const parts = [head(map, fields.length)];
  for (const [name, part] of fields) {
    parts.push(encode(name));
    if (!hasObjects(part)) parts.push(encode(part));
    else parts.push(head(list, part.length), ...part.map(encodedOnce));
  }
  return concatBytes(parts);
}

/**
 * Whether a value is a list of objects. Tuples and strings are not cached, because encoding them is as fast as a
 * lookup.
 */
function hasObjects(part: unknown): part is readonly object[] {
  return Array.isArray(part) && part.every(isRecord);
}

/** Encodes a CBOR length header, which is an integer with a different major type. */
function head(type: number, length: number): Uint8Array {
  const bytes = Uint8Array.from(encode(length));
  bytes[0] = (bytes[0] ?? 0) | type;
  return bytes;
}
