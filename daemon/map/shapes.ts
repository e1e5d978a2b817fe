/** Shapes of which a picture is drawn, for the screen and for paper alike. */
import { widthOnScreen } from './helvetica.ts';
import type { Colour } from './palette.ts';

/** Outline in the words that SVG and PDF share: M, L, C and Z, each followed by its numbers. */
export type Outline = string;

export interface PathShape {
  readonly kind: 'path';
  readonly outline: Outline;
  readonly fill?: Colour;
  readonly stroke?: Colour;
  /** Of the stroke. */
  readonly width?: number;
  readonly isDashed?: boolean;
}

export interface TextShape {
  readonly kind: 'text';
  readonly x: number;
  /** Of the line on which the letters stand. */
  readonly y: number;
  readonly size: number;
  readonly isBold: boolean;
  readonly colour: Colour;
  /** Below each other; together they are one text, also for who searches or copies it. */
  readonly lines: readonly string[];
  readonly lineHeight: number;
  /** Width of the box around the text. Absent: there is none. */
  readonly widthMax?: number;
}

/** DejaVu Sans and Verdana, which browsers use where Helvetica is missing, are up to so much wider. */
const fallbackFontFactor = 1.3;

/** The SVG `textLength` for a line that could overflow its box in a wider font. Undefined: the line fits in any font. */
export function fittedLength(line: string, shape: TextShape): number | undefined {
  const { widthMax = Infinity } = shape;
  const width = widthOnScreen(line, shape);
  if (width * fallbackFontFactor <= widthMax) return undefined;
  const blanks = width - widthOnScreen(line.trimEnd(), shape);
  return Math.min(width, widthMax + blanks);
}

export type Shape = PathShape | TextShape;

/** Distance of the handles of a curve that is a quarter of a circle. */
const handle = 0.5523;

export function rectangle(
  x: number,
  y: number,
  width: number,
  height: number,
  radius: number,
): Outline {
  const [right, bottom, rest] = [x + width, y + height, radius * (1 - handle)];
  return outlineOf(
    ['M', x + radius, y],
    ['L', right - radius, y],
    ['C', right - rest, y, right, y + rest, right, y + radius],
    ['L', right, bottom - radius],
    ['C', right, bottom - rest, right - rest, bottom, right - radius, bottom],
    ['L', x + radius, bottom],
    ['C', x + rest, bottom, x, bottom - rest, x, bottom - radius],
    ['L', x, y + radius],
    ['C', x, y + rest, x + rest, y, x + radius, y],
    ['Z'],
  );
}

export function circle(x: number, y: number, radius: number): Outline {
  return rectangle(x - radius, y - radius, 2 * radius, 2 * radius, radius);
}

/** Corner after corner, as x and y in turn. */
export function polygon(corners: readonly number[], isClosed = true): Outline {
  const steps = corners.flatMap((x, at) =>
    at % 2 === 0 ? [[at === 0 ? 'M' : 'L', x, corners[at + 1] ?? 0] as const] : [],
  );
  return outlineOf(...steps, ...(isClosed ? [['Z'] as const] : []));
}

type Step = readonly [word: 'M' | 'L' | 'C' | 'Z', ...numbers: number[]];

export function outlineOf(...steps: readonly Step[]): Outline {
  return steps.map(([word, ...numbers]) => word + numbers.map(decimal).join(' ')).join('');
}

/** Two places are enough, and the same on every machine. */
export function decimal(value: number): string {
  return String(Math.round(value * 100) / 100);
}
