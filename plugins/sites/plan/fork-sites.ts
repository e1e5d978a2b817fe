/** Expands a site with `forks` into one site and pool for each fork. All functions in this module are pure. */
import { ownerOf } from '../../../crdt/projects/project.ts';
import type { RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import { forksTopic, maySiteServe, relayKey } from '../../forks/service.ts';
import type { DesiredPool, DesiredSite } from '../schema/desired.ts';
import type { ResolvedSite } from '../schema/resolve.ts';

export function forkSites(
  { site, service, forkPort }: ResolvedSite,
  wildcard: DesiredSite,
  context: RenderContext,
): readonly { readonly site: DesiredSite; readonly pool: DesiredPool }[] {
  if (service === null || forkPort === undefined) return [];
  const project = ownerOf(context.committed.inputs, service).name;
  const taken = new Set(context.committed.inputs.sites?.map(({ name }) => name.split('/')[0]));
  return context.facts(forksTopic).flatMap(({ owner, value }) => {
    const host = context.hosts.find(({ node, liveness }) => node === owner && liveness !== 'dead');
    const isSelf = host?.id === context.self && !context.view.advertise.includes(':');
    const address = isSelf ? context.view.advertise : host && context.pathTo(host)?.hostAddress;
    return value.forks.flatMap((fork) => {
      const number = fork.relays[relayKey(service.name, forkPort.container)];
      const name = site.name.replace('*', fork.subdomain);
      const isServed = fork.project === project && maySiteServe(site, fork);
      if (!host || !address || number === undefined || !isServed || taken.has(name)) return [];
      taken.add(name);
      const key = `${fork.id}/${number}`;
      const candidates = [{ host: host.id, name: host.name, address, serving: 1, leads: '' }];
      return {
        site: { ...wildcard, name, pool: key, wildcard: site.name },
        pool: { key, number, isExclusive: false, drainMs: 0, check: null, candidates },
      };
    });
  });
}
