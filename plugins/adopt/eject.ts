/** `trellis eject`. The Compose file is written last, so a directory that has one is complete. */
import { existsSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { dirname, isAbsolute, join } from 'node:path';
import { isAtOrBelow } from '../../crdt/files/names.ts';
import { refTo } from '../../crdt/files/secrets.ts';
import type { Service, Storage } from '../../crdt/objects.ts';
import { refuse, reasonOf } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { secretSource } from '../api.ts';
import { formatBytes } from '../../daemon/base/sizes.ts';
import { primariesOf } from '../storage/service.ts';
import type { Outcome } from './answers.ts';
import type commands from './commands.ts';
import { copyInUse, requireSpace } from './copy.ts';
import { journalKey } from './journal.ts';
import { docker, inspectContainers, inspectImage } from './originals.ts';
import { envLine, standalone, type Standalone } from './standalone.ts';
import { assertUnshared } from './survey.ts';
import { unpack } from '../shared/unpack.ts';
import { projectsDir } from '../../crdt/compose/project-name.ts';
import { writeFileAtomic } from '../../daemon/system/atomic-file.ts';
import { requireProgram } from '../shared/installation.ts';
import { writeByRename } from '../shared/managed-file.ts';
import { resolveLinks } from '../shared/resolve-links.ts';
import { rightsOf } from '../../crdt/compose/secrets/mounts.ts';
import { changeServices, workPuts } from '../../daemon/operations/services/service-change.ts';
import { selfHost } from '../../daemon/member/self.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';
import type { ParamsOf } from '../../daemon/operations/handle.ts';
import { isApprovalOn } from '../../daemon/operations/planning/approval.ts';
import { activeRollouts } from '../../daemon/health/services/rollout-progress.ts';
import { findStorage } from '../../daemon/health/state/replicas.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { findProject } from '../../daemon/operations/projects/find-project.ts';

export async function eject(
  context: OperationContext,
  tools: HostTools,
  { project, directory, dryRun }: ParamsOf<typeof commands.eject>,
): Promise<Outcome> {
  const node = nodeOf(context);
  const [{ services }, storage] = [findProject(node, project), findStorage(node, project)];
  assertPrimary(node, storage);
  if (isApprovalOn(node))
    refuse('`eject` cannot wait for approval', 'turn approval off for its duration');
  if (existsSync(directory)) refuse(`${directory} already exists`, 'name a new directory');
  if (!isAbsolute(directory) || `${await resolveLinks(directory)}/`.startsWith(`${projectsDir}/`))
    refuse(`cannot eject to ${directory}`, `name an absolute path outside ${projectsDir}`);
  assertRolledOut(node, services);
  const images = await imagesOf(services);
  const layout = standalone(
    project,
    services.map((one) => ({ ...one, image: images.get(one.name)?.name ?? one.image })),
    new Map([...images].map(([name, { volumes }]) => [name, volumes])),
  );
  const sources = new Map([['data', storage.path]]);
  const notes = [...layout.notes, ...omissions(node, services, images)];
  const plan = [
    `copy ${formatBytes(await requireSpace(sources, directory))} of data, the images and the unencrypted secrets to ${directory}`,
    `stop ${project}, and copy the last changes`,
    ...notes.map((note) => `warning: ${note}`),
  ];
  if (dryRun) return { plan, result: [] };
  const enabled = services.filter(({ isEnabled }) => isEnabled);
  const change = (verb: 'start' | 'stop', signal: AbortSignal): Promise<unknown> => {
    const options = { noPlan: false, dryRun: false, wait: true, watchMs: 0, timeoutMs: undefined };
    return changeServices(
      { ...context, signal },
      options,
      { services: enabled, message: `eject: ${verb} ${project}` },
      workPuts[verb],
    );
  };
  await tools.plugin(journalKey).watchEjected(project);
  await mkdir(dirname(directory), { recursive: true });
  await mkdir(directory, { mode: 0o700 });
  try {
    await requireProgram({ program: 'rsync', purpose: 'copy the data' });
    await writeFiles(context, tools, layout, directory);
    await saveImages(context, [...images.values()], directory);
    await copyInUse(context, { sources, target: directory, signal: context.signal }, async () => {
      await change('stop', context.signal);
    });
    assertPrimary(node, storage);
    assertUnshared(await inspectContainers(), sources);
    await assertNoLinkLeaves(directory, layout.dataPaths);
    await writeFileAtomic(join(directory, 'compose.yaml'), layout.compose);
  } catch (error) {
    // The directory may have filled the disk.
    await rm(directory, { recursive: true, force: true });
    await change('start', context.timers.stopped);
    refuse(`cannot eject ${project}: ${reasonOf(error)}`, 'it continues under Trellis');
  }
  return { plan, result: nextSteps(project, directory) };
}

/** A container can have made a link in its volume, which Docker Compose would mount without a check. */
export async function assertNoLinkLeaves(
  directory: string,
  paths: readonly string[],
): Promise<void> {
  const data = await resolveLinks(join(directory, 'data'));
  for (const path of paths) {
    const real = await resolveLinks(join(directory, path));
    if (!isAtOrBelow(real, data))
      throw new Error(`the mounted path ${path} is a link to ${real}, outside the project's data`);
  }
}

function nextSteps(project: string, directory: string): readonly string[] {
  return [
    `${project} is stopped, and ${directory} has its files and data`,
    'to run it there: `docker compose up -d`; if an image is missing, run `docker load -i images.tar` first',
    `then remove it from Trellis with \`trellis down ${project}\``,
    `to go back instead, WITHOUT the writes under Docker Compose: \`docker compose down\`, then \`trellis project start ${project}\``,
    `to return later WITH those writes, run \`trellis adopt ${project} --force\` after \`trellis down\`; \`trellis apply\` would start on the older data`,
    `warning: Docker Compose commands in an older directory of ${project} act on the new containers too, because the project name is the same`,
  ];
}

/** The export describes the configuration, so that must be the version that runs, or that would after a start. */
export function assertRolledOut(node: NodeApi, services: readonly Service[]): void {
  const [rollouts, changes] = [activeRollouts(node), node.committedPlan()?.inputs.changes ?? []];
  for (const { id, name } of services) {
    const { isBack = false, isFirst = false } = changes.find((one) => one.service === id) ?? {};
    if (isFirst) continue;
    if (isBack || (rollouts.get(name)?.state ?? 'done') !== 'done')
      refuse(
        `the latest rollout of ${name} ${isBack ? 'failed' : 'is not complete'}, and \`eject\` would export its version`,
        `see \`trellis service rollout ${name}\`, or revert it with \`trellis service rollback ${name} --wait\``,
      );
  }
}

function assertPrimary(node: NodeApi, storage: Storage): void {
  const project = storage.name;
  const [host] = primariesOf(node, storage);
  if (host === undefined)
    refuse(`no online host has the data of ${project}`, 'see `trellis storage ls`');
  if (host.id !== node.self.host)
    refuse(
      `the data of ${project} is on ${host.name}`,
      `run the command there, or \`trellis project move ${project} ${selfHost(node).name}\``,
    );
}

function omissions(
  node: NodeApi,
  services: readonly Service[],
  images: ReadonlyMap<string, Image>,
): readonly string[] {
  const sites = [...node.envView().sites.values()].filter((site) =>
    services.some(({ name }) => name === site.service),
  );
  return [
    ...services.flatMap(({ name, image }) =>
      images.has(name) ? [] : `this host does not have ${image}, so pull or build it`,
    ),
    ...sites.map(
      ({ name, service }) =>
        `site ${name} is not included: put a reverse proxy with its access rules in front of ${service}`,
    ),
  ];
}

interface Image {
  readonly id: string;
  readonly name: string;
  readonly volumes: readonly string[];
}

/** Finds the image of each service in this host's engine. It gets a new name if its own refers to another version here. */
async function imagesOf(services: readonly Service[]): Promise<ReadonlyMap<string, Image>> {
  const [containers, images] = [await inspectContainers(), new Map<string, Image>()];
  for (const { name, image } of services) {
    const container = containers.find(({ Config }) => Config.Labels['trellis.service'] === name);
    const found = await inspectImage(container?.Image ?? image);
    const named = await inspectImage(image);
    if (found === undefined) continue;
    const isKept = !image.includes('@') && (named ?? found).Id === found.Id;
    images.set(name, {
      id: found.Id,
      name: isKept ? image : `${name}:ejected`,
      volumes: Object.keys(found.Config.Volumes ?? {}),
    });
  }
  return images;
}

async function saveImages(
  context: OperationContext,
  images: readonly Image[],
  directory: string,
): Promise<void> {
  if (images.length === 0) return;
  context.progress('saving the images');
  for (const { id, name } of images) await docker('tag', id, name);
  await docker(
    'save',
    '--output',
    join(directory, 'images.tar'),
    ...images.map(({ name }) => name),
  );
}

async function writeFiles(
  context: OperationContext,
  tools: HostTools,
  { variables, files }: Standalone,
  directory: string,
): Promise<void> {
  const { secrets } = nodeOf(context).envView();
  const valueOf = (name: string): Buffer =>
    Buffer.from(tools.plugin(secretSource).contentOf({ secrets: [refTo(secrets.get(name)!)] }));
  const lines = [...variables].map(([name, secret]) => envLine(name, valueOf(secret).toString()));
  await writeFileAtomic(join(directory, '.env'), lines.join(''));
  if (files.size > 0) await mkdir(join(directory, 'config'));
  for (const [path, content] of files) {
    const file = join(directory, path);
    if (typeof content === 'string')
      await rename(await unpack(context, { blob: content, directory }), file);
    else
      await writeByRename(file, {
        uid: 0,
        gid: 0,
        mode: 0o444,
        ...rightsOf(content),
        bytes: valueOf(content.secret),
      });
  }
}
