/**
 * Positions the cluster map's boxes and lanes (framed groups of boxes) on a grid of columns, and splits them into pages
 * for printing.
 */
import type { MapBox, MapLane } from '../answers/map.ts';
import type { BoxText } from './box-text.ts';
import {
  boxWidth,
  columnStep,
  headHeight,
  laneEdge,
  laneGap,
  laneLine,
  margin,
  nameLine,
  padding,
  rowGap,
  stateLine,
  textLine,
  laneWidth,
} from './sizes.ts';

/** A lane (a titled group of boxes on the map) that has not been positioned yet. */
export interface Block {
  readonly name: string;
  readonly titleFor: (text: string, width: number) => readonly string[];
  readonly boxes: readonly BoxText[];
}

export interface Sheet {
  readonly lanes: readonly MapLane[];
  readonly boxes: readonly MapBox[];
  readonly height: number;
}

interface Row {
  readonly boxes: readonly BoxText[];
  readonly height: number;
}

interface Framed {
  readonly block: Block;
  readonly columns: number;
  readonly title: readonly string[];
  readonly rows: readonly Row[];
}

/** One or more lanes (groups of boxes) placed side by side. If there are several, each has only one row of boxes. */
type Shelf = readonly Framed[];

/**
 * Lays out the sections of the map on one page, or on several if they are taller than `heightMax`. Each section starts
 * below the previous one.
 */
export function sheetsOf(
  sections: readonly (readonly Block[])[],
  { columns, heightMax = Infinity }: { readonly columns: number; readonly heightMax?: number },
): readonly Sheet[] {
  const whole = heightMax - headHeight - margin;
  let page: Shelf[] = [];
  let spaceLeft = whole;
  const pages = [page];
  for (const shelf of sections.flatMap((blocks) => shelvesOf(blocks, columns))) {
    for (let rest: Shelf = shelf; ;) {
      const [now, later] = cut(rest, spaceLeft, page.length === 0);
      if (now !== null) {
        page.push(now);
        spaceLeft -= heightOf(now) + laneGap;
      }
      if (later === null) break;
      [page, spaceLeft, rest] = [[], whole, later];
      pages.push(page);
    }
  }
  return pages.map(placed);
}

/** Places small lanes (groups of boxes) side by side until the grid's columns are used up. */
function shelvesOf(blocks: readonly Block[], columns: number): readonly Shelf[] {
  const shelves: Framed[][] = [];
  let free = 0;
  for (const block of blocks) {
    const framed = framedOf(block, Math.min(columns, block.boxes.length));
    if (framed.columns > free) {
      shelves.push([]);
      free = columns;
    }
    shelves.at(-1)?.push(framed);
    free -= framed.columns;
  }
  return shelves;
}

function framedOf(block: Block, columns: number): Framed {
  const { name, boxes, titleFor } = block;
  const rows: Row[] = [];
  for (let at = 0; at < boxes.length; at += columns) {
    const row = boxes.slice(at, at + columns);
    rows.push({ boxes: row, height: Math.max(...row.map(boxHeight)) });
  }
  return { block, columns, rows, title: titleFor(name, laneWidth(columns) - 2 * padding) };
}

function boxHeight({ title, linesMax }: BoxText): number {
  return 2 * padding + title.length * nameLine + stateLine + linesMax * textLine;
}

type Cut = readonly [now: Shelf | null, later: Shelf | null];

/**
 * Splits a horizontal band of the map into the part that fits on this page and the part for the next page. An empty
 * page always gets at least one row of boxes.
 */
function cut(shelf: Shelf, spaceLeft: number, isEmpty: boolean): Cut {
  if (heightOf(shelf) <= spaceLeft) return [shelf, null];
  const [lane] = shelf;
  if (lane === undefined || shelf.length > 1) return isEmpty ? [shelf, null] : [null, shelf];
  const { block, columns, rows } = lane;
  const upTo = (count: number): Shelf => [{ ...lane, rows: rows.slice(0, count) }];
  let count = rows.length - 1;
  while (count > 0 && heightOf(upTo(count)) > spaceLeft) count--;
  if (isEmpty) count = Math.max(1, count);
  if (count === 0) return [null, shelf];
  if (count === rows.length) return [shelf, null];
  const title = block.titleFor(`${block.name}, continued`, laneWidth(columns) - 2 * padding);
  return [upTo(count), [{ ...lane, title, rows: rows.slice(count) }]];
}

function heightOf(shelf: Shelf): number {
  return Math.max(
    ...shelf.map(
      ({ title, rows }) =>
        titleHeight(title) +
        rows.reduce((sum, { height }) => sum + height + rowGap, -rowGap) +
        laneEdge,
    ),
  );
}

function titleHeight(title: readonly string[]): number {
  return laneEdge + title.length * laneLine + laneEdge;
}

function placed(shelves: readonly Shelf[]): Sheet {
  const lanes: MapLane[] = [];
  const boxes: MapBox[] = [];
  let y = headHeight;
  for (const shelf of shelves) {
    const height = heightOf(shelf);
    let x = margin;
    for (const { block, columns, title, rows } of shelf) {
      // Lanes (groups of boxes) that stand side by side have one row each. Stretch that row so that they all have the
      // same height.
      const whole = height - titleHeight(title) - laneEdge;
      lanes.push({ name: block.name, title, x, y, width: laneWidth(columns), height });
      let top = y + titleHeight(title);
      for (const row of rows) {
        const size = { width: boxWidth, height: shelf.length === 1 ? row.height : whole };
        for (const [column, { linesMax: _, ...box }] of row.boxes.entries()) {
          const left = x + laneEdge + column * columnStep;
          boxes.push({ ...box, lane: block.name, x: left, y: top, ...size });
        }
        top += size.height + rowGap;
      }
      x += columns * columnStep;
    }
    y += height + laneGap;
  }
  return { lanes, boxes, height: y - laneGap + margin };
}
