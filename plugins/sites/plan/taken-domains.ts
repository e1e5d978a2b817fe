/** Finds the domains, paths and ports that a change moves from one project to another. All functions in this module are pure. */
import { apiService } from '../../../crdt/addresses/api-site.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { ownerOf } from '../../../crdt/projects/project.ts';
import type { Site } from '../schema/site.ts';

export type Configuration = EnvView | PlanInputs;

/** What a site leads to: a Compose project, or else a single service. */
export interface SiteOwner {
  readonly name: string;
  /** Such as 'project shop' or 'service blog'. */
  readonly title: string;
}

export interface TakenDomain {
  /** The name of a site, or an alias. */
  readonly name: string;
  readonly from: Site;
  readonly to: Site;
  readonly loser: SiteOwner;
}

export function takenDomains(before: Configuration, after: Configuration): readonly TakenDomain[] {
  const earlier = sitesByAddress(before);
  return [...sitesByAddress(after)].flatMap(([name, to]) => {
    const from = earlier.get(name);
    const loser = from && otherOwner([before, from], [after, to]);
    return from && loser ? { name, from, to, loser } : [];
  });
}

/** Returns the owner of the first site, unless the second leads to the same project. */
export function otherOwner(
  [before, from]: readonly [Configuration, Site],
  [after, to]: readonly [Configuration, Site],
): SiteOwner | undefined {
  if (from.service === to.service) return undefined;
  // The change may also bring the old service into the project.
  const was = projectBehind(after, from) ?? projectBehind(before, from);
  const is = projectBehind(after, to);
  // A site whose service is gone serves nobody.
  if (was === undefined ? from.service !== apiService : was.name === is?.name) return undefined;
  return siteOwner(before, from);
}

export function siteOwner(configuration: Configuration, site: Site): SiteOwner {
  const project = projectBehind(configuration, site);
  return project?.storage
    ? { name: project.name, title: `project ${project.name}` }
    : { name: site.service, title: `service ${site.service}` };
}

function projectBehind(
  configuration: Configuration,
  site: Site,
): ReturnType<typeof ownerOf> | undefined {
  const service = configuration.services.values().find(({ name }) => name === site.service);
  return service && ownerOf(configuration, service);
}

function sitesByAddress({ sites }: Configuration): ReadonlyMap<string, Site> {
  return new Map(
    [...(sites?.values() ?? [])].flatMap((site) =>
      [site.name, ...(site.aliases ?? [])].map((name) => [name, site] as const),
    ),
  );
}
