/** Ties of one box: curves to the others, and a word on each that says how. */
import type { MapAnswer, MapBox, MapPlace, MapRelation } from './answer.ts';
import { widthOnScreen } from './helvetica.ts';
import { outlineOf, rectangle } from './shapes.ts';
import type { Shape } from './shapes.ts';
import { labelFont } from './sizes.ts';

/** On the other box, when the selected one is where the link begins, and where it ends. 'It' is the selected one. */
const words: Readonly<Record<MapRelation, readonly [from: string, to: string]>> = {
  runs: ['runs it', 'runs on it'],
  holds: ['holds it', 'held by it'],
  next: ['may take it', 'may move to it'],
  files: ['has its files', 'has files on it'],
  uses: ['needed by it', 'needs it'],
};

export interface Selection {
  /** Below the boxes. */
  readonly curves: readonly Shape[];
  /** Above them. */
  readonly labels: readonly Shape[];
  /** Ids of the selected box and of all that it is tied to. */
  readonly ids: ReadonlySet<string>;
}

/** Null: there is no such box. */
export function selectionOf(map: MapAnswer, id: string): Selection | null {
  const boxes = new Map(map.boxes.map((box) => [box.id, box]));
  const selected = boxes.get(id);
  if (selected === undefined) return null;
  const said = new Map<MapBox, string[]>();
  for (const { from, to, relation } of map.links) {
    if (from !== id && to !== id) continue;
    const other = boxes.get(from === id ? to : from);
    if (other === undefined) continue;
    const word = words[relation][from === id ? 0 : 1];
    said.set(other, [...(said.get(other) ?? []), word]);
  }
  return {
    curves: [...said.keys()].map((other) => curve(selected, other)),
    labels: [
      frame(selected),
      ...[...said].flatMap(([other, found]) => [frame(other), ...label(other, found.join(', '))]),
    ],
    ids: new Set([id, ...[...said.keys()].map((other) => other.id)]),
  };
}

function frame({ x, y, width, height }: MapPlace): Shape {
  return {
    kind: 'path',
    outline: rectangle(x, y, width, height, 6),
    stroke: 'accent',
    width: 2,
  };
}

/** From edge to edge where one is above the other; below both where they stand in one row. */
function curve(from: MapPlace, to: MapPlace): Shape {
  const isAbove = to.y + to.height <= from.y;
  const isBelow = to.y >= from.y + from.height;
  const [x1, x2] = [from.x + from.width / 2, to.x + to.width / 2];
  const y1 = isAbove ? from.y : from.y + from.height;
  const y2 = isBelow ? to.y : to.y + to.height;
  const turn = isAbove || isBelow ? (y1 + y2) / 2 : Math.max(y1, y2) + 36;
  const outline = outlineOf(['M', x1, y1], ['C', x1, turn, x2, turn, x2, y2]);
  return { kind: 'path', outline, stroke: 'accent', width: 2 };
}

/** On the upper edge of the box, to the right. */
function label({ x, y, width }: MapPlace, text: string): readonly Shape[] {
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
