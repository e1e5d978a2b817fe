/** One value of a secret, in the form in which hosts store and exchange it. */
import { isUtf8 } from 'node:buffer';
import { hash, hkdfSync } from 'node:crypto';
import { z } from 'zod';
import { encode } from '../../../crdt/codec.ts';
import { secretBytesMax, type SecretRef } from '../../../crdt/files/secrets.ts';
import type { HostId } from '../../../crdt/ids.ts';

export const bytesSchema = z.custom<Uint8Array>(
  (value) => value instanceof Uint8Array && value.length <= secretBytesMax,
);

export const entrySchema = z.object({
  /** The version, with a suffix if the value was derived for one host. */
  id: z.string().regex(/^[0-9a-f]{32}(\.host)?$/),
  name: z.string().max(200),
  salt: bytesSchema,
  value: bytesSchema,
});

export type Entry = z.infer<typeof entrySchema>;

const hostSuffix = '.host';
const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';

/**
 * The version is a hash of the value and a secret random salt. It reveals nothing about a weak password, yet lets every
 * host verify that it received the value that an operator signed.
 */
export function createEntry(name: string, value: Uint8Array, salt: Uint8Array): Entry {
  return { id: hash('sha256', encode([salt, name, value])).slice(0, 32), name, salt, value };
}

export function isAuthentic({ id, name, value, salt }: Entry): boolean {
  return createEntry(name, value, salt).id === id;
}

export function entryIdOf({ version, isPerHost }: SecretRef): string {
  return isPerHost === true ? version + hostSuffix : version;
}

export function versionOf(id: string): string {
  return id.replace(hostSuffix, '');
}

export function entryForHost({ id, name, salt, value }: Entry, host: HostId): Entry {
  const own = lettersAndDigits(salt, host, Math.min(value.length, 1_024));
  return { id: id + hostSuffix, name, salt: new Uint8Array(), value: own };
}

/** Derives text from a random key. */
export function lettersAndDigits(key: Uint8Array, purpose: string, length: number): Uint8Array {
  const numbers = new Uint32Array(hkdfSync('sha256', key, '', purpose, length * 4));
  return Uint8Array.from(numbers, (number) => alphabet.charCodeAt(number % alphabet.length));
}

export function inBatches<Item extends { readonly value: { readonly length: number } }>(
  items: readonly Item[],
  bytesMax: number,
): readonly (readonly Item[])[] {
  const overheadBytes = 400;
  let bytes = 0;
  const batches = Map.groupBy(items, ({ value }) =>
    Math.floor((bytes += value.length + overheadBytes) / bytesMax),
  );
  return [...batches.values()];
}

/** Whether a value can be used in a variable, command or template. */
export function isText(value: Uint8Array): boolean {
  return isUtf8(value) && !value.includes(0);
}
