/**
 * Collects the project-wide information that is needed to read each service: the other services and the top-level
 * declarations.
 */
import type { FileNode, MapEntry } from '../file/file-tree.ts';
import { builtName } from './build.ts';
import { isScaledToZero } from './replicas.ts';
import { fieldNames } from './fields.ts';
import { textIn, nodeAt, textsOf } from './nodes.ts';
import { extensionKey, type Loading } from './parse-file.ts';
import { readPathScopes } from './path-scopes.ts';
import type { Project } from './reading.ts';
import { readDeclaredFiles } from './top-files.ts';
import { readNetworks } from './top-networks.ts';
import { readVolumes } from './top-volumes.ts';
import { labelsIn } from './jobs.ts';
import { readProxyFacts } from './proxies/proxy-facts.ts';
import { flag } from '../file/field-reader.ts';

export function projectOf(
  top: ReadonlyMap<string, MapEntry>,
  found: Pick<Project, 'name' | 'services' | 'active' | 'vault' | 'markedConfigs'> & {
    readonly loading: Loading;
    readonly idle: readonly MapEntry[];
  },
  cluster: Partial<Pick<Project, 'imageChecks' | 'imported'>> & {
    readonly projectNetworks?: readonly string[];
  },
): Project {
  const { name, loading, active, idle, ...given } = found;
  const fromLabels = nodeAt(top.get(extensionKey)?.value, 'sitesFromLabels');
  const containers = new Map(
    active.flatMap(({ key, value }) => {
      const container = textIn(value, 'container_name');
      return container === undefined ? [] : [[container, key] as const];
    }),
  );
  return {
    ...loading,
    ...given,
    name,
    fieldNames,
    unpassed: new Set(),
    siteHints: [],
    hasLabelSites:
      fromLabels !== undefined &&
      flag(fromLabels, `${extensionKey}.sitesFromLabels`, loading.errors) === true,
    proxy: readProxyFacts(nodeAt(top.get(extensionKey)?.value, 'proxy'), loading.errors),
    labels: new Map([...active, ...idle].map(({ key, value }) => [key, allLabelsIn(value)])),
    adopted: textsOf(nodeAt(top.get(extensionKey)?.value, 'adopted')),
    imported: cluster.imported ?? [],
    containers,
    idle: new Map(idle.map(({ key, value }) => [key, textsOf(nodeAt(value, 'profiles'))])),
    off: new Set(
      [...active, ...idle].flatMap(({ key, value }) => (isScaledToZero(value) ? [key] : [])),
    ),
    active,
    images: new Map(
      active.map(({ key, value }) => [key, textIn(value, 'image') ?? builtName(name, key)]),
    ),
    imageChecks: cluster.imageChecks ?? new Map(),
    checkedImages: new Set(),
    links: linksIn(active, containers),
    volumes: readVolumes(top.get('volumes'), loading),
    pathScopes: readPathScopes(top.get(extensionKey), loading.errors),
    networks: withDeclaredNames(
      name,
      readNetworks(name, top.get('networks'), loading),
      cluster.projectNetworks ?? [],
    ),
    secrets: readDeclaredFiles('secrets', top.get('secrets'), loading),
    configs: readDeclaredFiles('configs', top.get('configs'), loading),
    privateFiles: [],
    mounts: [],
    bound: new Set(),
    missing: new Set(),
    builds: [],
    looks: new Map(),
  };
}

/**
 * Gives the networks of other projects the names that those use. The Docker name `my_shop_back` alone does not say where
 * the project's name ends.
 */
function withDeclaredNames(
  project: string,
  networks: Project['networks'],
  declared: readonly string[],
): Project['networks'] {
  const flat = (name: string): string => name.replace('.', '-');
  return new Map(
    [...networks].map(([key, network]) => {
      const isOwn = network.name === `${project}.${key.toLowerCase().replaceAll('_', '-')}`;
      if (isOwn || !network.name.includes('.')) return [key, network];
      const matches = declared.filter((one) => flat(one) === flat(network.name));
      const name = matches.includes(network.name) ? network.name : (matches[0] ?? network.name);
      return [key, { ...network, name }];
    }),
  );
}

/**
 * Collects `links` aliases by service. An alias that another service already uses is skipped, because it would
 * misdirect every client on the network.
 */
function linksIn(
  services: readonly MapEntry[],
  containers: ReadonlyMap<string, string>,
): ReadonlyMap<string, readonly string[]> {
  const owners = new Map([...containers, ...services.map(({ key }) => [key, key] as const)]);
  const links = new Map<string, string[]>();
  for (const { value } of services)
    for (const text of textsOf(nodeAt(value, 'links'))) {
      const [name = '', alias = name] = text.split(':');
      const owner = owners.get(alias) ?? name;
      if (owner !== name) continue;
      owners.set(alias, name);
      const known = links.get(name) ?? [];
      if (alias !== name && !known.includes(alias)) links.set(name, [...known, alias]);
    }
  return links;
}

function allLabelsIn(service: FileNode): ReadonlyMap<string, string> {
  return new Map([
    ...labelsIn(nodeAt(service, 'deploy', 'labels')),
    ...labelsIn(nodeAt(service, 'labels')),
  ]);
}
