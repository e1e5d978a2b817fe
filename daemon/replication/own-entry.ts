/** Looks up a key in a table from a peer, ignoring inherited properties such as `constructor`. */
export function ownEntry<T>(table: Record<string, T> | undefined, key: string): T | undefined {
  return table !== undefined && Object.hasOwn(table, key) ? table[key] : undefined;
}
