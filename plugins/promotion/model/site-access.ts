/** Gives a promoted site the access rules that it has in the source environment. */
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import type { ObjectOf } from '../../../crdt/kinds/kinds.ts';
import { isProblem, objectFromLeaves } from '../../../crdt/kinds/object.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { accessOfSites } from '../../sites/service.ts';
import { compose, type Fields } from './fields.ts';
import { siteNames } from './ledger.ts';
import { objectPath, ownerOf, placeOf } from './paths.ts';

interface Environments {
  readonly target: EnvView;
  /** Undefined if the changes come from a file or from another cluster. */
  readonly source: EnvView | undefined;
  /** The target's paths for sites. */
  readonly sites: ReadonlyMap<string, string>;
}

const fieldsOfRule = {
  allow: ['allow'],
  basicAuth: ['basicAuth'],
  forwardAuth: ['forwardAuth', 'authHeaders'],
} as const;

/**
 * Adds the rules that each new site has in the source now. A change set lacks those that were set after it was
 * published or that the site inherits, and below the feature level for them also `allow` and `basicAuth`.
 */
export function withAccessRules(steps: readonly Fields[], envs: Environments): readonly Fields[] {
  const originals = originalsOf(envs);
  const result = steps.map((step) => new Map(step));
  const sites = new Map(envs.target.sites);
  for (const site of newSites(envs.target, compose(steps))) {
    const owner = objectPath('site', site.name);
    const original = originals.get(owner);
    sites.set(site.name, site);
    if (original === undefined) continue;
    const step = result.findLast((one) => one.has(owner))!;
    const here = accessOfSites(sites.values()).get(site.name)!;
    for (const rule of ['allow', 'basicAuth', 'forwardAuth'] as const) {
      // A rule of the target's domain takes the place of one that the site only inherits.
      if (rule in original.inherited && here.rules.includes(rule)) continue;
      for (const field of original.rules.includes(rule) ? fieldsOfRule[rule] : []) {
        const value = original.site[field];
        if (value === undefined) continue;
        step.set(`${owner}/${field}`, [null, value]);
        sites.set(site.name, { ...sites.get(site.name)!, [field]: value });
      }
    }
  }
  return result;
}

/** Warns of new sites that lack a rule of the source, as after `--keep`, or whose rules there are unknown. */
export function openSiteWarnings(writes: Fields, envs: Environments): readonly string[] {
  const added = newSites(envs.target, writes);
  const [originals, all] = [
    originalsOf(envs),
    accessOfSites([...envs.target.sites.values(), ...added]),
  ];
  return added.flatMap(({ name }) => {
    const { rules } = all.get(name)!;
    const original = originals.get(objectPath('site', name));
    if (original === undefined)
      return rules.length > 0
        ? []
        : `site ${name} will be open to all clients, because the change set has no access rules for it; restrict it with \`trellis site add\``;
    const lost = original.rules.filter((rule) => !rules.includes(rule));
    return lost.length === 0
      ? []
      : `site ${name} will not be restricted by the ${listed(lost)} that it has in ${envs.source?.env}`;
  });
}

/** Returns the source's sites with their inherited rules, by their paths in the target. */
function originalsOf({ target, source, sites }: Environments): ReturnType<typeof accessOfSites> {
  if (source === undefined) return new Map();
  const names = new Map([...siteNames(target, source, sites)].map(([own, other]) => [other, own]));
  return new Map(
    [...accessOfSites(source.sites.values())].map(([name, access]) => {
      const path = objectPath('site', name);
      return [names.get(path) ?? path, access];
    }),
  );
}

/** Returns the valid sites that the fields create, in the order of their paths. */
function newSites(target: EnvView, fields: Fields): readonly ObjectOf<'site'>[] {
  return [...Map.groupBy(fields, ([path]) => ownerOf(path))].flatMap(([owner, own]) => {
    const { kind, name = '' } = placeOf(owner) ?? {};
    if (kind !== 'site' || fields.get(owner)?.[1] !== true || target.sites.has(name)) return [];
    const leaves = new Map<string, LeafValue>([
      ...own.flatMap(([path, [, to]]) =>
        path === owner || to === null ? [] : [[path.slice(owner.length), to] as const],
      ),
      ['/kind', kind],
      ['/name', name],
    ]);
    const site = objectFromLeaves('site', '' as ObjectId, leaves);
    return isProblem(site) ? [] : site;
  });
}
