/**
 * `trellis storage clone`: copies quarantined data to a new local storage on the same host, and starts copies of the
 * storage's services on it. With `here`, it only fills the new storage.
 */
import { lstat, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { projectsDir } from '../../../crdt/compose/project-name.ts';
import { listed } from '../../../crdt/listed.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { isAwaitingRestore } from '../../../crdt/restored-storage.ts';
import { hasServices } from '../../../crdt/projects/project.ts';
import { ClusterError, reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { bytesIn } from '../../../daemon/system/disk-usage.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { noTimeoutMs, run } from '../host/btrfs/commands.ts';
import { storageKey } from '../host/running-storage.ts';
import { quarantineCommands as commands } from '../quarantine/commands.ts';
import { assertMayInitialize, awaitingStorage, creationPuts } from '../service.ts';
import { findReadable } from './find-quarantined.ts';
import { omittedMounts, scratchNames, scratchServices } from './scratch-services.ts';
import type { CloneAnswer } from './storage-answers.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { findStorage } from '../../../daemon/health/state/replicas.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import { clonedImagePuts } from '../../../daemon/operations/images/image-records.ts';

type Given = ParamsOf<(typeof commands)['storage clone']>;

const spread = { wait: true, timeoutMs: 120_000 } as const;

export function cloneOperation(tools: HostTools): Operation {
  return handle(commands['storage clone'], async (context, given): Promise<CloneAnswer> => {
    const node = nodeOf(context, given);
    const source = findStorage(node, given.name);
    const { host, directory } = findReadable(context, given);
    const project = given.as ?? `${source.name.slice(0, 32)}-scratch`;
    const users = [...node.envView().services.values()].filter(
      (one) => one.follows === source.name,
    );
    const names = scratchNames(users, project);
    const path = `${projectsDir}/${project}`;
    const answer = { project, host: host.name, path, services: [...names.values()] };
    if (given.here) {
      await fill(context, tools, findStorage(node, project), directory, names);
      return answer;
    }
    assertUnused(node, answer);
    const spec = awaitingStorage(node, project, source.role);
    const idOf = objectIds(context, node);
    const id = idOf('storage', project);
    assertMayInitialize(node, { ...source, ...spec, id } as Storage, host);
    const create = {
      message: `create storage ${project}`,
      puts: creationPuts('storage', id, spec),
    };
    const servicePuts = [
      ...clonedImagePuts(node, users, project),
      ...scratchServices(users, source, project).flatMap((service) =>
        creationPuts('service', idOf('service', service.name), service),
      ),
    ];
    // Check the whole change first, so that a missing permission or an invalid service leaves nothing behind.
    const whole = { ...create, puts: [...create.puts, ...servicePuts] };
    await editAndPlan(context, { ...spread, dryRun: true }, whole);
    if (given.dryRun) return { ...answer, plan: planOf(given, answer, users) };

    await editAndPlan(context, spread, create);
    try {
      const params = { name: given.name, aside: given.aside, as: project, here: true };
      await runOn(context, host, callOf('storage/clone', params));
      const begin = { name: project, on: host.id, env: node.env };
      await context.remote(node.self.host, callOf('storage/begin', begin));
    } catch (error) {
      const reason = `cannot copy ${given.aside} on ${host.name}: ${reasonOf(error)}`;
      const todo = `run \`trellis storage rm ${project}\`, fix the problem, and try again`;
      throw new ClusterError('CONFLICT', { reason, todo }, error);
    }
    const puts = [{ object: id, pointer: '/source', value: project }, ...servicePuts];
    await editAndPlan(context, spread, { message: `create scratch project ${project}`, puts });
    return answer;
  });
}

function assertUnused(node: NodeApi, { project, path, services }: CloneAnswer): void {
  const view = node.envView();
  const isTaken =
    [...view.storage.values()].some((one) => one.name === project || one.path === path) ||
    hasServices(view, project) ||
    services.some((name) => view.services.has(name));
  if (isTaken) refuse(`the name ${project} is already in use`, 'choose another one with --as');
}

function planOf(
  { aside }: Given,
  { project, host, path, services }: CloneAnswer,
  users: readonly Service[],
): readonly string[] {
  const omitted = users
    .filter((service) => service.run === undefined && omittedMounts(service).length > 0)
    .map((service) => `leave out the mounts ${listed(omittedMounts(service))} of ${service.name}`);
  return [
    `copy ${aside} to the new storage ${project} in ${path} on ${host}`,
    ...(services.length === 0
      ? []
      : [`start ${listed(services)} in an internal network, without published ports`]),
    ...omitted,
  ];
}

async function fill(
  context: OperationContext,
  tools: HostTools,
  target: Storage,
  directory: string,
  names: ReadonlyMap<string, string>,
): Promise<void> {
  if (!isAwaitingRestore(target) || target.path !== `${projectsDir}/${target.name}`)
    refuse(`storage ${target.name} is already in use`, 'choose another name with --as');
  const bytes = await bytesIn(directory);
  context.progress(`copying ${formatBytes(bytes)} to ${target.path}`);
  await tools.plugin(storageKey).replaceData(target.id, {
    bytes,
    signal: context.signal,
    fill: async (into, signal) => {
      const copy = ['cp', '-aT', '--reflink=auto', '--', `${directory}/`, into];
      await run(copy, { signal, timeoutMs: noTimeoutMs });
      await renameImageVolumes(join(into, 'image'), names);
    },
    beforeSwap: () => undefined,
  });
}

/** The volumes that an image declares are stored under the name of their service. */
async function renameImageVolumes(
  directory: string,
  names: ReadonlyMap<string, string>,
): Promise<void> {
  // A symbolic link could lead to the live data.
  if ((await orNull(lstat(directory)))?.isDirectory() !== true) return;
  for (const [from, to] of names) await orNull(rename(join(directory, from), join(directory, to)));
}
