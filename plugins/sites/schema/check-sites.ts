/** Validates the sites in a file against its services and against existing sites and services. */
import { siteErrors, type SiteContext } from './site-errors.ts';
import { readSiteName } from '../../../crdt/addresses/site-name.ts';
import type { SiteSettings } from './site.ts';
import { nearest, type FileErrors, type FileNode } from '../../../crdt/file/file-tree.ts';
import { keysIn, locate, pathOf } from '../../../crdt/file/locate.ts';
import type { ImageEntry } from '../../../crdt/objects.ts';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import type { SiteSpec } from './kind.ts';
import { apiService } from '../../../crdt/addresses/api-site.ts';
import { parseAuthUrl } from '../../../crdt/addresses/auth-url.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

type KnownService = NonNullable<ReturnType<SiteContext['service']>>;

/** The existing services, images and settings to validate against. An `EnvView` can be used. */
export interface SiteCheckContext {
  readonly services: ReadonlyMap<string, object>;
  readonly images?: ReadonlyMap<string, ImageEntry>;
  readonly siteSettings?: SiteSettings | undefined;
  readonly needs?: number | undefined;
}

/** Validates a file's sites. Conflicts with the sites of other files are detected when the file is applied. */
export function checkSites(
  file: { readonly sites?: readonly SiteSpec[]; readonly services: readonly ServiceSpec[] },
  tree: FileNode,
  errors: FileErrors,
  existing: SiteCheckContext | undefined,
): void {
  const isReserved = existing?.services.has(apiService) === false;
  if (isReserved && keysIn(tree, 'services').includes(apiService)) {
    const words = `the service name ${apiService} is reserved for Trellis itself; choose another name`;
    errors.add(locate(tree, ['services', apiService]), `services.${apiService}`, words);
  }
  if (file.sites === undefined) return;
  const keys = writtenNames(tree, errors);
  const services = new Map((existing?.services ?? []) as Iterable<[string, KnownService | null]>);
  // `file` omits services that have errors. Add their names anyway, so that sites that refer to them are not reported
  // as further errors.
  for (const name of keysIn(tree, 'services')) services.set(name, null);
  // Without the cluster, the authentication service of another project cannot be checked.
  const authUrls = file.sites.flatMap(({ forwardAuth }) => parseAuthUrl(forwardAuth) ?? []);
  if (existing === undefined) for (const { service } of authUrls) services.set(service, null);
  for (const service of file.services) {
    const ports = (service.ports ?? []).map(
      (port) => ({ protocol: 'tcp', expose: 'members', ...port }) as const,
    );
    services.set(service.name, { ...service, ports });
  }
  const faults = siteErrors(file.sites, {
    service: (name) => services.get(name),
    image: ({ name, image }) => {
      const { source } = (existing?.services.get(name) ?? {}) as { readonly source?: string };
      return imageOf({ image, source }, existing?.images);
    },
    settings: existing?.siteSettings ?? {},
    level: existing?.needs,
  });
  for (const { site, field, words, rival: _rival, ...details } of faults) {
    const where = ['sites', keys.get(site) ?? site, ...(field === null ? [] : [field])];
    const service = file.sites.find(({ name }) => name === site)?.service ?? '';
    const isMissing = field === 'service' && !services.has(service);
    const near =
      isMissing && errors.count < 20 ? suggestService(service, [...services.keys()]) : null;
    const hint = near === null ? '' : `; did you mean ${near}?`;
    errors.add(locate(tree, where), pathOf(where), `${pathOf(where)}: ${words}${hint}`, details);
  }
}

/** Suggests a service for a mistyped name. Users often give only one half of a Compose service's `PROJECT-NAME`. */
function suggestService(typed: string, names: readonly string[]): string | null {
  const whole = names.find((name) => name.endsWith(`-${typed}`) || name.startsWith(`${typed}-`));
  return whole ?? nearest(typed, names);
}

/** Maps each normalized site name to its spelling in the file, and reports two spellings of the same name. */
function writtenNames(tree: FileNode, errors: FileErrors): ReadonlyMap<string, string> {
  const keys = new Map<string, string>();
  for (const key of keysIn(tree, 'sites')) {
    const read = readSiteName(key);
    if (!('name' in read)) continue;
    const other = keys.get(read.name);
    const path = pathOf(['sites', key]);
    if (other === undefined) keys.set(read.name, key);
    else errors.add(locate(tree, ['sites', key]), path, `${path} is the same site as ${other}`);
  }
  return keys;
}
