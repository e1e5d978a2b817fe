/** A site with `service: trellis` publishes the API itself, unless a service from an earlier release has that name. */
export const apiService = 'trellis';
export const apiSiteLevel = 7;

interface Inputs {
  readonly sites?: readonly { readonly name: string; readonly service: string }[];
  readonly services: readonly { readonly name: string }[];
}

export function apiDomains(inputs: Inputs | undefined): readonly string[] {
  if (!inputs?.sites || inputs.services.some(({ name }) => name === apiService)) return [];
  return inputs.sites.filter(({ service }) => service === apiService).map(({ name }) => name);
}
