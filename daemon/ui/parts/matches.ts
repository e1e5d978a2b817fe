/** Whether every word of the search text occurs in at least one of the given strings, ignoring case. */
export function matches(typed: string, words: readonly string[]): boolean {
  const text = words.join('\n').toLowerCase();
  return typed
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}
