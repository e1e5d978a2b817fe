/** A route that a Compose file declares for another reverse proxy, in the terms of `trellis site add`. */
export interface Route {
  /** `DOMAIN` or `DOMAIN/path`, as the file has it. */
  readonly site: string;
  /** Inside the container. Undefined: the proxy detects it. */
  readonly port: string | undefined;
  readonly isPlainHttp: boolean;
  readonly allow?: readonly string[];
  /** Spoken by the service. Undefined: HTTP. */
  readonly protocol?: string | undefined;
  readonly isPrefixStripped?: boolean;
  /** Settings of the route that the suggested command does not reproduce. */
  readonly untranslated: readonly string[];
}

/** The labels or the environment variables of a service. */
export type Settings = ReadonlyMap<string, string>;

/** The items of a list that is separated by commas or spaces. */
export function itemsIn(text: string | undefined): string[] {
  return (text ?? '').split(/[\s,]+/).filter((item) => item !== '');
}
