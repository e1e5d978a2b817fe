/** Matches characters of right-to-left scripts, from Hebrew to Arabic, including their presentation forms. */
const fromRight = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]/;
/**
 * Unicode isolate characters. The browser determines the direction of the text between them independently of its
 * surroundings.
 */
const [isolate, isolateEnd] = ['\u2068', '\u2069'];

/**
 * Formats a desired-state value for display, using JSON for anything but strings. Right-to-left text is isolated,
 * because it would otherwise reverse the order of `old → new`.
 */
export function formatValue(value: unknown, charsMax = Infinity): string {
  const text = stringify(value);
  const short = text.length > charsMax ? `${text.slice(0, charsMax)}…` : text;
  return fromRight.test(short) ? `${isolate}${short}${isolateEnd}` : short;
}

function stringify(value: unknown): string {
  if (value === null || value === undefined) return '(not set)';
  return typeof value === 'string' ? value : JSON.stringify(value);
}
