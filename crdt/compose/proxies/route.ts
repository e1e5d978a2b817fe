/** A route that a Compose file declares for another reverse proxy, expressed as options of `trellis site add`. */
export interface Route {
  /** `DOMAIN` or `DOMAIN/path`, as written in the file. */
  readonly site: string;
  /** The container port, or undefined if the proxy detects it automatically. */
  readonly port: string | undefined;
  readonly isPlainHttp: boolean;
  readonly allow?: readonly string[];
  /** The protocol that the service speaks. Defaults to HTTP. */
  readonly protocol?: string | undefined;
  readonly isPrefixStripped?: boolean;
  /** Settings of the route that the suggested command does not reproduce. */
  readonly untranslated: readonly string[];
}

/** The labels or the environment variables of a service. */
export type Settings = ReadonlyMap<string, string>;

/** Splits a list at commas and spaces. */
export function itemsIn(text: string | undefined): string[] {
  return (text ?? '').split(/[\s,]+/).filter((item) => item !== '');
}
