/** Response types for catalogs and templates. These are a stable API: add fields, but never change or remove one. */
import type { VariableNeed } from '../../daemon/answers/project-needs.ts';

export interface CatalogRow {
  readonly name: string;
  readonly url: string;
  readonly branch: string;
  readonly path: string;
  /** The commit whose templates the cluster has. */
  readonly commit: string;
  readonly count: number;
}

export interface TemplateRow {
  /** CATALOG/NAME. */
  readonly name: string;
  readonly description: string;
  readonly category: string;
  readonly tags: readonly string[];
  /** The application's documentation, or ''. */
  readonly url: string;
}

export interface TemplateList {
  readonly catalogs: readonly (CatalogRow & { readonly problem: string | null })[];
  readonly templates: readonly TemplateRow[];
  /** Set if the word was the name of a template. */
  readonly details?: TemplateDetails;
}

export interface TemplateDetails extends TemplateRow {
  readonly images: readonly string[];
  /** Generated values are suggestions, which `import` uses only if they are passed with `--set`. */
  readonly variables: readonly VariableNeed[];
  /** The addresses that need a domain. `--domain DOMAIN` sets the first, and `--domain NAME=DOMAIN` any. */
  readonly addresses: readonly {
    readonly name: string;
    readonly service: string;
    readonly domain: string | null;
  }[];
  /** Null unless the project was made from this template. */
  readonly tls: 'acme' | 'off' | null;
}

/** Whether the argument of `trellis import` has the form CATALOG/NAME. */
export function isTemplateName(name: string): boolean {
  return /^[a-z0-9-]+\/[\w.-]+$/.test(name) && !/\.(ya?ml|json)$/.test(name);
}

/** Returns the default for a further address, which a wildcard DNS record covers together with the first. */
export function siblingDomain(first: string, address: string): string {
  const label = address.toLowerCase().replaceAll(/[^a-z0-9]+/g, '-');
  return first.split('.').length > 2 ? `${label}-${first}` : `${label}.${first}`;
}
