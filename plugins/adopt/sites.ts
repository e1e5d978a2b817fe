/** Decides whether sites replace a project's reverse proxy. */
import { join } from 'node:path';
import { siteNameOf } from '../../crdt/compose/proxies/route.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { composeLabel, isManaged, type Container } from './originals.ts';
import { hintsName, readFiles, type ProjectFiles, type Request } from './project-files.ts';
import { declaredRoutes, factsOf, findProxy, isProxy, obstaclesTo } from './proxy.ts';
import { callOf } from '../../daemon/commands/call.ts';

/** Reads the project with its sites, and returns the proxies to stop. `all` is null if the proxy must stay. */
export async function withSites(
  context: OperationContext,
  plain: Request,
  all: readonly Container[] | null,
): Promise<{
  readonly request: Request;
  readonly files: ProjectFiles;
  readonly proxies: readonly Container[];
}> {
  const [node, { containers }] = [nodeOf(context), plain];
  const hasLabels = all !== null && declaredRoutes(containers).length > 0;
  const unmanaged = hasLabels ? all.filter((one) => !isManaged(one)) : [];
  const proxy = await findProxy(unmanaged);
  const own = containers.filter((one) => one !== proxy?.container);
  const routing = proxy && { proxy, own, others: all!.filter((one) => !own.includes(one)) };
  const routes = hasLabels ? declaredRoutes(own, proxy?.facts) : [];
  const proxies =
    routes.length > 0 ? unmanaged.filter((one) => one.State.Running && isProxy(one)) : [];
  const replaced = proxies.flatMap((one) =>
    containers.includes(one) ? composeLabel(one, 'service') : [],
  );
  const facts = routing?.proxy.facts.kind !== undefined && factsOf(routing);
  let request: Request = { ...plain, replaced, ...(facts && { proxy: facts }) };
  let files = await readFiles(context, request);
  const declared = Object.keys(files.sites);
  const names = routes.map(({ site }) => siteNameOf(site));
  if (names.some((name) => (name === null ? declared.length === 0 : !declared.includes(name)))) {
    const { sites, siteSettings: { acmeDnsHook, acmeDnsSecret } = {} } = node.envView();
    const existing = [...sites.values()].map(({ name }) => name);
    const hasDnsValidation = (acmeDnsHook ?? acmeDnsSecret) !== undefined;
    const obstacles = routing
      ? obstaclesTo(routing, { declared, existing, hasDnsValidation })
      : [
          'this host has no container of a reverse proxy, whose settings decide what the labels mean',
        ];
    if (obstacles.length > 0) refuseSites(obstacles, files);
    request = { ...request, sitesFromLabels: true };
    files = await readFiles(context, request);
    const added = Object.keys(files.sites).filter(
      (name) => ![...declared, ...names].includes(name),
    );
    if (added.length > 0)
      refuseSites(
        added.map((name) => `the Compose file has a route for ${name} that no container has`),
        files,
      );
  }
  if (Object.keys(files.sites).length > 0 && proxies.length === 0) {
    const {
      taken: [taken],
    } = await context.remote(node.self.host, callOf('lb/look', { ports: [80, 443] }));
    if (taken !== undefined)
      refuse(`sites need port ${taken.port}, which ${taken.by} uses`, 'stop it, or add --no-sites');
  }
  return { request, files, proxies };
}

function refuseSites(obstacles: readonly string[], { directory }: ProjectFiles): never {
  const lines = obstacles
    .slice(0, 20)
    .map((line) => `  ${line.replaceAll(/\s+/g, ' ').slice(0, 1_000)}`);
  refuse(
    `the routes cannot be translated to sites, because:\n${lines.join('\n')}`,
    `declare the sites with their rules under \`x-trellis.sites\` in ${join(directory, hintsName)}, or set \`x-trellis.sitesFromLabels: true\` there if none of this restricts access, or keep the proxy with --no-sites`,
  );
}
