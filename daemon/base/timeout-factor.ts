export const timeoutFactorMax = 10;

/** Returns how many times longer the timeouts of this slow host are, or null if the setting is invalid. */
export function timeoutFactor(text = process.env['TRELLIS_TIMEOUT_FACTOR']): number | null {
  const factor = Number(text || 1);
  return Number.isInteger(factor) && factor >= 1 && factor <= timeoutFactorMax ? factor : null;
}
