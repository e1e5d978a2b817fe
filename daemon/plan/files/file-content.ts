/**
 * Renders a config file for one host. The content depends only on the plan and on the host's name and metadata. All
 * functions in this module are pure.
 */
import { bodyFor, type ResolvedInputs, type ResolvedFile } from '../../../crdt/files/model.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { serviceHost } from '../render/render-routes.ts';
import { renderTemplate, namesIn } from './liquid.ts';
import { itemCost } from './template-cost.ts';
import type { SecretRef } from '../../../crdt/files/secrets.ts';
import type { SecretContent } from '../../../plugins/secrets-api.ts';
import { knownNames, resolveName } from '../../../crdt/files/references.ts';
import { memoized } from '../../../crdt/memoized.ts';

export interface TemplateHost {
  readonly env: string;
  readonly name: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly lists?: readonly (readonly [name: string, members: readonly object[]])[];
}

/**
 * The result of rendering a config file: its text, the hash of separately stored contents, or an error message
 * (`fault`) that names the file and the host.
 */
export type Content =
  | { readonly text: string }
  | { readonly blob: Hash }
  | { readonly fault: string };

/** A rendered config file and the cost of rendering it (`work`), in the units of `template-cost.ts`. */
interface RenderedFile {
  readonly content: Content;
  readonly work: number;
}

/**
 * The maximum number of rendered files that are cached for one set of template inputs. The cache is cleared when it is
 * full.
 */
const keptMax = 1_000;
/**
 * Caches rendered config files, because each host recomputes its desired state frequently. The template inputs used as
 * keys are immutable, so entries never become stale.
 */
const known = memoized((_given: ResolvedInputs) => new Map<string, RenderedFile>());

export function contentOf(file: ResolvedFile, given: ResolvedInputs, host: TemplateHost): Content {
  return renderFileCached(file, given, host).content;
}

export function renderFileCached(
  file: ResolvedFile,
  given: ResolvedInputs,
  host: TemplateHost,
): RenderedFile {
  const own = known(given);
  const key = JSON.stringify([file.name, host.env, host.name, host.meta, host.lists]);
  const made = own.get(key) ?? renderFile(file, given, host);
  if (own.size >= keptMax) own.clear();
  own.set(key, made);
  return made;
}

function renderFile(file: ResolvedFile, given: ResolvedInputs, host: TemplateHost): RenderedFile {
  const plain = (content: Content): RenderedFile => ({ content, work: 0 });
  const body = bodyFor(file, host.meta);
  if (body === null)
    return plain({
      fault: `file ${file.name} has no variant for ${host.name} and no default content`,
    });
  const { template, content = '', blob } = body;
  if (blob !== undefined) return plain({ blob });
  if (template === undefined) return plain({ text: content });
  const filled = renderTemplate(
    template,
    scopeOf(given, host, ({ name }) => `(secret ${name})`),
  );
  const work = filled.work + (given.values.length + given.services.length) * 2 * itemCost;
  if ('text' in filled.content) return { content: filled.content, work };
  const fault = `file ${file.name} cannot be rendered for ${host.name}, ${filled.content.fault}`;
  return { content: { fault }, work };
}

/** Returns the secrets that a template uses. Only the secrets plugin can render such a template for a container or host. */
export function secretsInTemplate(
  template: string,
  { secrets = [] }: ResolvedInputs,
): readonly SecretRef[] {
  const found = secrets.length === 0 ? null : namesIn(template);
  if (found === null || 'fault' in found) return [];
  const known = { ...knownNames([], secrets), services: new Map() };
  const names = found.names.flatMap(({ parts }) => {
    const meant = resolveName(parts, known);
    return 'fault' in meant ? [] : [...meant.values, ...(meant.secrets ?? [])];
  });
  return secrets.filter(({ name }) => names.includes(name));
}

/** Renders a template with the values of its secrets, or returns null if that fails. The result is never cached. */
export function renderWithSecrets(
  { text, given, host }: NonNullable<SecretContent['template']>,
  secrets: readonly SecretRef[],
  valueOf: (secret: SecretRef) => string,
): string | null {
  const { content } = renderTemplate(text, scopeOf({ ...given, secrets }, host, valueOf));
  return 'text' in content ? content.text : null;
}

type Tree = Record<string, unknown>;

/** Creates an object without a prototype, so that names such as `constructor` are ordinary keys. */
function bare(pairs: Iterable<readonly [string, unknown]> = []): Tree {
  return Object.setPrototypeOf(Object.fromEntries(pairs), null) as Tree;
}

function scopeOf(
  { values, services, secrets = [] }: Omit<ResolvedInputs, 'files'>,
  { env, name, meta, lists = [] }: TemplateHost,
  valueOf: (secret: SecretRef) => string,
): object {
  const known = services.map(({ name: service, ports }) => {
    const host = serviceHost(service, env);
    return [service, { host, address: host, ports: bare(ports) }] as const;
  });
  const sorted = Object.entries(meta).toSorted(([a], [b]) => (a < b ? -1 : 1));
  const pairsOf = (all: readonly SecretRef[]) =>
    all.map((one) => [one.name, valueOf(one)] as const);
  return {
    config: treeOf([...values, ...pairsOf(secrets.filter(({ isConfig }) => isConfig))]),
    // A name with dots works both as `secret.a.b` and as `secret['a.b']`.
    secret: bare([...pairsOf(secrets), ...Object.entries(treeOf(pairsOf(secrets)))]),
    ...treeOf(lists, bare([['services', bare(known)]])),
    host: { name, meta: bare(sorted) },
  };
}

/**
 * Nests dotted value names, so that 'shop.currency' becomes `currency` inside `shop`. If concurrent changes also
 * created a plain value named `shop`, that value is ignored.
 */
function treeOf(values: Iterable<readonly [string, unknown]>, root = bare()): Tree {
  for (const [name, text] of values) {
    const groups = name.split('.');
    const last = groups.pop() ?? '';
    let tree = root;
    for (const group of groups) {
      if (typeof tree[group] !== 'object' || tree[group] === null) tree[group] = bare();
      tree = tree[group] as Tree;
    }
    // Convert 'false' to a boolean, because Liquid conditions treat every string as true.
    tree[last] = text === 'false' ? false : text;
  }
  return root;
}

/**
 * Returns an error if the file's owner is neither numeric nor root, or null if it is valid. The host cannot resolve
 * user names that are defined inside a container.
 */
export function ownerError({ name, owner }: ResolvedFile): string | null {
  const strange = owner.split(':').find((part) => !/^(\d+|root)$/.test(part));
  if (strange === undefined) return null;
  return `file ${name} is mounted into containers, so its owner must be a numeric ID, not ${strange}: run \`id ${strange}\` in the image to find it`;
}
