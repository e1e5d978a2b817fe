/** The hosts that carry a site. Pure. */
import { compareText } from '../../../crdt/codec.ts';
import type { ResolvedSite } from '../../../crdt/sites/resolve.ts';

/** Sorted by name. A drained host goes on carrying its sites, because DNS still leads there. */
export function balancersOf<
  Host extends { readonly name: string; readonly roles: readonly string[] },
>({ role }: Pick<ResolvedSite, 'role'>, hosts: readonly Host[]): readonly Host[] {
  return hosts
    .filter(({ roles }) => roles.includes(role))
    .toSorted((a, b) => compareText(a.name, b.name));
}
