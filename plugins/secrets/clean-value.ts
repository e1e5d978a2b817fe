/** Prepares a value that an operator has entered. The CLI and the web UI share it, so that both store the same bytes. */

const utf16Marks: Readonly<Record<string, string>> = {
  '255,254': 'utf-16le',
  '254,255': 'utf-16be',
};

/**
 * Removes what `echo` and editors add to a single line, and describes each change. Text with several lines is
 * unchanged, because formats such as SSH keys need their final line feed.
 */
export function cleanValue(given: Uint8Array): {
  readonly value: Uint8Array;
  readonly changes: readonly string[];
  /** Set if the value starts or ends with a space, which may be a mistake. */
  readonly isPadded: boolean;
} {
  const encoding = utf16Marks[given.subarray(0, 2).join()];
  const text = new TextDecoder(encoding, { ignoreBOM: true }).decode(given);
  // The decoder turns bytes that are not text into U+FFFD.
  const [, mark, line, end] = /^(\uFEFF?)([^\r\n\0\uFFFD]*)((?:\r?\n)*)$/.exec(text) ?? [];
  if (line === undefined) return { value: given, changes: [], isPadded: false };
  const changes = [
    ...(encoding !== undefined ? ['converted the value from UTF-16'] : []),
    ...(encoding === undefined && mark !== '' ? ['dropped the byte-order mark'] : []),
    ...(end === '' ? [] : ['dropped the final line feed']),
  ];
  return { value: new TextEncoder().encode(line), changes, isPadded: line !== line.trim() };
}
