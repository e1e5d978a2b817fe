/** The map's dimensions in pixels, shared by the layout and drawing code. */
import type { Font } from './helvetica.ts';

export const boxWidth = 226;
export const padding = 12;
export const textWidth = boxWidth - 2 * padding;

/** The width of a status icon, including the gap after it. */
export const iconWidth = 20;

export const nameFont: Font = { size: 14, isBold: true };
export const laneFont: Font = { size: 12, isBold: true };
export const textFont: Font = { size: 12, isBold: false };
export const titleFont: Font = { size: 20, isBold: true };

export const labelFont: Font = { size: 11, isBold: true };

export const nameLine = 18;
export const textLine = 16;
export const stateLine = 20;
export const laneLine = 16;

/** The horizontal distance between the map's columns. All boxes align to these columns, whichever group they are in. */
export const columnStep = boxWidth + 24;
/** The padding between the border of a lane (a group of boxes) and the boxes inside it. */
export const laneEdge = 8;
export const rowGap = 12;
export const laneGap = 12;

export const margin = 24;
export const headHeight = 92;

export function laneWidth(columns: number): number {
  return (columns - 1) * columnStep + boxWidth + 2 * laneEdge;
}

export function widthOf(columns: number): number {
  return laneWidth(columns) + 2 * margin;
}
