/**
 * Draws the relationships of the selected box on the map: a curve to each related box, and a label that names the
 * relationship.
 */
import type { MapAnswer, MapBox, MapBounds, MapRelation } from '../answers/map.ts';
import { widthOnScreen } from './helvetica.ts';
import { outlineOf, rectangle, type Shape, type Outline } from './shapes.ts';
import { labelFont } from './sizes.ts';

/**
 * The labels shown on a box that is related to the selected box, one for each direction of the relationship. In the
 * labels, 'it' means the selected box.
 */
const relationLabels: Readonly<Record<MapRelation, readonly [from: string, to: string]>> = {
  runs: ['runs it', 'runs on it'],
  holds: ['holds its lease', 'lease held by it'],
  next: ['failover host', 'can fail over to it'],
  files: ['has its files', 'has files on it'],
  uses: ['dependency', 'depends on it'],
};

export interface Selection {
  /** The curves, which are drawn behind the boxes. */
  readonly curves: readonly Shape[];
  /** The labels and highlights, which are drawn on top of the boxes. */
  readonly labels: readonly Shape[];
  /** The IDs of the selected box and all boxes linked to it. */
  readonly ids: ReadonlySet<string>;
}

/** Builds the shapes that highlight a box and its links. Returns null if the box does not exist. */
export function selectionOf(map: MapAnswer, id: string): Selection | null {
  const boxes = new Map(map.boxes.map((box) => [box.id, box]));
  const selected = boxes.get(id);
  if (selected === undefined) return null;
  const labelsByBox = new Map<MapBox, string[]>();
  for (const { from, to, relation } of map.links) {
    if (from !== id && to !== id) continue;
    const other = boxes.get(from === id ? to : from);
    if (other === undefined) continue;
    const word = relationLabels[relation][from === id ? 0 : 1];
    labelsByBox.set(other, [...(labelsByBox.get(other) ?? []), word]);
  }
  return {
    curves: [...labelsByBox.keys()].map((other) => curve(selected, other)),
    labels: [
      frame(selected),
      ...[...labelsByBox].flatMap(([other, found]) => [
        frame(other),
        ...label(other, found.join(', ')),
      ]),
    ],
    ids: new Set([id, ...[...labelsByBox.keys()].map((other) => other.id)]),
  };
}

function highlight(outline: Outline): Shape {
  return { kind: 'path', outline, stroke: 'accent', width: 2 };
}

function frame({ x, y, width, height }: MapBounds): Shape {
  return highlight(rectangle(x, y, width, height, 6));
}

/**
 * Connects two boxes. The curve joins their facing edges if one is above the other, and passes below both if they are
 * in the same row.
 */
function curve(from: MapBounds, to: MapBounds): Shape {
  const isAbove = to.y + to.height <= from.y;
  const isBelow = to.y >= from.y + from.height;
  const [x1, x2] = [from.x + from.width / 2, to.x + to.width / 2];
  const y1 = isAbove ? from.y : from.y + from.height;
  const y2 = isBelow ? to.y : to.y + to.height;
  const turn = isAbove || isBelow ? (y1 + y2) / 2 : Math.max(y1, y2) + 36;
  return highlight(outlineOf(['M', x1, y1], ['C', x1, turn, x2, turn, x2, y2]));
}

/** Draws a label on the top right edge of a box. */
function label({ x, y, width }: MapBounds, text: string): readonly Shape[] {
  const wide = widthOnScreen(text, labelFont) + 12;
  const left = x + width - wide - 8;
  return [
    { kind: 'path', outline: rectangle(left, y - 9, wide, 17, 4), fill: 'accent' },
    {
      kind: 'text',
      x: left + 6,
      y: y + 4,
      ...labelFont,
      colour: 'on-accent',
      lines: [text],
      lineHeight: 0,
      widthMax: wide - 12,
    },
  ];
}
