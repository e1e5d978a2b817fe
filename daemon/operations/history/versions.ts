/** `trellis project versions` and `trellis project rollback`. A rollback is applied like an edited export. */
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import { rolledBackPointer } from '../../../crdt/file/apply-file.ts';
import { namesIn } from '../../../crdt/file/project-origin.ts';
import { listsOf, type ObjectLists } from '../../../crdt/kinds/kinds.ts';
import { isFileLeaf, isProblem } from '../../../crdt/kinds/object.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { serviceCommands } from '../../commands/core/services.ts';
import { refuse } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { compare, editOfObjects } from '../desired/compare-file.ts';
import { deploy } from '../desired/run-apply.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { viewAfter } from '../planning/plan-after.ts';
import { previewData, restoreData } from '../deployments/restore-data.ts';
import { rollbackTarget } from '../deployments/rollback-target.ts';
import { formatUnusedFiles } from '../../commands/views/format-notes.ts';
import { workPuts } from '../services/service-change.ts';
import { warningMark } from '../../answers/wire.ts';
import { compareDefinitions } from './compare-definitions.ts';
import type { ProjectRollback, ProjectVersion } from '../../answers/history.ts';
import { rowOf } from './past-edits.ts';
import {
  contentOf,
  differingObjects,
  ProjectHistory,
  type ProjectState,
  type Version,
} from './project-history.ts';
import {
  extraPutsOf,
  fetchContents,
  refuseOrphans,
  restoredKinds,
  restoredState,
} from './restore-version.ts';

export const versionOperations: readonly Operation[] = [
  handle(serviceCommands['project versions'], async (context, given) => {
    const history = new ProjectHistory(nodeOf(context, given), given.project);
    if (given.version !== undefined) {
      const version = await history.find(given.version);
      const diff = await compareDefinitions(version.before, version.after, context.isViewer);
      return [{ ...versionRow(context, history, version), diff }];
    }
    const rows: ProjectVersion[] = [];
    for await (const version of history.versions()) {
      rows.push(versionRow(context, history, version));
      if (rows.length === given.max) break;
    }
    return rows;
  }),
  handle(serviceCommands['project rollback'], rollBack),
];

function versionRow(
  context: OperationContext,
  { project, current }: ProjectHistory,
  { edit, writes, after }: Version,
): ProjectVersion {
  const { hash, operator, at, message } = rowOf(nodeOf(context), edit);
  const commit = writes.find(
    ({ pointer }) => pointer === pointerOf('deployments', project, 'commit'),
  )?.value;
  return {
    version: hash.slice(0, 12),
    at,
    operator,
    message:
      context.scope?.covers(writes) === false
        ? 'an edit that also changed objects outside the project'
        : message,
    commit: typeof commit === 'string' ? commit : null,
    isCurrent: differingObjects(current, after).length === 0,
  };
}

