/** Helpers for RFC 6901 JSON pointers, which address fields in the configuration document. */
import type { LeafValue } from './leaves.ts';

export function pointerOf(...segments: readonly string[]): string {
  return segments.map((segment) => `/${escapeSegment(segment)}`).join('');
}

/** Splits a pointer into unescaped segments. Returns an empty list if the string is not a pointer. */
export function segmentsOf(pointer: string): string[] {
  if (!pointer.startsWith('/')) return [];
  const segments = pointer.slice(1).split('/');
  if (!pointer.includes('~')) return segments;
  return segments.map((segment) => segment.replaceAll('~1', '/').replaceAll('~0', '~'));
}

/** Whether two values of a configuration field are equal. Lists are compared by content. */
export function equalLeaves(a: LeafValue, b: LeafValue): boolean {
  if (a === b) return true;
  return Array.isArray(a) && Array.isArray(b) && JSON.stringify(a) === JSON.stringify(b);
}

function escapeSegment(segment: string): string {
  return segment.includes('~') || segment.includes('/')
    ? segment.replaceAll('~', '~0').replaceAll('/', '~1')
    : segment;
}
