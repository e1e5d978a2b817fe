/**
 * Converts ANSI colors in log output to CSS classes. The 16 standard colors and bold are supported. All other escape
 * sequences are removed, and the result is always plain text, never HTML.
 */

export interface StyledText {
  readonly text: string;
  /** The CSS class names, or '' for unstyled text. */
  readonly look: string;
}

/** Matches ANSI escapes: control sequences, string commands such as window titles, and short escapes. */
const escapes =
  // eslint-disable-next-line no-control-regex -- finding control characters is the point.
  /\u001b(?:\[([\d;:<=>?]*)[ -/]*([@-~])|[\]PX^_][^\u0007\u001b]*(?:\u0007|\u001b\\|$)|[ -/]*[0-Z\\`-~]?)/g;
// eslint-disable-next-line no-control-regex -- as above.
const controls = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f]/g;

interface TextStyle {
  ink: number | null;
  ground: number | null;
  isBold: boolean;
  isReversed: boolean;
}

export function parseAnsi(line: string): readonly StyledText[] {
  const text = lastWritten(line);
  if (!text.includes('\u001b')) return text === '' ? [] : [{ text: cleaned(text), look: '' }];
  const parts: StyledText[] = [];
  const pen: TextStyle = { ink: null, ground: null, isBold: false, isReversed: false };
  let from = 0;
  const push = (to: number): void => {
    const part = cleaned(text.slice(from, to));
    if (part !== '') parts.push({ text: part, look: classNames(pen) });
  };
  for (const found of text.matchAll(escapes)) {
    push(found.index);
    from = found.index + found[0].length;
    if (found[2] === 'm') applyCodes(pen, found[1] ?? '');
  }
  push(text.length);
  return parts;
}

/** Returns a line without escape sequences, for searching and downloading. */
export function stripAnsi(line: string): string {
  const text = lastWritten(line);
  return cleaned(text.includes('\u001b') ? text.replaceAll(escapes, '') : text);
}

/** Returns the text after the last carriage return. Progress bars use carriage returns to overwrite their line. */
function lastWritten(line: string): string {
  const end = line.endsWith('\r') ? line.replace(/\r+$/, '') : line;
  return end.slice(end.lastIndexOf('\r') + 1);
}

function cleaned(text: string): string {
  return text.replaceAll(controls, '');
}

function applyCodes(pen: TextStyle, codes: string): void {
  // Codes with subparameters, such as '4:3', parse as NaN and are ignored.
  const numbers = codes.split(';').map(Number);
  for (let i = 0; i < numbers.length; i++) {
    const code = numbers[i] ?? 0;
    if (code === 38 || code === 48) {
      const isOfTable = numbers[i + 1] === 5;
      const color = numbers[i + 2] ?? 0;
      // Ignore colors beyond the standard 16, because they may be unreadable in the light or the dark theme.
      pen[code === 38 ? 'ink' : 'ground'] = isOfTable && color < 16 ? color : null;
      i += isOfTable ? 2 : 4;
    } else applyCode(pen, code);
  }
}

function applyCode(pen: TextStyle, code: number): void {
  const [tens, ones] = [Math.floor(code / 10), code % 10];
  if (code === 0) Object.assign(pen, { ink: null, ground: null, isBold: false, isReversed: false });
  else if (code === 1 || code === 22) pen.isBold = code === 1;
  else if (code === 7 || code === 27) pen.isReversed = code === 7;
  else if (tens === 3 && ones < 8) pen.ink = ones;
  else if (tens === 9 && ones < 8) pen.ink = ones + 8;
  else if (tens === 4 && ones < 8) pen.ground = ones;
  else if (tens === 10 && ones < 8) pen.ground = ones + 8;
  else if (code === 39) pen.ink = null;
  else if (code === 49) pen.ground = null;
}

/**
 * Returns the CSS classes for a text style. Text on a colored background is always drawn in the page's background
 * color, so that it stays readable.
 */
function classNames({ ink, ground, isBold, isReversed }: TextStyle): string {
  const isFilled = ground !== null || isReversed;
  const color = ground !== null && !isReversed ? ground : ink;
  return [
    ...(color === null ? [] : [`ink-${color}`]),
    ...(isFilled ? ['filled'] : []),
    ...(isBold ? ['strong'] : []),
  ].join(' ');
}