async function rollBack(
  context: OperationContext,
  given: ParamsOf<(typeof serviceCommands)['project rollback']>,
): Promise<ProjectRollback> {
  const node = nodeOf(context, given);
  const [view, history] = [node.envView(), new ProjectHistory(node, given.project)];
  const { project, current } = history;
  const { version, undone, commit } = await rollbackTarget(node, history, given);
  const { snapshot, notes } = await previewData(context, project, undone, given);
  const fileName = `version ${version.edit.hash.slice(0, 12)}`;
  const target = given.withData ? `${fileName} and snapshot ${snapshot}` : fileName;
  const data = { project, plan: [`the services stop, and start again with ${target}`] };
  if (context.editing)
    Object.assign(context.editing.deploying.details, { commit }, given.withData && { data });
  const state = restoredState(view, current, version.after, given.keepSecrets);
  const extraPuts = await extraPutsOf(context, project, state);
  const params = { ...given, fileName, extraPuts, noPush: true };
  const { file, was } = await editOfObjects(
    context,
    fileName,
    objectsIn(current),
    objectsIn(state),
  );
  const after = viewAfter(node, compare(context, params, file, was).result.edit.puts);
  refuseOrphans(view, after);
  await fetchContents(context, view, after);
  const diff = await compareDefinitions(current, state, context.isViewer);
  const kept = [...keptWarnings(state, version.after), ...secretWarnings(current, state), ...notes];
  const stopped = given.withData
    ? projectOf(after, project).services.filter(({ isEnabled }) => isEnabled)
    : [];
  const stops = stopped.flatMap((one) =>
    workPuts.stop(one).map((put) => ({ object: one.id, ...put })),
  );
  const atOnce = given.withData && {
    extraPuts: [...extraPuts, ...stops],
    wait: false,
    watchMs: undefined,
  };
  const all = { ...params, ...atOnce };
  const { hash, changed, plan, seenBy, unused } = await deploy(context, all, {
    file,
    was,
    hasImages: true,
    beforeWrite: ({ puts }) => {
      for (const text of kept) context.progress(`${warningMark}${text}`);
      const message = `roll back project ${project} to ${target}`;
      return { message, isAtomic: true, puts: [...puts, ...rolledBackPuts(node, puts)] };
    },
  });
  if (given.withData && !given.dryRun)
    await restoreData(context, { project, snapshot: snapshot!, stopped }, given);
  const warnings = [...kept, ...unused.map(formatUnusedFiles), ...(plan?.warnings ?? [])];
  // After a restore, the plan that stopped the services is outdated.
  const planned = given.withData && !given.dryRun ? null : plan && { ...plan, warnings };
  return {
    hash,
    changed,
    planned,
    warnings,
    diff,
    ...(snapshot !== null && { snapshot }),
    ...(given.withData && { withData: true }),
    ...(seenBy && { seenBy }),
    ...(given.dryRun && { dryRun: true }),
  };
}

function objectsIn(state: ProjectState): Partial<ObjectLists> {
  const restored = [...state.values()].filter(({ kind }) => restoredKinds.includes(kind));
  return listsOf((of) =>
    restored.flatMap((one) => {
      if (one.kind !== of) return [];
      const object = contentOf(one);
      if (isProblem(object))
        refuse(`that version is invalid: ${object.detail}`, 'choose another version');
      return { ...object, name: one.name };
    }),
  ) as Partial<ObjectLists>;
}

/** Names everything in which the result differs from the version. */
function keptWarnings(state: ProjectState, version: ProjectState): readonly string[] {
  return differingObjects(state, version).map((title) => {
    if (!version.has(title)) return `${title} was added after that version, and is kept`;
    if (!state.has(title)) return `${title} has been removed, and is not restored`;
    return state.get(title)?.kind === 'secret'
      ? `${title} is not rolled back, and keeps its current value`
      : `${title} keeps its current settings; to change them, edit the file and apply it`;
  });
}

/** Marks the fields as `service rollback` does, so that a corrected file can be applied without `--overwrite`. */
function rolledBackPuts(node: NodeApi, puts: readonly LeafPut[]): readonly LeafPut[] {
  if (node.committedPlan()?.inputs.changes === undefined) return [];
  const written = Map.groupBy(
    puts.filter(({ pointer }) => isFileLeaf('service', pointer)),
    ({ object }) => object,
  );
  return [...viewAfter(node, puts).services.values()]
    .filter(({ id }) => written.has(id))
    .map(({ id }) => {
      const earlier = namesIn(node.reader(envDoc(node)).leaf(id, rolledBackPointer));
      const pointers = new Set([...earlier, ...written.get(id)!.map(({ pointer }) => pointer)]);
      return { object: id, pointer: rolledBackPointer, value: [...pointers] };
    });
}

function secretWarnings(current: ProjectState, state: ProjectState): readonly string[] {
  const text = 'returns to its previous value, which a database or provider may no longer accept';
  return differingObjects(current, state)
    .filter((title) => state.get(title)?.kind === 'secret')
    .map((title) => `${title} ${text}; --keep-secrets avoids that`);
}
