/** Renders a map as a self-contained SVG. It depends only on the API response, so it also runs in the browser. */
import type { MapAnswer } from '../answers/map.ts';
import { palettes, type Palette, type Theme } from './palette.ts';
import { boxShapes, headerShapes, laneShapes } from './scene.ts';
import { selectionOf } from './selection.ts';
import { decimal, fittedLength, type Shape, type TextShape } from './shapes.ts';

export interface SvgOptions {
  readonly theme?: Theme | undefined;
  /** The ID of the box whose links are drawn. Unrelated boxes are dimmed. */
  readonly selected?: string | undefined;
}

/**
 * Renders the map. Each box is a group with its ID in `data-id`. Colors and sizes are attributes, so the SVG also works
 * on pages that forbid inline styles.
 */
export function renderSvg(map: MapAnswer, { theme = 'light', selected }: SvgOptions = {}): string {
  const palette = palettes[theme];
  const draw = (shapes: readonly Shape[]): string =>
    shapes.map((shape) => shapeText(shape, palette)).join('');
  const { width, height, cluster, env, boxes, lanes } = map;
  const selection = selected === undefined ? null : selectionOf(map, selected);
  const dimmed = (id: string): string =>
    selection === null || selection.ids.has(id) ? '' : ' opacity="0.4"';
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${decimal(width)}" height="${decimal(height)}"` +
      ` viewBox="0 0 ${decimal(width)} ${decimal(height)}" xml:space="preserve"` +
      ` font-family="Helvetica, Arial, 'Liberation Sans', sans-serif">`,
    `<title>${escaped(`Map of ${cluster} / ${env}`)}</title>`,
    `<rect width="100%" height="100%" fill="${palette.page}"/>`,
    draw(headerShapes(map)),
    ...lanes.map((lane) => draw(laneShapes(lane))),
    draw(selection?.curves ?? []),
    ...boxes.map(
      (box) =>
        `<g data-id="${escaped(box.id)}"${dimmed(box.id)}><title>${escaped(`${box.name}: ${box.state}`)}</title>` +
        `${draw(boxShapes(box))}</g>`,
    ),
    draw(selection?.labels ?? []),
    '</svg>\n',
  ].join('\n');
}

function shapeText(shape: Shape, palette: Palette): string {
  if (shape.kind === 'text') return textElement(shape, palette);
  const { outline, fill, stroke, width = 1, isDashed = false } = shape;
  const paint = fill === undefined ? 'none' : palette[fill];
  const line = stroke === undefined ? '' : ` stroke="${palette[stroke]}" stroke-width="${width}"`;
  return `<path d="${outline}" fill="${paint}"${line}${isDashed ? ' stroke-dasharray="5 4"' : ''}/>`;
}

function textElement(shape: TextShape, palette: Palette): string {
  const { x, y, size, isBold, colour, lines, lineHeight } = shape;
  const weight = isBold ? ' font-weight="600"' : '';
  const spans = lines.map((line, place) => {
    const top = decimal(y + place * lineHeight);
    const length = fittedLength(line, shape);
    const fit =
      length === undefined
        ? ''
        : ` textLength="${decimal(length)}" lengthAdjust="spacingAndGlyphs"`;
    return `<tspan x="${decimal(x)}" y="${top}"${fit}>${escaped(line)}</tspan>`;
  });
  return `<text font-size="${size}"${weight} fill="${palette[colour]}">${spans.join('')}</text>`;
}

/** Characters that XML 1.0 cannot represent. They are replaced with the Unicode replacement character. */
// eslint-disable-next-line no-control-regex -- finding control characters is the point.
const impossible = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]|\p{Surrogate}/gu;

const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
};

function escaped(text: string): string {
  return text
    .replaceAll(impossible, '\ufffd')
    .replaceAll(/[&<>"'\t\n\r]/g, (one) => entities[one] ?? `&#${one.charCodeAt(0)};`);
}
