/** Formats a size in bytes, such as '7.5 GB' or '512 MB'. */
export function size(bytes: number): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB'];
  const power = Math.min(
    units.length - 1,
    Math.max(0, Math.floor(Math.log2(Math.max(1, bytes)) / 10)),
  );
  const value = bytes / 2 ** (10 * power);
  return `${value < 10 && power > 1 ? Number(value.toFixed(1)) : Math.round(value)} ${units[power]}`;
}
