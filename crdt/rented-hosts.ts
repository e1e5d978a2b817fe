/** A rented host is created by a provider and may be deleted automatically, so it gets no data and no vote. */

/** The metadata key whose value names the provider. */
export const providerKey = 'trellis/provider';

export function isRented({ meta }: { readonly meta?: Readonly<Record<string, string>> }): boolean {
  return Boolean(meta?.[providerKey]);
}
