/** Parses a desired state file and compares it with the current state, producing either an edit or a validation error. */
import { applyEdits, type ApplyInputs } from '../../../crdt/file/apply-file.ts';
import { shortSource } from '../../../crdt/file/edit-message.ts';
import type { ApplyResult } from '../../../crdt/file/apply-result.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { treeOf, type FileNode } from '../../../crdt/file/file-tree.ts';
import type { SentFile } from '../../../crdt/file/from-files.ts';
import type { LeafPut, LeafReader } from '../../../crdt/document/leaves.ts';
import { firstLevel, knownLevel } from '../../../crdt/levels.ts';
import { defaultConfig } from '../../base/config.ts';
import { ClusterError } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { checkPutsLevel } from '../../replication/level-checks.ts';
import { checkEditSize } from '../../replication/write-errors.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { refuseConflictsWithAbsent, refuseSharedFiles, type Applied } from './apply-notes.ts';
import {
  refuseManyPorts,
  refuseOwnedPorts,
  refuseSameHostPorts,
  formatProblems,
  ownPortsOf,
  sshHostsOf,
  type GivenFile,
} from './port-conflicts.ts';
import { firstRole, type FirstRole } from '../hosts/first-role.ts';
import { keepVersions } from '../images/fetch-images.ts';
import { objectIds } from '../object-ids.ts';
import { viewAfter, overlay, newProblems } from '../planning/plan-after.ts';
import { originPuts, type ProjectOrigin } from '../projects/project-origin.ts';
import { backupSettingPuts, withSettings } from '../projects/project-settings.ts';
import { fileError, staleError } from './file-errors.ts';
import { readDesiredFile } from './file-reader.ts';
import { sshPort } from './file-reading.ts';
import { newFileErrors, setPuts } from './file-edits.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { hideInLeaf } from '../../../crdt/file/redaction.ts';
import { tryDocument } from '../edit-document.ts';
import type { EnvView } from '../../../crdt/model.ts';
import {
  listedIn,
  objectKinds,
  sectionInFile,
  specsIn,
  type ObjectLists,
} from '../../../crdt/kinds/kinds.ts';
import { objectInFile } from '../../../crdt/kinds/object.ts';
import { projectOf, isComposeProject } from '../../../crdt/projects/project.ts';
import { forbidden } from '../environments/access.ts';

const sourceDefault = 'file';

/** How a desired state is written, wherever it comes from. */
export interface WriteParams extends ProjectOrigin {
  readonly env?: string | undefined;
  /** What errors call the desired state. */
  readonly fileName: string;
  /** The text that it was read from, if any, in which errors name a line. */
  readonly text?: string | undefined;
  readonly source?: string | undefined;
  /** The configuration values to set in this environment, by name. If omitted, required values are not checked for. */
  readonly set?: Readonly<Record<string, string>> | undefined;
  /** The values of secrets in base64, by name. */
  readonly secrets?: Readonly<Record<string, string>> | undefined;
  /** Additional fields to write in the same configuration change, supplied by a command. */
  readonly extraPuts?: readonly LeafPut[];
  /** The variables of a Compose project that are from an `env_file`, as 'SERVICE NAME PATH'. */
  readonly fromEnvFiles?: readonly string[] | undefined;
  readonly prune?: boolean;
  readonly overwrite?: boolean;
  /** A role to create and assign to every host if no host has a role yet. */
  readonly firstRole?: string | undefined;
  /** The host on which new storage is initialized. */
  readonly beginOn?: string | undefined;
  /** Whether new storage may start empty although a host has earlier data for its path. */
  readonly empty?: boolean | undefined;
}

export interface FileParams extends WriteParams {
  readonly text: string;
  /** The file's text before a user edited it by hand; see `Wanted.was`. */
  readonly was?: string | undefined;
  readonly sent?: readonly SentFile[] | undefined;
}

export interface Wanted {
  readonly file: DesiredFile;
  /**
   * The objects before they were edited. If set, only the differences are written, and `prune` is ignored. `source` counts
   * only if it is a Compose project, which then gets the added objects.
   */
  readonly was?: DesiredFile | undefined;
}

