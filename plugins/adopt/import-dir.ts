/** `trellis project import-dir`. The services use the original until one edit switches all of their mounts to the copy. */
import {
  directoryContaining,
  importedDirectories,
  importedPart,
} from '../../crdt/compose/imported-paths.ts';
import type { Edit, LeafPut } from '../../crdt/document/leaves.ts';
import { areEquivalent } from '../../crdt/kinds/object.ts';
import { hex } from '../../crdt/ids.ts';
import { placementDefault } from '../../crdt/kinds/placement.ts';
import { firstOf, listed } from '../../crdt/listed.ts';
import type { HostView } from '../../crdt/model.ts';
import type { Service, Storage } from '../../crdt/objects.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { shellQuote } from '../../crdt/text.ts';
import { projectOf, declaredKinds } from '../../crdt/projects/project.ts';
import { refuse, reasonOf } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { formatBytes } from '../../daemon/base/sizes.ts';
import { primariesOf } from '../storage/service.ts';
import type { CopyStepAnswer, Outcome } from './answers.ts';
import type { Step } from './import-steps.ts';
import { servicesOf } from './journal.ts';
import {
  assertOnlyUser,
  choosePaths,
  importedMountPuts,
  originalMountPuts,
  type ImportRequest,
} from './import-rules.ts';
import { pinningPaths } from './mounts.ts';
import { envDoc, type NodeApi } from '../../daemon/node-api.ts';
import { changeServices, workPuts } from '../../daemon/operations/services/service-change.ts';
import { waitForServices } from '../../daemon/operations/services/waiting.ts';
import { isApprovalOn } from '../../daemon/operations/planning/approval.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { runOn } from '../../daemon/operations/find-host.ts';
import { findStorage } from '../../daemon/health/state/replicas.ts';
import { findProject } from '../../daemon/operations/projects/find-project.ts';

interface Import {
  readonly storage: Storage;
  readonly host: HostView;
  readonly paths: readonly string[];
  /** The edit that switches the mounts. */
  readonly puts: readonly LeafPut[];
  /** The enabled services whose mounts change. */
  readonly running: readonly Service[];
  /** Makes the switch count as an `apply`, because the unchanged file gives the same result. */
  readonly applied: Pick<Edit, 'source'>;
  step(name: Step['step'], sinceMs?: number): Promise<CopyStepAnswer>;
}

const atOnce = { wait: false, noPlan: false, dryRun: false, timeoutMs: undefined };

function importCommand(project: string, paths: readonly string[]): string {
  return `trellis project import-dir ${[project, ...paths].map(shellQuote).join(' ')}`;
}

export async function importDirectories(
  context: OperationContext,
  given: ImportRequest & { readonly dryRun: boolean },
): Promise<Outcome> {
  const [node, { project, undo }] = [nodeOf(context), given];
  const [{ services }, storage] = [findProject(node, project), findStorage(node, project)];
  if (isApprovalOn(node))
    refuse('an import cannot wait for approval', 'turn approval off for its duration');
  const [host] = primariesOf(node, storage);
  if (host === undefined)
    refuse(`no online host has the data of ${project}`, 'see `trellis status`');
  const paths = choosePaths(services, given);
  const mounts = (undo ? originalMountPuts : importedMountPuts)(services, paths);
  const run = hex(crypto.getRandomValues(new Uint8Array(8)));
  const work: Import = {
    storage,
    host,
    paths,
    puts: mounts,
    applied: isAsApplied(node, project) ? { source: project } : {},
    running: services.filter((one) => one.isEnabled && mounts.some((put) => put.object === one.id)),
    step: (step, sinceMs) => {
      const call = callOf('project/copy-dir', { project, paths: [...paths], step, run, sinceMs });
      return runOn(step === 'quarantine' ? detached(context) : context, host, call);
    },
  };
  // A refusal after the copy would come with a restart of the services.
  context.editing?.review({ message: `import into ${project}`, puts: mounts });
  return await (undo ? restoreOriginals : importCopies)(context, work, given.dryRun);
}

