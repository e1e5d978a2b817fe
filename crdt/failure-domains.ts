/** Finds the failure domain of a host: the site, such as a data center, whose hosts can fail together. */

/** The metadata keys that name a host's site. The first one that a host has counts. */
export const failureDomainKeys = ['location', 'dc', 'site', 'zone', 'rack'] as const;

/** Returns the name of a host's site, or '' if its metadata names none. */
export function failureDomainOf({
  meta,
}: {
  readonly meta: Readonly<Record<string, string>>;
}): string {
  return failureDomainKeys.map((key) => meta[key] ?? '').find((value) => value !== '') ?? '';
}

/** Whether voters are spread over sites. A host with a release before level 9 would keep undoing that. */
export function maySpreadVoters(hosts: readonly { readonly level?: number }[]): boolean {
  return hosts.every(({ level = 0 }) => level >= 9);
}
