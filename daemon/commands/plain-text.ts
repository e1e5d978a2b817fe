/**
 * Text from other hosts can contain escape sequences that move the cursor or set the terminal title. Control characters
 * are therefore shown as '?' in text output, and escaped in JSON output. Container output (`logs`, `exec`) is passed
 * through unchanged.
 */
// eslint-disable-next-line no-control-regex -- finding control characters is the point.
const controls = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f]/g;

export function plainText(text: string): string {
  return text.replaceAll(controls, '?');
}

/** Replaces the control characters in every string of a JSON value. */
export function plainData<Data>(data: Data): Data;
export function plainData(data: unknown): unknown {
  if (typeof data === 'string') return plainText(data);
  if (Array.isArray(data)) return data.map((item) => plainData(item));
  if (typeof data !== 'object' || data === null) return data;
  return Object.fromEntries(
    Object.entries(data).map(([key, value]) => [plainText(key), plainData(value)]),
  );
}