/** Whether nobody has changed the project since its last `apply`. The next one must still notice such changes. */
function isAsApplied(node: NodeApi, project: string): boolean {
  const [now, last] = [node.reader(envDoc(node)), node.readerAtLastApply(envDoc(node), project)];
  const { declared } = projectOf(node.envView(), project);
  return declaredKinds.every((kind) =>
    declared[kind].every(
      ({ id }) => last !== null && areEquivalent(kind, last.leaves(id), now.leaves(id)),
    ),
  );
}

async function stopServices(
  context: OperationContext,
  services: readonly Service[],
  purpose: string,
): Promise<void> {
  const message = `${purpose}: stop the services`;
  await changeServices(context, atOnce, { services, message }, workPuts.stop);
  const names = services.map(({ name }) => name);
  await waitForServices(context, { services: names, timeoutMs: undefined, watchMs: 0 });
}

/** Returns a context for work that must end even if its caller disconnects. */
export function detached(context: OperationContext): OperationContext {
  return { ...context, signal: context.timers.stopped };
}

/** Pins the project to a host, or removes the pin, as `apply` would. */
function pinPuts({ id: object, isExclusive, placement }: Storage, host: string | null): LeafPut[] {
  if (!isExclusive || (host === null && placement.policy !== 'pinned')) return [];
  const policy = host === null ? placementDefault.policy : 'pinned';
  return [
    { object, pointer: '/placement/policy', value: policy },
    { object, pointer: '/placement/hosts', value: host === null ? null : [host] },
  ];
}

async function importCopies(
  context: OperationContext,
  work: Import,
  isDryRun: boolean,
): Promise<Outcome> {
  const [node, { storage, host, paths, running }] = [nodeOf(context), work];
  const [project, what, names] = [storage.name, paths.join(' and '), running.map((s) => s.name)];
  const isImported = (path: string): boolean => directoryContaining(paths, path) !== undefined;
  assertOnlyUser(node, { project, host: host.name }, paths);
  const left = pinningPaths(servicesOf(node, project)).filter((path) => !isImported(path));
  const { bytes = 0 } = await work.step('measure');
  const plan = [
    `copy ${what} (${formatBytes(bytes)}) on ${host.name} into ${storage.path} while the project runs`,
    ...(names.length === 0
      ? []
      : [`stop ${firstOf(names, 10)}, copy the last changes, and start again on the copy`]),
    `leave ${what} in place; ${project} no longer reads or writes there, but other programs still do`,
    left.length === 0
      ? `unpin ${project} from ${host.name}; each host of role ${storage.role} needs the space for a replica`
      : `note: ${project} stays pinned to ${host.name} by ${listed(left)}`,
  ];
  if (isDryRun) return { plan, result: [] };
  const unpin = left.length === 0 ? pinPuts(storage, null) : [];
  const { sinceMs } = await work.step('copy');
  const kept = await copyAndSwitch(context, { ...work, puts: [...work.puts, ...unpin] }, sinceMs);
  const undo = `\`${importCommand(project, paths)} --undo\``;
  await awaitStart(context, names, { done: `${project} has imported ${what}`, todo: undo });
  const result = [
    ...paths.map(
      (path) => `${project} now mounts ${storage.path}/${importedPart(path, path)} for ${path}`,
    ),
    `the original on ${host.name} is unchanged and no longer used; point backups and other programs at the copy, and delete it when you are satisfied`,
    left.length === 0
      ? `${project} is no longer pinned to ${host.name}; \`trellis status\` shows when it is protected`
      : `${project} stays pinned to ${host.name} by ${listed(left)}`,
    ...kept.map((path) => `an earlier copy was moved to ${path}`),
    `the Compose file needs no change; to go back to the original, run ${undo}`,
  ];
  return { plan, result };
}