/** The text of a file, or the tree of objects that a command has made. */
interface Unread extends Pick<FileParams, 'fileName' | 'set' | 'sent'> {
  readonly text: string | FileNode;
  readonly was?: string | FileNode | undefined;
}

/**
 * Computes the edit that makes the desired state match the file, and validates it against the existing objects. Throws
 * FILE_INVALID, STALE or EDIT_TOO_LARGE.
 */
export function compare(
  context: OperationContext,
  given: WriteParams,
  file: DesiredFile,
  was?: DesiredFile,
): { result: ApplyResult; role: FirstRole | null } {
  const node = nodeOf(context);
  const newId = objectIds(context, node);
  const view = node.envView();
  const reader = overlay(node.reader(envDoc(node)), view, []);
  const sources = was === undefined ? sourcesOf(node, given) : { source: sourceDefault };
  const { source, former } = sources;
  const last = (name: string): LeafReader | null => node.readerAtLastApply(envDoc(node), name);
  const settled =
    was === undefined
      ? withSettings(node, source, file, given.fromEnvFiles)
      : { file, puts: backupSettingPuts(node, was, file), replacesBackup: false };
  const compared = applyEdits({
    file: settled.file,
    ...sources,
    ...(was === undefined ? {} : { was, project: composeProject(view, given.source) }),
    current: { view, reader },
    lastApplied: last(source) ?? (former === undefined ? null : last(former.name)),
    options: { prune: given.prune === true, overwrite: given.overwrite === true },
    replacesBackup: settled.replacesBackup,
    newId,
  });
  const stale = compared.stale.map((one) =>
    context.isViewer === true ? { ...one, current: hideInLeaf(one.pointer, one.current) } : one,
  );
  if (stale.length > 0)
    throw staleError({ ...given, isEdit: was !== undefined }, stale, view.storage.has(source));
  const role = firstRole(node, given.firstRole, newId);
  const own = [...setPuts(node, compared.edit.puts, given.set), ...settled.puts];
  const wanted = [...(role?.puts ?? []), ...compared.edit.puts, ...own, ...(given.extraPuts ?? [])];
  const { directory, profiles, secretChoices, volumeNames } = given;
  const changed = { puts: wanted, after: viewAfter(node, wanted) };
  const isProject = (directory ?? profiles ?? secretChoices ?? volumeNames) !== undefined;
  const origin = isProject ? originPuts(node, { ...given, source }, changed) : [];
  const puts = origin.length === 0 ? wanted : [...wanted, ...origin];
  const result = { ...compared, edit: { ...compared.edit, puts } };
  // Reject an oversized configuration change now, because computing a plan for it would be slow.
  const tooLarge = checkEditSize(result.edit, defaultConfig);
  if (tooLarge !== null) throw tooLarge;
  const { needs = firstLevel } = view;
  const question = { env: node.env, needs, knows: knownLevel };
  const tooLow = checkPutsLevel(result.edit.puts, node.reader(envDoc(node)), question);
  if (tooLow !== null) throw tooLow;
  // Even a preview would tell a limited operator about the paths and objects that the file names.
  if (context.scope !== undefined) tryDocument(context, result.edit);
  const origins = { ...given, services: file.services };
  refuseManyPorts(origins, changed.after);
  refuseSharedFiles(appliedTo(node, file, result), given.fileName);
  refuseNewProblems(node, origins, result);
  const reason = newFileErrors(node, changed.after);
  if (reason !== '') throw new ClusterError('FILE_INVALID', { file: given.fileName, reason });
  return { result, role };
}

function composeProject(view: EnvView, source = ''): string | undefined {
  return isComposeProject(view, source) ? source : undefined;
}

export function appliedTo(
  node: NodeApi,
  { services }: DesiredFile,
  { edit, summary }: ApplyResult,
): Applied {
  const views = { before: node.envView(), after: viewAfter(node, edit.puts) };
  return { ...views, services: services.map(({ name }) => name), summary };
}

/**
 * Returns the source name under which a file's objects are tracked. Older releases used only the file's base name,
 * which two files can share; if objects are still tracked under that name, it is returned as `former`. Throws USAGE if
 * `prune` is set without a source.
 */
