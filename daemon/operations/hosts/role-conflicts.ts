/** Decides which roles a host can get in addition to its own. */
import type { EnvView, HostView } from '../../../crdt/model.ts';
import type { InfoAnswer } from '../../answers/cluster.ts';

type Host = Pick<HostView, 'name' | 'roles'>;

/** Returns why the host cannot get these roles, or null. */
export function roleConflict(
  { roles }: EnvView,
  host: Host,
  added: readonly string[],
): string | null {
  const assigned = [...new Set([...host.roles, ...added])];
  const dedicated = assigned.find((name) => roles.get(name)?.isDedicated === true);
  if (dedicated !== undefined && assigned.length > 1)
    return `role ${dedicated} is dedicated, but ${host.name} would have the roles ${assigned.join(', ')}`;
  const all = new Set(assigned.flatMap((name) => [name, ...(roles.get(name)?.includes ?? [])]));
  for (const name of all) {
    const rival = roles.get(name)?.conflicts?.find((other) => other !== name && all.has(other));
    if (rival !== undefined)
      return `role ${name} conflicts with role ${rival}, but ${host.name} would have both`;
  }
  return null;
}

/** Picks the roles for `role add --all-but`. Dedicated roles come last, so that one of them does not exclude all others. */
export function compatibleRoles(
  view: EnvView,
  host: Host,
  wanted: readonly string[],
): { readonly added: readonly string[]; readonly warnings: readonly string[] } {
  const rank = (name: string): number => Number(view.roles.get(name)?.isDedicated === true);
  const [added, warnings]: [string[], string[]] = [[], []];
  for (const name of wanted.toSorted((a, b) => rank(a) - rank(b))) {
    const reason = roleConflict(view, host, [...added, name]);
    if (reason === null) added.push(name);
    else warnings.push(`skipped role ${name}: ${reason}`);
  }
  return { added, warnings };
}

export function roleChoices(
  view: EnvView,
  host: Host,
): Required<Pick<InfoAnswer, 'availableRoles' | 'unavailableRoles'>> {
  const others = [...view.roles.keys()].filter((name) => !host.roles.includes(name)).toSorted();
  const found = others.map((name) => [name, roleConflict(view, host, [name]) ?? ''] as const);
  return {
    availableRoles: found.flatMap(([name, reason]) => (reason ? [] : name)),
    unavailableRoles: Object.fromEntries(found.filter(([, reason]) => reason)),
  };
}
