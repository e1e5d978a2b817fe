/** A host that joined with `invite --hold` has no roles and no vote until an operator removes this metadata key. */
export const heldKey = 'trellis/held';

/** The first feature level at which every host knows the key. */
export const heldLevel = 7;

export function isHeld(meta: Readonly<Record<string, string>>): boolean {
  return (meta[heldKey] ?? '') !== '';
}
