/** Parses file modes, which users write in octal and some tools rewrite in decimal. */

/** Formats a file mode in octal: 0440, 440 and 288 all become '0440'. */
export function modeText(written: string): string {
  return `0${modeOf(written)?.toString(8) ?? written}`;
}

/**
 * Parses a file mode, or returns null if it is invalid. A number that is a plausible octal mode is read as octal,
 * because YAML 1.2 does not treat a leading zero as octal. Others, such as 288 and 420, which tools write for 0440 and
 * 0644, are read as decimal.
 */
export function modeOf(written: string): number | null {
  const digits = written.replace(/^0o?(?=.)/, '');
  if (!/^\d{1,5}$/.test(digits)) return null;
  const octal = /^[0-7]{1,4}$/.test(digits) ? Number.parseInt(digits, 8) : null;
  if (written !== digits) return octal;
  const decimal = Number(digits);
  const isOctal = octal !== null && (isSensible(octal) || !isSensible(decimal));
  return isOctal ? octal : decimal <= 0o7777 ? decimal : null;
}

/** Whether a mode is plausible: the owner can read, and so can anyone else who has any permission. */
function isSensible(mode: number): boolean {
  const [owner = 0, group = 0, others = 0] = [6, 3, 0].map((shift) => (mode >> shift) & 7);
  const mayRead = (rights: number): boolean => rights === 0 || (rights & 4) !== 0;
  return owner >= 4 && [owner, group, others].every(mayRead);
}
