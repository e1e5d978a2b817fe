/** What a change leaves out of an environment's sites. */
import { apiService } from '../../../crdt/addresses/api-site.ts';
import { boundariesLevel, firstLevel } from '../../../crdt/levels.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { snapshotOf, where, type Fields } from './fields.ts';
import { objectPath, ownerOf } from './paths.ts';

/** Hosts of earlier releases refuse a change that has a site's `tls`. */
const promotedTlsLevel = 8;

/** Returns the paths of the sites among `fields` that serve their environment's own web UI and registry. */
export function apiSitesIn(view: EnvView, fields: Fields): ReadonlySet<string> {
  const valueOf = (path: string): unknown => {
    const [from, to] = fields.get(path) ?? [];
    return to ?? from ?? snapshotOf(view).get(path);
  };
  if (valueOf(objectPath('service', apiService)) === true) return new Set();
  const sites = [...fields.keys()].filter((path) => path.startsWith('sites/')).map(ownerOf);
  return new Set(sites.filter((site) => valueOf(`${site}/service`) === apiService));
}

export function withoutApiSites(view: EnvView, fields: Fields): Fields {
  const sites = apiSitesIn(view, fields);
  return where(fields, (path) => !sites.has(ownerOf(path)));
}

/** Whether every host of the environment can promote a change that has this field. */
export function isSupported({ needs = firstLevel }: EnvView, path: string): boolean {
  if (/^sites\/[^/]+\/(allow|basicAuth)$/.test(path)) return needs >= boundariesLevel;
  return needs >= promotedTlsLevel || !/^sites\/[^/]+\/tls$/.test(path);
}