/** Stops the services, completes the copy, and starts them on it. After an error, they start on the original. */
async function copyAndSwitch(
  context: OperationContext,
  work: Import,
  sinceMs: number | undefined,
): Promise<readonly string[]> {
  const [node, { storage, paths, puts, running: services }] = [nodeOf(context), work];
  const project = storage.name;
  const message = `import ${paths.join(' and ')} into ${project}`;
  const start = (edit: { message: string; also?: readonly LeafPut[] }): Promise<unknown> =>
    changeServices(detached(context), atOnce, { services, ...edit }, workPuts.start);
  try {
    context.progress(
      `stopping the services; if the daemon fails now, run \`trellis project start ${project}\``,
    );
    await stopServices(context, services, message);
    const stopped = servicesOf(node, project);
    const { kept = [] } = await work.step('finish', sinceMs);
    const now = importedMountPuts(stopped, paths);
    const isSame =
      isSameValue(stopped, servicesOf(node, project)) &&
      isSameValue(
        now,
        puts.filter(({ object }) => object !== storage.id),
      ) &&
      !stopped.some(({ id, isEnabled }) => isEnabled && now.some(({ object }) => object === id));
    if (!isSame) refuse(`${project} was changed during the copy`, 'try again');
    await start({ message, also: puts, ...work.applied });
    return kept;
  } catch (error) {
    await start({ message: `${message}: start the services again` });
    if (importedDirectories(servicesOf(node, project)).includes(paths[0]!)) throw error;
    await work.step('quarantine').catch((cause: unknown) => {
      context.progress(`warning: the unused copy is still in ${storage.path}: ${reasonOf(cause)}`);
    });
    refuse(`cannot ${message}: ${reasonOf(error)}`, 'it continues with the original');
  }
}

async function awaitStart(
  context: OperationContext,
  services: readonly string[],
  { done, todo }: { readonly done: string; readonly todo: string },
): Promise<void> {
  try {
    await waitForServices(context, { services, timeoutMs: undefined, watchMs: 2_000 });
  } catch (error) {
    refuse(`${done}, but: ${reasonOf(error)}`, `check \`trellis status\`, or run ${todo}`);
  }
}

async function restoreOriginals(
  context: OperationContext,
  work: Import,
  isDryRun: boolean,
): Promise<Outcome> {
  const { storage, host, paths, running } = work;
  const [project, what, names] = [storage.name, paths.join(' and '), running.map((s) => s.name)];
  const { bytes = 0 } = await work.step('measure-original');
  const plan = [
    `mount ${what} (${formatBytes(bytes)}) of ${host.name} again, WITHOUT the writes since the import`,
    ...(names.length === 0 ? [] : [`restart ${firstOf(names, 10)}`]),
    `pin ${project} to ${host.name}, and keep its own copy in ${storage.path}`,
  ];
  if (isDryRun) return { plan, result: [] };
  const edit = { services: running, message: `undo the import of ${what} into ${project}` };
  const lasting = detached(context);
  // Stopped services change at once, without a rollout that could return to the copy.
  try {
    await stopServices(lasting, running, edit.message);
    const also = [...work.puts, ...pinPuts(storage, host.name)];
    await changeServices(lasting, atOnce, { ...edit, also, ...work.applied }, workPuts.start);
  } catch (error) {
    refuse(
      `cannot ${edit.message}: ${reasonOf(error)}`,
      `run \`trellis project start ${project}\``,
    );
  }
  const { kept = [] } = await work.step('quarantine');
  const done = `${project} mounts ${what} of ${host.name} again`;
  await awaitStart(context, names, { done, todo: `\`trellis ps --project ${project}\`` });
  const result = [
    `${done}, and is pinned to that host`,
    ...kept.map((path) => `the writes since the import are only in ${path}`),
  ];
  return { plan, result };
}
