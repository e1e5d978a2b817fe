import { listed } from './listed.ts';

/** A host that joined with `invite --hold` has no roles and no vote until an operator removes this metadata key. */
export const heldKey = 'trellis/held';

/** The first feature level at which every host knows the key. */
export const heldLevel = 7;

export function isHeld(meta: Readonly<Record<string, string>>): boolean {
  return (meta[heldKey] ?? '') !== '';
}

/**
 * Returns the advice for a role that too few hosts have. The roles of a held host are not in effect, so it may have
 * this one already. `otherwise` says how to assign the role.
 */
export function missingRoleAdvice(
  hosts: Iterable<{ readonly name: string; readonly meta: Readonly<Record<string, string>> }>,
  otherwise: string,
): string {
  const names = [...hosts].flatMap(({ name, meta }) => (isHeld(meta) ? name : [])).toSorted();
  if (names.length === 0) return otherwise;
  const [which, host] =
    names.length === 1
      ? [`the held host ${names[0]}`, names[0]]
      : [`one of the held hosts ${listed(names)}`, 'HOST'];
  return `if ${which} was given the role, accept it with \`trellis host ack ${host}\`; otherwise ${otherwise}`;
}
