/** `trellis image update`: deploys the moved tags of a project after a snapshot, and rolls back on failure. */
import type commands from './commands.ts';
import { compareText } from '../../crdt/codec.ts';
import { imageWithoutTag } from '../../crdt/containers/image-name.ts';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import type { Hash } from '../../crdt/ids.ts';
import { firstOf } from '../../crdt/listed.ts';
import { ClusterError, reasonOf, refuse, asClusterError } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { warningMark } from '../../daemon/answers/wire.ts';
import type { OutdatedRow, UpdateAnswer } from './answers.ts';
import { registryHost } from './outdated.ts';
import { declaredMajors, hasVersionTag } from './versions.ts';
import { describeFailure, rejectedImages, rejectImages } from './outcome.ts';
import { editAndPlan, proposeAfter } from '../../daemon/operations/planning/planning.ts';
import { tryDocument } from '../../daemon/operations/edit-document.ts';
import { viewAfter } from '../../daemon/operations/planning/plan-after.ts';
import { putOf } from '../../daemon/operations/images/image.ts';
import { readConfig, completeImagePuts } from '../../daemon/operations/images/image-config.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { runOn } from '../../daemon/operations/find-host.ts';
import type { ParamsOf } from '../../daemon/operations/handle.ts';
import { deploymentsOf, isAutomation } from '../../daemon/operations/deployments/deployments.ts';
import { imageKey, imageOf } from '../../crdt/stored-images.ts';
import { imageTagOf } from '../../crdt/projects/image-tags.ts';
import { projectOf } from '../../crdt/projects/project.ts';
import { removableImages, removalPuts } from '../../daemon/operations/images/unused-images.ts';

type Params = ParamsOf<(typeof commands)['image update']>;

const labelPrefix = 'before-update-';
const snapshotsMax = 3;

export async function updateImages(
  context: OperationContext,
  given: Params,
): Promise<UpdateAnswer> {
  const [node, { project }] = [nodeOf(context), given];
  const rows = await context.remote(node.self.host, callOf('image/outdated', { project }));
  // An image that has failed, or that a person has rolled back, must not return by itself.
  const rejected = isAutomation(context) ? rejectedImages(node, project) : [];
  const [puts, chosen, skipped]: [LeafPut[], OutdatedRow[], string[]] = [[], [], []];
  for (const row of rows) {
    if (rejected.includes(row.movedTo ?? '')) continue;
    const result = row.movedTo === null ? row.error : await fetchUpdate(context, row, given.force);
    if (typeof result === 'string') skipped.push(`skipped ${row.image}: ${result}`);
    if (
      !Array.isArray(result) ||
      rejected.includes(
        imageOf({ image: row.image, source: project }, viewAfter(node, result).images)?.imageId ??
          '',
      )
    )
      continue;
    puts.push(...result);
    chosen.push(row);
  }
  const updated = chosen.map(({ image }) => image);
  if (updated.length === 0) return { updated, skipped, snapshot: null };
  const unused = await removableImages(context, proposeAfter(node, puts).inputs, puts);
  const edit = {
    message: `update ${firstOf(updated)} in ${project}`.slice(0, 400),
    puts: [...puts, ...removalPuts(node, unused)],
  };
  tryDocument(context, edit);
  // The call is repeated for each confirmation, so ask before taking a snapshot.
  const { deploying, review } = context.editing!;
  if (!given.dryRun) {
    await deploying.confirmData(review(edit));
    await deploying.rehearse(edit).catch(async (error: unknown) => {
      if (asClusterError(error).code === 'REHEARSAL_FAILED')
        await rejectImages(context, project, edit);
      throw error;
    });
  }
  const snapshot = given.noSnapshot ? null : await takeSnapshot(context, project, given.dryRun);
  deploying.details.snapshot = snapshot;
  deploying.details.warnings.push(...skipped);
  const options = { wait: false, timeoutMs: undefined, changesPlan: true, dryRun: given.dryRun };
  const { warnings = [] } = await editAndPlan(context, options, edit);
  for (const text of given.dryRun ? warnings : []) context.progress(warningMark + text);
  if (given.dryRun) return { updated, skipped, snapshot };
  await context.remote(node.self.host, callOf('project/finish-deployment', { project }));
  const done = deploymentsOf(node, project).find(({ id }) => id === deploying.started[0]?.id);
  if (done?.result?.error) throw new ClusterError('DEPLOYMENT_FAILED', describeFailure(done));
  if (snapshot !== null) await removeOldSnapshots(context, project);
  return { updated, skipped, snapshot };
}

