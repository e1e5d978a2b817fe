/** Prepares text for the map's boxes: wraps it to fit instead of clipping it, and escapes invisible characters. */
import { isPrintableAscii, type Font, type Measure } from './helvetica.ts';

/** The maximum text length, which exceeds any name or metadata value that an operator can set. */
const charactersMax = 400;

/**
 * Matches characters that could disguise a name or disturb adjacent text: control characters, bidirectional marks,
 * unusual or invisible spaces, lone surrogates and stacked accents.
 */
const invisible =
  /(?! )[\p{Cc}\p{Cf}\p{Cs}\p{Co}\p{Z}\p{Default_Ignorable_Code_Point}\ufffe\uffff]|(?<=\p{M}\p{M})\p{M}/gu;

export function visibleText(text: string): string {
  if (text.length <= charactersMax && isPrintableAscii(text)) return text;
  const letters = Array.from(text.slice(0, charactersMax * 2));
  const shown = letters.slice(0, charactersMax).join('');
  const rest = text.length - shown.length;
  const seen = shown.replaceAll(invisible, (one) => `\\u{${one.codePointAt(0)?.toString(16)}}`);
  return rest > 0 ? `${seen} (${rest} more characters)` : seen;
}

export interface TextBounds {
  readonly width: number;
  readonly font: Font;
  readonly measure: Measure;
}

/** The places where a line may break, in order of preference: after words, after punctuation, and anywhere. */
const breaks = [/[^ ]* +|[^ ]+/g, /[^-.:/_=,]*[-.:/_=,]+|[^-.:/_=,]+/g, /./gsu];

/**
 * Wraps text at word boundaries, splitting a word only if it is too long for a line. Concatenating the lines gives the
 * original text.
 */
export function wrapped(text: string, { width, font, measure }: TextBounds): string[] {
  const lines: string[] = [];
  let line = '';
  let used = 0;
  const add = (piece: string, depth: number): void => {
    // Trailing spaces do not count toward the width of a line.
    const wide = measure(piece.trimEnd(), font);
    const isNext = used + wide > width && (wide <= width || depth === breaks.length);
    if (isNext && line !== '') {
      lines.push(line);
      line = '';
      used = 0;
    }
    if (used + wide <= width || depth === breaks.length) {
      line += piece;
      used += measure(piece, font);
    } else for (const part of piece.match(breaks[depth] ?? /$/) ?? []) add(part, depth + 1);
  };
  add(text, 0);
  return [...lines, line];
}

/** An upper bound on the number of names that fit in a box on the map. */
export const namesMax = 64;

/** Lists as many complete names as fit, as in 'on h1, h2 and 7 more'. If none fits, only the count is shown. */
export function listed(
  before: string,
  names: readonly string[],
  bounds: TextBounds & { readonly linesMax: number },
): string[] {
  const tried = names.slice(0, namesMax).map((name) => visibleText(name));
  const linesWith = (count: number): string[] => {
    const rest = names.length - count;
    const more = rest === 0 ? '' : count === 0 ? `${rest} with long names` : ` and ${rest} more`;
    return wrapped(`${before}${tried.slice(0, count).join(', ')}${more}`, bounds);
  };
  const fits = (count: number): boolean => linesWith(count).length <= bounds.linesMax;
  if (names.length <= namesMax && fits(names.length)) return linesWith(names.length);
  let least = 0;
  let most = Math.min(names.length - 1, namesMax);
  while (least < most) {
    const middle = Math.ceil((least + most) / 2);
    if (fits(middle)) least = middle;
    else most = middle - 1;
  }
  return linesWith(least);
}
