/** The drawing primitives shared by the SVG and PDF renderers. */
import { widthOnScreen, type Font } from './helvetica.ts';
import type { Color } from './palette.ts';

/** A path made of the commands that SVG and PDF share: M, L, C and Z, each followed by its coordinates. */
export type Outline = string;

export interface PathShape {
  readonly kind: 'path';
  readonly outline: Outline;
  readonly fill?: Color;
  readonly stroke?: Color;
  readonly width?: number;
  readonly isDashed?: boolean;
}

export interface TextShape extends Font {
  readonly kind: 'text';
  readonly x: number;
  /** The vertical position of the first line's baseline. */
  readonly y: number;
  readonly colour: Color;
  /** The lines of text, from top to bottom. Searching and copying in a viewer treat them as one continuous text. */
  readonly lines: readonly string[];
  readonly lineHeight: number;
  /** The width of the enclosing box. Omitted if the text is not in a box. */
  readonly widthMax?: number;
}

/** DejaVu Sans and Verdana, which browsers fall back to without Helvetica, are wider by up to this factor. */
const fallbackFontFactor = 1.3;

/**
 * Returns the SVG `textLength` for a line that could overflow its box in a wider font, or undefined if it fits in any
 * font.
 */
export function fittedLength(line: string, shape: TextShape): number | undefined {
  const { widthMax = Infinity } = shape;
  const width = widthOnScreen(line, shape);
  if (width * fallbackFontFactor <= widthMax) return undefined;
  const blanks = width - widthOnScreen(line.trimEnd(), shape);
  return Math.min(width, widthMax + blanks);
}

export type Shape = PathShape | TextShape;

/** The control point distance with which a Bézier curve approximates a quarter circle. */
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

/** Builds an open path from a flat list of alternating x and y coordinates. */
export function polyline(corners: readonly number[]): Outline {
  const steps = corners.flatMap((x, at) =>
    at % 2 === 0 ? [[at === 0 ? 'M' : 'L', x, corners[at + 1] ?? 0] as const] : [],
  );
  return outlineOf(...steps);
}

type Step = readonly [word: 'M' | 'L' | 'C' | 'Z', ...numbers: number[]];

export function outlineOf(...steps: readonly Step[]): Outline {
  return steps.map(([word, ...numbers]) => word + numbers.map(decimal).join(' ')).join('');
}

/** Formats a number with at most two decimal places, which is precise enough and identical on every machine. */
export function decimal(value: number): string {
  return String(Math.round(value * 100) / 100);
}
