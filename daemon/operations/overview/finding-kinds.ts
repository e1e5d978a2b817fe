/** Kinds of findings that only inform. They need no acknowledgement, and do not count for the exit code. */

export const underWayKind = 'under-way';
export const noteKind = 'note';

export function isInformational({ kind }: { readonly kind: unknown }): boolean {
  return kind === underWayKind || kind === noteKind;
}
