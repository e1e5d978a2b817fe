/** Runs the steps that offer another version of a project: as files, as a commit, or as a build of its image. */
import { mayBeUndone, type Edit } from './edits.ts';
import type { Client } from './client.ts';
import { composePath } from './projects.ts';
import type { Run } from './run.ts';
import { hasRegistry } from './setup.ts';

/** Changes the files on every host, as if the operator had one working copy. */
export function editFiles(
  run: Run,
  { project, identity }: Client,
  edits: readonly Edit[],
): boolean {
  const { state, cluster, operator } = run;
  if (!state.canJump || state.hosts.some((one) => one.isDiskFull && one.isMember)) return false;
  state.edits.set(project, edits);
  identity.noteRequest(cluster.nowMs());
  if (mayBeUndone(edits)) state.autoUpdated.add(project.name);
  for (const host of state.hosts.filter(({ isDiskFull }) => !isDiskFull))
    for (const [path, text] of Object.entries(operator.filesOf(project, edits)))
      cluster.writeFile(host.name, path, text);
  return true;
}

export function pushCommit(run: Run, edits: readonly Edit[]): boolean {
  const { state, cluster, operator } = run;
  const { project, identity, secret } = run.clients[0]!;
  if (!state.setup.extras.includes('pushes')) return false;
  identity.noteRequest(cluster.nowMs());
  state.autoUpdated.add(project.name);
  secret.isCommitted = true;
  cluster.pushCommit!(operator.filesOf(project, edits));
  return true;
}

export async function publishImage(run: Run, edits: readonly Edit[]): Promise<boolean> {
  const { state, cluster, clients } = run;
  if (!hasRegistry(state.setup) || (edits.length > 0 && !state.canJump)) return false;
  state.hasEditedImage ||= edits.length > 0;
  for (const { identity } of clients) identity.noteRequest(cluster.nowMs());
  await cluster.publishImage(edits);
  return true;
}

export async function pullImage({ state, cluster }: Run, host: string): Promise<boolean> {
  const { isOn = false, isDiskFull = false } = state.host(host) ?? {};
  if (!state.setup.extras.includes('sharing') || !isOn || isDiskFull) return false;
  await cluster.pullImage(host);
  return true;
}

/** Brings back the first files and image, and returns the command that deploys them, if they have been changed. */
export async function restoreFirstVersion(run: Run, client: Client): Promise<readonly string[]> {
  const { edits, hasEditedImage } = run.state;
  if (!edits.has(client.project) && !hasEditedImage) return [];
  editFiles(run, client, []);
  if (hasEditedImage) await publishImage(run, []);
  const images = hasEditedImage ? '--pull' : '--no-push';
  return [`apply -f ${composePath(client.project)} ${images} --prune --overwrite --yes`];
}