export function sourcesOf(
  node: NodeApi,
  given: Pick<FileParams, 'source' | 'prune'>,
): Pick<ApplyInputs, 'source' | 'former'> {
  if (given.source === undefined && given.prune) {
    const reason =
      '`prune` requires `source`, because pruning removes only objects that were created from that source';
    throw new ClusterError('USAGE', { reason, command: 'apply' });
  }
  const { source = sourceDefault } = given;
  const name = shortSource(source);
  const { service, storage } = projectOf(node.envView(), name).declared;
  const isKnown = service.length + storage.length > 0;
  if (name === source || !isKnown) return { source };
  return { source, former: { name, together: node.createdTogether(envDoc(node), name) } };
}

/** Validates the objects that a command has changed from `before` to `after`, by the rules for a file. */
export function editOfObjects(
  context: OperationContext,
  fileName: string,
  before: Partial<ObjectLists>,
  after: Partial<ObjectLists>,
): Promise<Wanted> {
  return readWanted(context, { fileName, text: objectTree(after), was: objectTree(before) });
}

export function objectTree(lists: Partial<ObjectLists>): FileNode {
  const sections = objectKinds.map((kind) => [
    sectionInFile(kind),
    Object.fromEntries(listedIn(lists, kind).map((one) => [one.name, objectInFile(kind, one)])),
  ]);
  return treeOf({ apiVersion: 'trellis/v1', ...Object.fromEntries(sections) });
}

export async function readWanted(context: OperationContext, given: Unread): Promise<Wanted> {
  const node = nodeOf(context);
  const file = await parse(context, node, given);
  if (given.was === undefined) return { file };
  const was = await parse(context, node, { text: given.was, fileName: 'was' });
  // The comparison would report the current values of another project's object.
  for (const kind of objectKinds)
    for (const { name } of specsIn(was, kind))
      if (context.scope?.owns(kind, name) === false)
        throw forbidden(context, `access ${kind} ${name}`);
  return { file, was };
}

/** Parses a desired state file. Throws FILE_INVALID, NOT_SUPPORTED or EDIT_TOO_LARGE. */
export async function parse(
  context: OperationContext,
  node: NodeApi,
  given: Unread,
): Promise<DesiredFile> {
  const { text, fileName, set, sent, was } = given;
  const existing = { ...node.envView(), set, sent };
  const reading = { text, fileName, existing, ownPorts: ownPortsOf(node) };
  let read = await readDesiredFile(reading, context.signal);
  // Query the hosts for their SSH ports only if the file publishes port 22.
  if ('errors' in read && read.errors.some(({ takenPort }) => takenPort === `${sshPort}/tcp`)) {
    const ssh = await sshHostsOf(context, node);
    read = await readDesiredFile({ ...reading, ssh }, context.signal);
  }
  const inputs = was === undefined ? node.committedPlan()?.inputs : undefined;
  if ('ok' in read)
    return operationHooks.reduce(
      (file, hooks) => hooks.adjustFile?.(file, inputs, node) ?? file,
      keepVersions(read.ok, existing.services),
    );
  throw 'tooLarge' in read
    ? new ClusterError('EDIT_TOO_LARGE', read.tooLarge)
    : fileError(fileName, read.errors);
}

/** Rejects the entire file if its fields, although valid on their own, conflict with the existing state. */
function refuseNewProblems(node: NodeApi, given: GivenFile, result: ApplyResult): void {
  const { edit, summary } = result;
  const views = { before: node.envView(), after: viewAfter(node, edit.puts) };
  const fresh = newProblems(node, edit.puts);
  if (fresh.length === 0) return refuseSameHostPorts(node, given, views);
  const { others, clashes } = formatProblems(fresh, views);
  refuseConflictsWithAbsent([...others, ...clashes], summary, given.fileName);
  refuseOwnedPorts(node, given, views);
  const reason = [...others, ...clashes.map((text) => `${text}; publish another`)].join('; ');
  const details = { file: given.fileName, reason, problems: fresh };
  const sites = new Set([...views.before.sites.values()].map(({ id }) => id));
  throw new ClusterError('FILE_INVALID', {
    ...details,
    ...(fresh.every(({ object }) => object !== null && sites.has(object)) && { isConflict: true }),
    ...(others.length === 0 && { isTaken: true }),
  });
}
