/** Lists the resources that a stored object refers to, and names the grants that let a project use them. */
import { imageWithoutTag } from '../containers/image-name.ts';
import { isRegistrySecret } from '../containers/registries.ts';
import { pointerOf, segmentsOf, type LeafMap } from '../document/leaves.ts';
import type { Described } from '../kinds/field.ts';
import { objectKinds, tableOf } from '../kinds/kinds.ts';
import { memoized } from '../memoized.ts';
import type { Reference, RefersTo } from './references.ts';

export const projectRightsLevel = 8;

/** What `trellis project grant` can allow. Any other resource needs an operator who is not limited. */
export const grantKinds = ['domain', 'port', 'network', 'image', 'secret', 'service'] as const;

export type GrantKind = (typeof grantKinds)[number];

export function grantPointer(project: string, kind: GrantKind, name: string): string {
  return pointerOf('grants', project, kind, name);
}

/** Returns an image's name without its tag, in the one spelling that all of its equivalent forms have in common. */
export function repositoryOf(image: string): string {
  return imageWithoutTag(image).replace(/^((index\.)?docker\.io\/|localhost\/)?(library\/)?/i, '');
}

export function isSecretOf(project: string, name: string): boolean {
  return name.startsWith(`${project}.`) && !isRegistrySecret(name);
}

/** Lists what an object's name and fields refer to, even if it is incomplete, invalid or deleted. */
export function referencesIn(leaves: LeafMap): readonly Reference[] {
  const kind = objectKinds.find((one) => one === leaves.get('/kind'));
  if (kind === undefined) return [];
  const { fields, nameRefersTo } = tableOf(kind);
  const ofFields = [...leaves].flatMap(([pointer, value]) => {
    const [refersTo, key] = declarationAt(fields, segmentsOf(pointer));
    if (value === null || typeof refersTo !== 'function') return [];
    // An empty list still has its key.
    const texts = [value].flat().map(String);
    return (texts.length === 0 ? [''] : texts).flatMap((text) => refersTo(text, key));
  });
  return [...(nameRefersTo?.(String(leaves.get('/name') ?? '')) ?? []), ...ofFields];
}

const partsByLeaf = memoized(
  (parts: Described) =>
    new Map(Object.entries(parts).map(([key, part]) => [part.leaf ?? key, part])),
);

function declarationAt(
  parts: Described,
  [first, ...rest]: readonly string[],
): readonly [RefersTo, key: string] {
  const part = partsByLeaf(parts).get(first ?? '');
  if (part?.refersTo !== 'parts') return [part?.refersTo ?? 'none', rest[0] ?? ''];
  // The items of a list are stored under their names.
  return declarationAt(part.form.parts ?? {}, part.form.isList ? rest.slice(1) : rest);
}
