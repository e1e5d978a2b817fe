/** Formats a memory or disk size, such as '512 MiB'. It rounds down by default so that capacity is never overstated. */
export function inMiB(bytes: number, round: (value: number) => number = Math.floor): string {
  return `${round(bytes / 2 ** 20)} MiB`;
}
