/** Converts a map into positioned, colored shapes, for both screen and print. */
import type { MapAnswer, MapBox, MapLane, MapTone } from '../answers/map.ts';
import type { Font } from './helvetica.ts';
import type { Color } from './palette.ts';
import {
  rectangle,
  circle,
  outlineOf,
  polyline,
  type Shape,
  type TextShape,
  type Outline,
} from './shapes.ts';
import {
  laneEdge,
  laneFont,
  laneLine,
  margin,
  nameFont,
  nameLine,
  padding,
  iconWidth,
  stateLine,
  textFont,
  textLine,
  titleFont,
} from './sizes.ts';

/** The distance from the top of a line to its baseline, as a fraction of the line height. */
const baselineRatio = 0.78;

function textShape(
  lines: readonly string[],
  place: Pick<TextShape, 'x' | 'y' | 'lineHeight' | 'widthMax'>,
  font: Font,
  colour: Color,
): TextShape {
  const baseline = place.y + place.lineHeight * baselineRatio;
  return { kind: 'text', ...place, y: baseline, ...font, colour, lines };
}

/** Builds the map's header. `note` is appended to the last line, for example 'page 2 of 5'. */
export function headerShapes(map: MapAnswer, note = ''): readonly Shape[] {
  const { cluster, env, hosts, services, seenBy, at } = map;
  const [day = '', time = ''] = at.split('T');
  const seen = `as seen by ${seenBy} on ${day} at ${time.slice(0, 8)} UTC${note}`;
  const line = (text: string, y: number, colour: Color): Shape =>
    textShape([text], { x: margin, y, lineHeight: textLine }, textFont, colour);
  return [
    textShape([`${cluster} / ${env}`], { x: margin, y: 18, lineHeight: 24 }, titleFont, 'text'),
    line(`${hosts} · ${services}`, 44, 'text'),
    line(seen, 62, 'muted'),
  ];
}

export function laneShapes({ x, y, width, height, title }: MapLane): readonly Shape[] {
  return [
    { kind: 'path', outline: rectangle(x, y, width, height, 8), fill: 'sunken' },
    textShape(
      title,
      { x: x + padding, y: y + laneEdge, lineHeight: laneLine, widthMax: width - 2 * padding },
      laneFont,
      'muted',
    ),
  ];
}

const tints: Readonly<Partial<Record<MapBox['tone'], Color>>> = {
  warn: 'warn-tint',
  bad: 'bad-tint',
  unknown: 'unknown-tint',
};

export function boxShapes(box: MapBox): readonly Shape[] {
  const { x, y, width, height, tone, isAbsent, title, state, facts } = box;
  const left = x + padding;
  const widthMax = width - 2 * padding;
  const stateY = y + padding + title.length * nameLine;
  const tint = tints[tone];
  return [
    {
      kind: 'path',
      outline: rectangle(x, y, width, height, 6),
      fill: tint ?? 'surface',
      stroke: tint === undefined ? 'line' : colorOf(tone),
      width: isAbsent ? 1.5 : 1,
      isDashed: isAbsent,
    },
    textShape(title, { x: left, y: y + padding, lineHeight: nameLine, widthMax }, nameFont, 'text'),
    ...statusIcon(tone, left + 7, stateY + stateLine / 2 + 1),
    textShape(
      [state],
      { x: left + iconWidth, y: stateY, lineHeight: stateLine, widthMax: widthMax - iconWidth },
      textFont,
      colorOf(tone),
    ),
    ...facts.map((lines, at) => {
      const above = facts.slice(0, at).flat().length * textLine;
      const place = { x: left, y: stateY + stateLine + above, lineHeight: textLine, widthMax };
      return textShape(lines, place, textFont, 'muted');
    }),
  ];
}

function colorOf(tone: MapTone): Color {
  return tone === 'off' ? 'muted' : tone;
}

const octagon = [
  [-2.8, -6.8, 2.8, -6.8, 6.8, -2.8, 6.8, 2.8],
  [2.8, 6.8, -2.8, 6.8, -6.8, 2.8, -6.8, -2.8],
].flat();

/** Draws a 14 by 14 pixel status icon centered on the given point. Each has its own shape, so it does not rely on color. */
function statusIcon(tone: MapTone, x: number, y: number): readonly Shape[] {
  const colour = colorOf(tone);
  const at = (...corners: readonly number[]): Outline =>
    polyline(corners.map((value, place) => value + (place % 2 === 0 ? x : y)));
  const filled = (outline: Outline): Shape => ({ kind: 'path', outline, fill: colour });
  const drawn = (outline: Outline, stroke: Color = 'surface'): Shape => ({
    kind: 'path',
    outline,
    stroke,
    width: 1.6,
  });
  const ring = drawn(circle(x, y, 6), colour);
  switch (tone) {
    case 'ok':
      return [filled(circle(x, y, 6.8)), drawn(at(-3.2, 0.2, -1, 2.6, 3.2, -2.4))];
    case 'busy':
      return [ring, drawn(at(0, -3.4, 0, 0.4, 2.6, 1.6), colour)];
    case 'warn':
      return [
        filled(at(0, -6.8, 7, 6, -7, 6)),
        drawn(at(0, -2.6, 0, 1.8)),
        drawn(at(0, 3.2, 0, 4.6)),
      ];
    case 'bad':
      return [
        filled(at(...octagon)),
        drawn(at(-2.6, -2.6, 2.6, 2.6)),
        drawn(at(2.6, -2.6, -2.6, 2.6)),
      ];
    case 'unknown':
      return [
        ring,
        drawn(
          outlineOf(
            ['M', x - 2, y - 1.6],
            ['C', x - 2, y - 4.6, x + 2.4, y - 4.2, x + 2, y - 1.4],
            ['C', x + 1.8, y - 0.2, x, y - 0.2, x, y + 1],
          ),
          colour,
        ),
        drawn(at(0, 2.6, 0, 3.8), colour),
      ];
    case 'off':
      return [ring, drawn(at(-2.8, 0, 2.8, 0), colour)];
  }
}
