/** The sites of a file against its services, and against the sites and services that are there already. */
import type { SaidLists } from '../kinds/kinds.ts';
import type { ImageEntry } from '../model.ts';
import { siteFaults } from '../sites/site-faults.ts';
import type { SiteSurroundings } from '../sites/site-faults.ts';
import { readSiteName } from '../sites/site-name.ts';
import type { SiteSettings } from '../sites/site.ts';
import { nearest } from './file-tree.ts';
import type { FileErrors, FileNode } from './file-tree.ts';
import { keysIn, locate, pathOf } from './locate.ts';

type KnownService = NonNullable<ReturnType<SiteSurroundings['service']>>;

/** An `EnvView` fits. */
export interface AroundSites {
  readonly services: ReadonlyMap<string, object>;
  readonly images?: ReadonlyMap<string, ImageEntry>;
  readonly siteSettings?: SiteSettings | undefined;
}

/** Faults between its sites and those of other files are found when the file is applied. */
export function checkSites(
  file: SaidLists,
  tree: FileNode,
  errors: FileErrors,
  existing: AroundSites | undefined,
): void {
  if (file.sites === undefined) return;
  const keys = writtenNames(tree, errors);
  const services = new Map((existing?.services ?? []) as Iterable<[string, KnownService | null]>);
  // A service with errors is not in `file`; a site of it must not be called wrong for that.
  for (const name of keysIn(tree, 'services')) services.set(name, null);
  for (const service of file.services) {
    const ports = (service.ports ?? []).map(
      (port) => ({ protocol: 'tcp', expose: 'members', ...port }) as const,
    );
    services.set(service.name, { ...service, ports });
  }
  const faults = siteFaults(file.sites, {
    service: (name) => services.get(name),
    image: (reference) => existing?.images?.get(reference),
    settings: existing?.siteSettings ?? {},
  });
  for (const { site, field, words } of faults) {
    const where = ['sites', keys.get(site) ?? site, ...(field === null ? [] : [field])];
    const service = file.sites.find(({ name }) => name === site)?.service ?? '';
    const isMissing = field === 'service' && !services.has(service);
    const near = isMissing && errors.count < 20 ? meant(service, [...services.keys()]) : null;
    const hint = near === null ? '' : `; did you mean ${near}?`;
    errors.add(locate(tree, where), pathOf(where), `${pathOf(where)}: ${words}${hint}`);
  }
}

/** People name a service of a Compose project by one half of `PROJECT-NAME`. */
function meant(typed: string, names: readonly string[]): string | null {
  const whole = names.find((name) => name.endsWith(`-${typed}`) || name.startsWith(`${typed}-`));
  return whole ?? nearest(typed, names);
}

/** By the name of each site, how the file writes it. Two ways of writing one name are reported. */
function writtenNames(tree: FileNode, errors: FileErrors): ReadonlyMap<string, string> {
  const keys = new Map<string, string>();
  for (const key of keysIn(tree, 'sites')) {
    const read = readSiteName(key);
    if (!('name' in read)) continue;
    const other = keys.get(read.name);
    const where = ['sites', key];
    if (other === undefined) keys.set(read.name, key);
    else errors.add(locate(tree, where), pathOf(where), `${pathOf(where)} is the same as ${other}`);
  }
  return keys;
}
