const sizePattern = /^((?:\d+(?:\.\d*)?|\.\d+)(?:e\d+)?)\s*([kmgtp]?)i?b?$/i;

/** Parses a size as Docker does: '64m' is 64 × 2²⁰ bytes, and fractions of a byte are dropped. */
export function parseDockerSize(text: string): number | null {
  const [, amount, unit = ''] = sizePattern.exec(text.trim()) ?? [];
  const power = unit === '' ? 0 : 'kmgtp'.indexOf(unit.toLowerCase()) + 1;
  const bytes = Math.floor(Number(amount) * 1_024 ** power);
  return Number.isSafeInteger(bytes) ? bytes : null;
}
