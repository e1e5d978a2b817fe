/**
 * Formats lists for use in sentences, abbreviating long ones with a count. It has no imports because the CLI and web UI
 * also load it.
 */

const namedMaxDefault = 3;

/** Joins names for a sentence: 'db', 'db and wal', 'db, wal and shop', or 'db, wal, shop and 4 more'. */
export function listed(names: readonly string[], namedMax = namedMaxDefault): string {
  if (names.length > namedMax) return firstOf(names, namedMax);
  return names.length < 2 ? names.join() : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}

/**
 * Joins multiword entries with commas only, since a final 'and' could be read as part of one: 'a on h1, b on h2', or 'a
 * on h1, b on h2 and 4 more'.
 */
export function firstOf(entries: readonly string[], namedMax = namedMaxDefault): string {
  return `${entries.slice(0, namedMax).join(', ')}${andMore(entries.length - namedMax)}`;
}

/** Returns a suffix such as ' and 4 more', or '' if nothing was omitted. */
export function andMore(leftOut: number): string {
  return leftOut > 0 ? ` and ${leftOut} more` : '';
}

/** Truncates a list and appends an entry such as 'and 4 more', for lists that show each entry as a line or clause. */
export function withMore(entries: readonly string[], namedMax: number): readonly string[] {
  const leftOut = entries.length - namedMax;
  return leftOut > 0 ? [...entries.slice(0, namedMax), `and ${leftOut} more`] : entries;
}

export function count(number: number, noun: string, plural = `${noun}s`): string {
  return `${number} ${number === 1 ? noun : plural}`;
}
