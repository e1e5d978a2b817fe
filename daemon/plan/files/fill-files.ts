/** The content that a file has on one host. It follows from the plan and from that host's name and metadata alone. Pure. */
import { bodyFor } from '../../../crdt/files/model.ts';
import type { Given, GivenFile } from '../../../crdt/files/model.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { serviceHost } from '../render-routes.ts';
import { fill } from './liquid.ts';
import { itemCost } from './template-cost.ts';

export interface FillingHost {
  readonly env: string;
  readonly name: string;
  readonly meta: Readonly<Record<string, string>>;
}

/** `fault`: a sentence that names file and host. */
export type Content =
  | { readonly text: string }
  | { readonly blob: Hash }
  | { readonly fault: string };

/** `work`: the cost of rendering, in the units of `template-cost.ts`. */
interface Made {
  readonly content: Content;
  readonly work: number;
}

/** Hosts that are asked about with one copy, before all of them are forgotten. */
const keptMax = 1_000;
/** A copy never changes once it is made, and the view of a host is asked for again and again. */
const known = new WeakMap<Given, Map<string, Made>>();

export function contentOf(file: GivenFile, given: Given, host: FillingHost): Content {
  return madeFor(file, given, host).content;
}

export function madeFor(file: GivenFile, given: Given, host: FillingHost): Made {
  const own = known.get(given) ?? new Map<string, Made>();
  known.set(given, own);
  const key = JSON.stringify([file.name, host.env, host.name, host.meta]);
  const made = own.get(key) ?? make(file, given, host);
  if (own.size >= keptMax) own.clear();
  own.set(key, made);
  return made;
}

function make(file: GivenFile, given: Given, host: FillingHost): Made {
  const plain = (content: Content): Made => ({ content, work: 0 });
  const body = bodyFor(file, host.meta);
  if (body === null)
    return plain({
      fault: `file ${file.name} has no variant for ${host.name}, and no text of its own`,
    });
  const { template, content = '', blob } = body;
  if (blob !== undefined) return plain({ blob });
  if (template === undefined) return plain({ text: content });
  const filled = fill(template, scopeOf(given, host));
  const work = filled.work + (given.values.length + given.services.length) * 2 * itemCost;
  if ('text' in filled.content) return { content: filled.content, work };
  const fault = `file ${file.name} cannot be filled in for ${host.name}, ${filled.content.fault}`;
  return { content: { fault }, work };
}

type Tree = Record<string, unknown>;

/** Without a prototype, any word is a key like all others. */
function bare(pairs: Iterable<readonly [string, unknown]> = []): Tree {
  const tree = Object.create(null) as Tree;
  for (const [key, value] of pairs) tree[key] = value;
  return tree;
}

function scopeOf({ values, services }: Given, { env, name, meta }: FillingHost): object {
  const known = services.map(({ name: service, ports }) => {
    const host = serviceHost(service, env);
    return [service, { host, address: host, ports: bare(ports) }] as const;
  });
  const sorted = Object.entries(meta).toSorted(([a], [b]) => (a < b ? -1 : 1));
  return { config: treeOf(values), services: bare(known), host: { name, meta: bare(sorted) } };
}

/** 'shop.currency' is `currency` in `shop`. Where a merge has left a value `shop` beside it, the group wins. */
function treeOf(values: Given['values']): Tree {
  const root = bare();
  for (const [name, text] of values) {
    const groups = name.split('.');
    const last = groups.pop() ?? '';
    let tree = root;
    for (const group of groups) {
      if (typeof tree[group] !== 'object' || tree[group] === null) tree[group] = bare();
      tree = tree[group] as Tree;
    }
    // Liquid takes every text for true.
    tree[last] = text === 'false' ? false : text;
  }
  return root;
}

/** Containers have users of their own, whose names no host knows. Null: the owner fits. */
export function ownerFault({ name, owner }: GivenFile): string | null {
  const strange = owner.split(':').find((part) => !/^(\d+|root)$/.test(part));
  if (strange === undefined) return null;
  return `file ${name} goes into containers, so its owner must be a number, not ${strange}: \`id ${strange}\` in the image tells it`;
}
