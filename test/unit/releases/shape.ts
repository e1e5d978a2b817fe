/**
 * Lists the paths in `before` that are missing from `now` or have a different type. Added fields are allowed, because
 * older readers ignore them.
 */
export function missingPaths(now: unknown, before: unknown, path = ''): readonly string[] {
  if (before === null || now === null) return [];
  if (typeof before !== typeof now || Array.isArray(before) !== Array.isArray(now)) return [path];
  if (Array.isArray(before))
    return before.length === 0 || (now as unknown[]).length === 0
      ? []
      : missingPaths((now as unknown[])[0], before[0], `${path}[]`);
  if (typeof before !== 'object') return [];
  return Object.entries(before).flatMap(([name, value]) =>
    Object.hasOwn(now as object, name)
      ? missingPaths((now as Record<string, unknown>)[name], value, `${path}/${name}`)
      : [`${path}/${name}`],
  );
}