/** Returns the writes that deploy the new image, or the reason why it is skipped. */
async function fetchUpdate(
  context: OperationContext,
  row: OutdatedRow,
  isForced: boolean,
): Promise<LeafPut[] | string> {
  const [node, { project, image, movedTo }] = [nodeOf(context), row];
  const view = node.envView();
  const { services, repository } = projectOf(view, project);
  const own = services.filter((one) => one.image === image);
  const user = { image, source: project };
  const [stored, tag] = [imageOf(user, view.images), imageTagOf(view, user)];
  const users = [...view.services.values()].filter(
    (one) => imageKey(imageTagOf(view, one)) === imageKey(tag),
  );
  const force = `; to update it anyway, run \`trellis image update ${project} --force\``;
  // A Git project has no file to apply.
  const withPull = repository === undefined;
  if (image.includes('@')) return 'its file names a digest';
  if (!own.some(({ isEnabled }) => isEnabled)) return 'its services are stopped';
  if (stored !== undefined && own.length < users.length)
    return `another project uses the same tag; give each its own${withPull ? ', or update both with `trellis apply --pull`' : ''}`;
  if (!row.isFromRegistry && !isForced)
    return `the registry does not have the running image, which may be a local build${force}`;
  const isSafe = isForced || hasVersionTag(image);
  const majors =
    isSafe || stored === undefined ? '' : await readConfig(context, stored, declaredMajors);
  if (!isSafe && !majors) return `neither its tag nor its labels show the major version${force}`;
  const value = `${image}@${movedTo}`;
  if (stored === undefined)
    return own.map(({ id }) => ({ object: id, pointer: '/imageVersion', value }));
  // A pull by digest leaves the engine's own tag alone, which the next `apply` on that host would otherwise deploy.
  const call = callOf('image/fetch', { image: `${imageWithoutTag(image)}@${movedTo}` });
  const fetched = await runOn(context, registryHost(context), call);
  const next = { ...fetched, ...tag, manifest: fetched.manifest as Hash };
  if (stored.platform !== undefined && next.platform !== stored.platform)
    return `it is for another platform; ${withPull ? 'run `trellis apply --pull`' : 'commit another tag'}`;
  if (!isSafe && (await readConfig(context, next, declaredMajors)) !== majors)
    return `the new image has another major version${force}`;
  return [...(await completeImagePuts(context, [putOf(node, next)]))];
}

/** Returns the ID of the snapshot, or null in a dry run. */
export async function takeSnapshot(
  context: OperationContext,
  name: string,
  dryRun = false,
): Promise<string | null> {
  try {
    const label = labelPrefix + Math.floor(context.clock.wallMs() / 1_000);
    const call = callOf('storage/snapshot', { name, label, dryRun });
    return (await context.remote(nodeOf(context).self.host, call)).snapshot?.id ?? null;
  } catch (error) {
    refuse(`an update of ${name} needs a snapshot, but ${reasonOf(error)}`, 'or add --no-snapshot');
  }
}

async function removeOldSnapshots(context: OperationContext, name: string): Promise<void> {
  const { host } = nodeOf(context).self;
  try {
    const { snapshots } = await context.remote(host, callOf('storage/snapshots', { name }));
    const own = snapshots
      .filter(({ label }) => label?.replace(/\d{10}$/, '') === labelPrefix)
      .toSorted((a, b) => compareText(b.at, a.at));
    for (const { id } of own.slice(snapshotsMax))
      await context.remote(host, callOf('storage/snapshot', { name, rm: id }));
  } catch (error) {
    context.progress(`older snapshots stay until the next update: ${reasonOf(error)}`);
  }
}
