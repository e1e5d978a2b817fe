/** Works out what an adoption copies, stops and loses. It changes nothing. */
import { existsSync } from 'node:fs';
import { firstOf } from '../../crdt/listed.ts';
import type { Service } from '../../crdt/objects.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { changesIn, recreateAdvice, sourcesOf, withCurrentImageId } from './compare.ts';
import type { Sources } from './copy.ts';
import {
  composeLabel,
  composeProjects,
  inspectContainers,
  inspectImage,
  nameOf,
  originalOf,
  type Container,
  type Original,
} from './originals.ts';
import { readFiles, type ProjectFiles, type Request } from './project-files.ts';
import { withSites } from './sites.ts';
import { declaredRoutes, inheritedSettings } from './proxy.ts';
import { assertTrustedLinks } from './trusted-paths.ts';
import { clusterName, projectsDir } from '../../crdt/compose/project-name.ts';
import { hostPathOfPart } from '../../crdt/compose/imported-paths.ts';
import { assertOnlyUser, importedMountPuts, locate } from './import-rules.ts';
import { directoriesOnHost } from './mounts.ts';
import { storedPaths } from './earlier-data.ts';
import { runtimeOf } from '../../daemon/operations/images/image.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { notFound } from '../../daemon/base/only-match.ts';
import { selfHost } from '../../daemon/member/self.ts';
import { boundariesLevel, levelOf } from '../../crdt/levels.ts';

export interface Survey {
  readonly request: Request;
  readonly files: ProjectFiles;
  readonly sources: Sources;
  readonly originals: readonly Original[];
  /** The reverse proxies that sites replace, which may belong to another project. */
  readonly proxies: readonly Container[];
  /** The ID of the running image, by its name in the project. */
  readonly images: ReadonlyMap<string, string>;
  /** What needs `--force`. */
  readonly losses: readonly string[];
}

type Given = Pick<Request, 'project' | 'name' | 'role' | 'profile'> & {
  readonly importDirs: boolean;
  readonly noSites: boolean;
};

export async function survey(context: OperationContext, given: Given): Promise<Survey> {
  const all = await inspectContainers();
  const containers = composeProjects(all).get(given.name);
  if (containers === undefined)
    throw notFound('Docker Compose project on this host', given.name, 'trellis adopt');
  const plain: Request = {
    ...given,
    containers,
    sitesFromLabels: false,
    replaced: [],
    imported: [],
  };
  const imported = given.importDirs ? await directoriesToImport(context, plain) : [];
  const { request, files, proxies } = await withSites(
    context,
    { ...plain, imported },
    given.noSites ? null : all,
  );
  const pairs = pairsOf(
    files,
    given.project,
    containers.filter((one) => !proxies.includes(one)),
  );
  const sources = new Map<string, string>();
  const images = new Map<string, string>();
  const losses: string[] = [];
  const secrets = (files.params['secrets'] ?? {}) as Record<string, string>;
  const mounts = containers.flatMap(({ Mounts }) => Mounts);
  for (const [original, service] of pairs) {
    const container = await withCurrentImageId(original, service.image);
    await assertSameImage(context, container, service, files);
    if (request.sitesFromLabels) assertRoutesInFile(container, service);
    for (const [part, source] of await sourcesOf(container, service)) {
      // A path inside an imported directory is copied with that directory.
      if (hostPathOfPart(part) !== null && part.split('/').length > 2) continue;
      if ((sources.get(part) ?? source) !== source)
        refuse(`the containers use two directories for ${part}`, recreateAdvice);
      if (!existsSync(source))
        refuse(`the daemon cannot see ${source}`, 'run the daemon as root, outside a container');
      assertTrustedLinks(source, mounts);
      sources.set(part, source);
    }
    images.set(service.image, container.Image);
    if (
      !container.State.Running &&
      !files.services.some(({ waitFor }) => waitFor?.[service.name] === 'done')
    )
      losses.push(`${nameOf(container)} is not running, and would be started`);
    losses.push(...(await changesIn(container, service, secrets)));
  }
  const others = all.filter(
    (one) => one.State.Running && !containers.includes(one) && !proxies.includes(one),
  );
  assertUnshared(others, sources);
  const rankOf = ({ waitFor = {} }: Service): number =>
    1 + Math.max(0, ...files.services.filter(({ name }) => name in waitFor).map(rankOf));
  const ranked = pairs.map(([container, service]) => originalOf(container, rankOf(service)));
  const top = Math.max(...ranked.map(({ rank }) => rank));
  const originals = [...ranked, ...proxies.map((one) => originalOf(one, top))];
  losses.push(...effectsOn(others, containers, proxies, sources));
  losses.push(...(await earlierData(context, given.project)));
  return { request, files, sources, originals, proxies, images, losses };
}

/** Returns the host directories that would pin the project. Throws if one cannot be imported. */
async function directoriesToImport(
  context: OperationContext,
  request: Request,
): Promise<readonly string[]> {
  const [node, { services }] = [nodeOf(context), await readFiles(context, request)];
  const [paths, host] = [directoriesOnHost(services), selfHost(node).name];
  importedMountPuts(services, paths);
  assertOnlyUser(node, { project: request.project, host }, paths);
  for (const path of paths) await locate(path, { root: projectsDir, services, host });
  return paths;
}

