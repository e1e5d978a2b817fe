/**
 * Renders a map as a PDF with searchable text. It uses only paths and the built-in Helvetica font. The output is pure
 * ASCII, so character offsets equal byte offsets.
 */
import type { MapAnswer } from '../answers/map.ts';
import { isPrintableAscii, escapeForPdf, winAnsiCode } from './helvetica.ts';
import { palettes, type Color } from './palette.ts';
import type { Paper } from './layout.ts';
import { boxShapes, headerShapes, laneShapes } from './scene.ts';
import { decimal, type PathShape, type TextShape } from './shapes.ts';
import { widthOf } from './sizes.ts';

export interface Format extends Paper {
  /** The page size in points, in landscape orientation. */
  readonly width: number;
  readonly height: number;
  /** The number of points per pixel, which makes the text about 7.7 points high. */
  readonly scale: number;
}

/** The unprintable page border, in points. The map adds its own margin. */
const edge = 11;

export const formats: Readonly<Record<'a4' | 'a3', Format>> = {
  a4: formatOf(842, 595, 5),
  a3: formatOf(1191, 842, 7),
};

function formatOf(width: number, height: number, columns: number): Format {
  const scale = (width - 2 * edge) / widthOf(columns);
  return { width, height, scale, columns, heightMax: (height - 2 * edge) / scale };
}

export function renderPdf(pages: readonly MapAnswer[], format: Format): string {
  const { cluster = '', env = '', at = '' } = pages[0] ?? {};
  const contents = pages.map((page, place) =>
    renderPage(page, `, page ${place + 1} of ${pages.length}`, format),
  );
  const first = 6;
  const kids = contents.map((_, place) => `${first + 2 * place} 0 R`).join(' ');
  const font = (name: string): string =>
    `<< /Type /Font /Subtype /Type1 /BaseFont /${name} /Encoding /WinAnsiEncoding >>`;
  return assemblePdf([
    '<< /Type /Catalog /Pages 2 0 R /Lang (en) /ViewerPreferences << /DisplayDocTitle true >> >>',
    `<< /Type /Pages /Kids [${kids}] /Count ${pages.length} /MediaBox [0 0 ${format.width} ${format.height}]` +
      ' /Resources << /Font << /F0 3 0 R /F1 4 0 R >> >> >>',
    font('Helvetica'),
    font('Helvetica-Bold'),
    `<< /Title ${utf16String(`Map of ${cluster} / ${env}`)} /Producer (Trellis)` +
      ` /CreationDate (D:${at.replaceAll(/\D/g, '').slice(0, 14)}Z) >>`,
    ...contents.flatMap((content, place) => [
      `<< /Type /Page /Parent 2 0 R /Contents ${first + 2 * place + 1} 0 R >>`,
      `<< /Length ${content.length} >>\nstream\n${content}\nendstream`,
    ]),
  ]);
}

/**
 * Assembles the PDF file. Objects are numbered from 1; the first is the catalog and the fifth is the document
 * information.
 */
function assemblePdf(objects: readonly string[]): string {
  let text = '%PDF-1.7\n';
  const places = objects.map((object, i) => {
    const place = text.length;
    text += `${i + 1} 0 obj\n${object}\nendobj\n`;
    return `${String(place).padStart(10, '0')} 00000 n \n`;
  });
  const size = objects.length + 1;
  return (
    `${text}xref\n0 ${size}\n0000000000 65535 f \n${places.join('')}` +
    `trailer\n<< /Size ${size} /Root 1 0 R /Info 5 0 R >>\nstartxref\n${text.length}\n%%EOF\n`
  );
}

function renderPage(map: MapAnswer, note: string, format: Format): string {
  // A page needs shrinking only if a name is so long that its box is taller than the page.
  const scale = Math.min(format.scale, (format.height - 2 * edge) / map.height);
  const shapes = [...map.lanes.flatMap(laneShapes), ...map.boxes.flatMap(boxShapes)];
  const hasNumbers = shapes.some(
    (shape) => shape.kind === 'text' && shape.lines.some(hasMissingGlyphs),
  );
  const more = hasNumbers ? '; \\u{…} is the code point of a character missing from this font' : '';
  // Flip the coordinates so that the origin is at the top left, as on a screen.
  const zoom = scale.toFixed(4);
  const turned = `${zoom} 0 0 -${zoom} ${edge} ${format.height - edge}`;
  const all = [...headerShapes(map, note + more), ...shapes];
  const drawn = all.map((shape) => (shape.kind === 'text' ? renderText(shape) : renderPath(shape)));
  return [`${turned} cm`, ...drawn].join('\n');
}

const operators: Readonly<Record<string, string>> = { M: 'm', L: 'l', C: 'c', Z: 'h' };

function renderPath({ outline, fill, stroke, width = 1, isDashed = false }: PathShape): string {
  const steps = [...outline.matchAll(/([MLCZ])([^MLCZ]*)/g)].map(
    ([, word = '', numbers = '']) => `${numbers} ${operators[word]}`,
  );
  const paint = fill === undefined ? 'S' : stroke === undefined ? 'f' : 'B';
  return [
    ...(fill === undefined ? [] : [`${rgb(fill)} rg`]),
    ...(stroke === undefined
      ? []
      : [`${rgb(stroke)} RG ${width} w [${isDashed ? '5 4' : ''}] 0 d`]),
    ...steps,
    paint,
  ].join(' ');
}

function rgb(colour: Color): string {
  const digits = palettes.light[colour].slice(1).match(/../g) ?? [];
  return digits.map((pair) => decimal(parseInt(pair, 16) / 255)).join(' ');
}

/**
 * Draws text. Wrapped text and text with missing characters get an ActualText entry, so that search and copy find the
 * original.
 */
function renderText({ x, y, size, isBold, colour, lines, lineHeight }: TextShape): string {
  const drawnLines = lines.map(
    (line, place) =>
      `1 0 0 -1 ${decimal(x)} ${decimal(y + place * lineHeight)} Tm ${winAnsiString(line)} Tj`,
  );
  const text = `BT /F${isBold ? 1 : 0} ${size} Tf ${rgb(colour)} rg ${drawnLines.join(' ')} ET`;
  const isBroken = lines.slice(0, -1).some((line) => !line.endsWith(' '));
  if (!isBroken && !lines.some(hasMissingGlyphs)) return text;
  return `/Span << /ActualText ${utf16String(lines.join(''))} >> BDC ${text} EMC`;
}

function hasMissingGlyphs(line: string): boolean {
  return escapeForPdf(line) !== line;
}

function winAnsiString(text: string): string {
  if (isPrintableAscii(text)) return `(${text.replaceAll(/[()\\]/g, '\\$&')})`;
  const letters = Array.from(escapeForPdf(text), (letter) => {
    if (/[()\\]/.test(letter)) return `\\${letter}`;
    const code = winAnsiCode(letter);
    return code < 0x7f ? letter : `\\${code.toString(8)}`;
  });
  return `(${letters.join('')})`;
}

function utf16String(text: string): string {
  return `<feff${Buffer.from(text, 'utf16le').swap16().toString('hex')}>`;
}
