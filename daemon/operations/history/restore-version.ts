/** Decides which parts of a project's earlier version a rollback restores, and checks that it can. */
import { carriedBlobs } from '../../../crdt/containers/carried-blobs.ts';
import { equalLeaves, pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import { namesIn, variablesPointer } from '../../../crdt/file/project-origin.ts';
import { blobsOf } from '../../../crdt/files/model.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { objectsOf, type ObjectKind } from '../../../crdt/kinds/kinds.ts';
import { listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { asClusterError, messageParts, refuse } from '../../base/errors.ts';
import { ensureBlob } from '../../member/blob-replicas.ts';
import { versionPuts } from '../desired/file-edits.ts';
import { completeImagePuts } from '../images/image-config.ts';
import { pushImage, putOf } from '../images/image.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { objectIds } from '../object-ids.ts';
import type { ProjectObject, ProjectState } from './project-history.ts';
import { imageKey, imageOf, imagePointer } from '../../../crdt/stored-images.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';
import { copyPuts } from '../images/image-records.ts';
import type { Service } from '../../../crdt/objects.ts';
import { ownerOf, projectOf } from '../../../crdt/projects/project.ts';

export const restoredKinds: readonly ObjectKind[] = ['service', 'file', 'value', 'site'];
const applyAgain = "apply that version's files again, or choose a later version";

/** Returns the project after a rollback. Services are the only objects that it removes. */
export function restoredState(
  view: EnvView,
  current: ProjectState,
  version: ProjectState,
  keepsSecrets: boolean,
): ProjectState {
  const state = new Map([...current].filter(([, { kind }]) => kind !== 'service'));
  for (const [title, old] of version) {
    const { kind, name, leaves, notes } = old;
    const now = current.get(title);
    if (now === undefined && objectsOf(view, kind).has(name))
      refuse(`${title} no longer belongs to this project`, 'remove it, or choose a later version');
    if (kind === 'secret') {
      if (now === undefined)
        refuse(
          `${title} has been removed since that version`,
          `run \`trellis secret put ${name}\` first`,
        );
      const isInVault =
        leaves.has('/version') && view.secrets.get(name)?.previous === leaves.get('/version');
      if (isInVault && !keepsSecrets)
        state.set(title, { ...withFields(now, old, ['/version']), notes });
    } else if (kind === 'site' && now !== undefined)
      state.set(title, withFields(now, old, ['/service', '/port']));
    else if (restoredKinds.includes(kind)) state.set(title, old);
  }
  return state;
}

function withFields(
  now: ProjectObject,
  old: ProjectObject,
  pointers: readonly string[],
): ProjectObject {
  const kept = [...now.leaves].filter(([at]) => !pointers.includes(at));
  const restored = [...old.leaves].filter(([at]) => pointers.includes(at));
  return { ...now, leaves: new Map([...kept, ...restored]) };
}

/** Returns the writes that a file cannot express: owners, values of secrets, images and the origins of variables. */
export async function extraPutsOf(
  context: OperationContext,
  project: string,
  state: ProjectState,
): Promise<readonly LeafPut[]> {
  const view = nodeOf(context).envView();
  const newId = objectIds(context, nodeOf(context));
  const puts: LeafPut[] = [];
  for (const one of state.values()) {
    const { kind, name, leaves } = one;
    if (!objectsOf(view, kind).has(name))
      puts.push({ object: newId(kind, name), pointer: '/source', value: project });
    const secret = kind === 'secret' ? view.secrets.get(name) : undefined;
    if (secret !== undefined && secret.version !== leaves.get('/version'))
      puts.push(...versionPuts(secret, String(leaves.get('/version'))));
    if (kind === 'service')
      puts.push(
        ...originPuts(view, one),
        ...(await completeImagePuts(context, await imagePuts(context, project, one))),
      );
  }
  return puts;
}

function originPuts(view: EnvView, { name, leaves, variables }: ProjectObject): readonly LeafPut[] {
  const pointer = variablesPointer(name);
  const now = view.promotion?.get(pointer) ?? null;
  // A removed variable stays listed, because `service rollback` can bring it back.
  const removed = namesIn(now).filter((one) => !leaves.has(pointerOf('env', one)));
  const value = variables && [...new Set([...namesIn(variables), ...removed])].toSorted();
  return equalLeaves(now, value) ? [] : [{ object: 'settings', pointer, value }];
}

async function imagePuts(
  context: OperationContext,
  project: string,
  { leaves, image }: ProjectObject,
): Promise<readonly LeafPut[]> {
  const view = nodeOf(context).envView();
  const reference = String(leaves.get('/image'));
  const [manifest, imageId, platform] = namesIn(image);
  const user = { image: reference, source: project };
  if (imageOf(user, view.images)?.imageId === imageId) return [];
  const tag = imageTagOf(view, user);
  const isMoved = (one: Service): boolean =>
    ownerOf(view, one) !== projectOf(view, project) &&
    imageKey(imageTagOf(view, one)) === imageKey(tag);
  if (view.services.values().some(isMoved))
    refuse(
      `image ${reference} has been replaced since that version, and another project uses it`,
      'deploy the earlier image under a tag of its own',
    );
  if (image === null && !leaves.has('/imageVersion'))
    refuse(
      `image ${reference} has been pushed since that version, whose own image is unknown`,
      'choose a later version',
    );
  if (image === null) return copyPuts(nodeOf(context), tag);
  if (await fetched(context, manifest as Hash))
    return [{ object: 'settings', pointer: imagePointer(tag), value: image }];
  // The cluster deletes old images, but this host's engine or the registry may still have the same one.
  const lost = `the cluster no longer has image ${reference} as it was in that version`;
  const mayPull = !reference.startsWith(`${project}-`);
  const row = await pushImage(context, reference, { mayPull, platform }).catch((error: unknown) =>
    refuse(`${lost}: ${messageParts(asClusterError(error))[0]}`, applyAgain),
  );
  if (row.imageId !== imageId) refuse(`${lost}, and its tag now names another image`, applyAgain);
  return [putOf(nodeOf(context), { ...row, ...tag })];
}

/** Throws CONFLICT if a site would lose its service. */
export function refuseOrphans(before: EnvView, after: EnvView): void {
  for (const name of before.services.keys().filter((one) => !after.services.has(one))) {
    const users = operationHooks.flatMap(
      (hooks) => hooks.dependents?.(after, 'service', name) ?? [],
    );
    if (users.length > 0)
      refuse(
        `that version has no service ${name}, which is used by ${listed(users)}`,
        'remove or update the dependent objects first',
      );
  }
}

/** Brings the files that a rollback needs to this host. Throws CONFLICT if one is gone. */
export async function fetchContents(
  context: OperationContext,
  before: EnvView,
  after: EnvView,
): Promise<void> {
  const present = contentsOf(before);
  for (const [hash, title] of contentsOf(after))
    if (!present.has(hash) && !(await fetched(context, hash)))
      refuse(`no reachable host still has ${title} as it was in that version`, applyAgain);
}

async function fetched({ blobs, signal }: OperationContext, hash: Hash): Promise<boolean> {
  try {
    await ensureBlob(blobs, hash, signal);
    return true;
  } catch (error) {
    if (asClusterError(error).code !== 'BLOB_UNAVAILABLE') throw error;
    return false;
  }
}

function contentsOf({ services, configFiles }: EnvView): ReadonlyMap<Hash, string> {
  const titles = new Map<Hash, string>();
  for (const [name, service] of services)
    for (const hash of carriedBlobs(service)) titles.set(hash, `a mounted file of ${name}`);
  for (const [name, file] of configFiles)
    for (const hash of blobsOf([file])) titles.set(hash, `file ${name}`);
  return titles;
}
