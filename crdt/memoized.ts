/**
 * Caches the result of `compute` for as long as its argument exists. Arguments are compared by identity, so they must be
 * immutable, as plans and published status are.
 */
export function memoized<Key extends object, Value extends {} | null>(
  compute: (key: Key) => Value,
): (key: Key) => Value {
  const known = new WeakMap<Key, Value>();
  return (key) => {
    let value = known.get(key);
    if (value === undefined) known.set(key, (value = compute(key)));
    return value;
  };
}

/**
 * Caches the last result of `compute` for each owner, until one of the immutable values that `sourcesOf` returns is
 * replaced.
 */
export function derived<Owner extends object, Value>(
  sourcesOf: (owner: Owner) => readonly unknown[],
  compute: (owner: Owner) => Value,
): (owner: Owner) => Value {
  const known = new WeakMap<
    Owner,
    { readonly sources: readonly unknown[]; readonly value: Value }
  >();
  return (owner) => {
    const sources = sourcesOf(owner);
    const last = known.get(owner);
    const isSame =
      last?.sources.length === sources.length &&
      sources.every((one, index) => one === last.sources[index]);
    if (isSame) return last.value;
    const value = compute(owner);
    known.set(owner, { sources, value });
    return value;
  };
}