/** A project that was removed with `trellis down` may have newer data than the original. */
async function earlierData(context: OperationContext, project: string): Promise<readonly string[]> {
  const { hosts } = await context.remote(
    nodeOf(context).self.host,
    callOf('project/ground', { project }),
  );
  const isHere = (await storedPaths(project)).current.length > 0;
  return hosts
    .filter(({ hasFiles, isSelf }) => hasFiles && (isHere || !isSelf))
    .map(
      ({ name }) =>
        `${name} has the data of an earlier ${project} in ${projectsDir}, which may be newer and would be quarantined (see \`trellis storage ls\`)`,
    );
}

function pairsOf(
  { services }: ProjectFiles,
  project: string,
  containers: readonly Container[],
): readonly (readonly [Container, Service])[] {
  const pairs = containers.map((container) => {
    const name = clusterName(project, composeLabel(container, 'service'));
    const replica = `${name}-${composeLabel(container, 'container-number')}`;
    const isReplica = !containers.some(
      (one) => clusterName(project, composeLabel(one, 'service')) === replica,
    );
    const service =
      services.find((one) => isReplica && one.name === replica) ??
      services.find((one) => one.name === name) ??
      refuse(
        `${nameOf(container)} is not a service in the Compose file`,
        `name its profile with --profile, or run \`docker rm -f ${nameOf(container)}\``,
      );
    return [container, service] as const;
  });
  for (const service of services) {
    if (service.subnets !== undefined)
      refuse(
        `${service.name} has a fixed subnet, which the original network still uses`,
        'remove `ipam` from the file and recreate the project, or copy the volumes by hand',
      );
    if (service.count.perRole?.max !== 0 && !pairs.some(([, one]) => one === service))
      refuse(
        `${service.name} has no container, so its data cannot be found`,
        'run `docker compose up --no-start` with its profile, or move it to a profile that you do not use',
      );
  }
  return pairs;
}

function assertRoutesInFile(container: Container, service: Service): void {
  const names = inheritedSettings(container, service);
  if (names.length > 0)
    refuse(
      `${nameOf(container)} has ${firstOf(names, 5)}, which its Compose file lacks, so its sites would too`,
      'copy them from `docker inspect` into the file, or keep the proxy with --no-sites',
    );
}

/** Another version of an image could migrate the data. */
async function assertSameImage(
  context: OperationContext,
  container: Container,
  { image }: Service,
  files: ProjectFiles,
): Promise<void> {
  const isBuilt = files.images?.builds.some((build) => build.image === image) === true;
  const id = (await inspectImage(image))?.Id ?? (isBuilt ? container.Image : '');
  const isKept = (await inspectImage(container.Image)) !== undefined;
  if (id !== container.Image || !isKept)
    refuse(
      `${nameOf(container)} does not run the image that is now named ${image}`,
      `run \`docker compose up -d --force-recreate\` to update it${isKept ? `, or \`docker tag ${container.Image.slice(7, 19)} ${image}\` to keep its version` : ''}`,
    );
  const { images, services, needs } = nodeOf(context).envView();
  if (levelOf(needs) >= boundariesLevel) return;
  const [stored, user] = [images.get(image), services.values().find((one) => one.image === image)];
  if (
    stored &&
    user &&
    stored.imageId !== id &&
    (await runtimeOf(context).compareImage(id, stored)) !== 'same'
  )
    refuse(
      `${user.name} runs another version of ${image}`,
      'give this project a tag of its own with `docker tag`, and use it in the file',
    );
}

function mountsOn({ Mounts }: Container, sources: Sources): Container['Mounts'] {
  const paths = [...sources.values()];
  return Mounts.filter(({ Source }) => paths.some((path) => `${Source}/`.startsWith(`${path}/`)));
}

/** Throws if a running container can write to data that is copied. */
export function assertUnshared(containers: readonly Container[], sources: Sources): void {
  for (const container of containers) {
    const mount = mountsOn(container, sources).find(({ RW }) => RW);
    if (container.State.Running && mount !== undefined)
      refuse(
        `${nameOf(container)} is running and can write to ${mount.Name ?? mount.Source}, so the copy would miss its writes`,
        'stop it, or make it a service of this project',
      );
  }
}

function effectsOn(
  others: readonly Container[],
  containers: readonly Container[],
  proxies: readonly Container[],
  sources: Sources,
): readonly string[] {
  const networksOf = (one: Container): string[] =>
    Object.keys(one.NetworkSettings.Networks).filter(
      (name) => !['bridge', 'host', 'none'].includes(name),
    );
  const networks = new Set(containers.flatMap(networksOf));
  const line = (isAffected: (one: Container) => boolean, effect: string): string[] => {
    const names = others.filter(isAffected).map(nameOf);
    return names.length === 0 ? [] : [`${firstOf(names, 5)} ${effect}`];
  };
  return [
    ...line(
      (one) => proxies.length > 0 && declaredRoutes([one]).length > 0,
      'would have no reverse proxy until adopted too',
    ),
    ...line(
      (one) => networksOf(one).some((name) => networks.has(name)),
      'would share no network with this project until adopted too',
    ),
    ...line((one) => mountsOn(one, sources).length > 0, 'would keep reading the old data'),
  ];
}
