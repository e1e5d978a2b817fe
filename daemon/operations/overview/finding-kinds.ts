/** Kinds of findings that are informational. They need no acknowledgement and do not affect the exit code. */

export const underWayKind = 'under-way';
export const noteKind = 'note';

export function isInformational({ kind }: { readonly kind: unknown }): boolean {
  return kind === underWayKind || kind === noteKind;
}
