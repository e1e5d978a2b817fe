/** Completes a push. The tag is written last, so it never names an image that is incomplete or has only one copy. */
import type commands from './commands.ts';
import { imageNameError, imageWithoutTag } from '../../crdt/containers/image-name.ts';
import type { Hash } from '../../crdt/ids.ts';
import { ClusterError, reasonOf, invalid } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { Uploads } from './uploads.ts';
import { isRented } from '../../crdt/rented-hosts.ts';
import { regularMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { replicaHostsOf } from '../../daemon/member/blob-replicas.ts';
import type { ImageRow } from '../../daemon/answers/image.ts';
import { completeImagePuts } from '../../daemon/operations/images/image-config.ts';
import { convertImage } from '../../daemon/operations/images/convert-image.ts';
import { imageUsers, removalPuts } from '../../daemon/operations/images/unused-images.ts';
import { pushPrefix, putOf, recordPush } from '../../daemon/operations/images/image.ts';
import { refuseUnrunnable } from '../../daemon/operations/images/image-hosts.ts';
import { callOf } from '../../daemon/commands/call.ts';
import type { ParamsOf } from '../../daemon/operations/handle.ts';
import { imageKey, versionsOf } from '../../crdt/stored-images.ts';

const tagsKept = 10;

export async function tagImage(
  context: OperationContext,
  uploads: Uploads,
  { image, digest, dryRun }: ParamsOf<(typeof commands)['image tag']>,
): Promise<ImageRow> {
  const fault = imageNameError(image);
  if (fault !== null) throw invalid(`${image} ${fault}`);
  const node = nodeOf(context);
  const architectures = regularMembers(node).map(({ processors }) => processors?.[0]);
  const converted = await convertImage(context.blobs, uploads, digest, architectures);
  const row = { reference: image, ...converted };
  const users = [...node.envView().services.values()].filter((one) => one.image === image);
  refuseUnrunnable(context, users, new Map([[image, row.platform!]]));
  if (dryRun) return row;
  await copyToOtherHost(context, row.manifest as Hash);
  const added = await completeImagePuts(context, [putOf(node, row, true)]);
  const puts = [...added, ...removalPuts(node, oldTags(node, image))];
  await recordPush(context, { wait: true, timeoutMs: 60_000 }, image, puts);
  return row;
}

async function copyToOtherHost(context: OperationContext, manifest: Hash): Promise<void> {
  const node = nodeOf(context);
  const others = regularMembers(node).filter(
    (host) => host.id !== node.self.host && !isRented(host),
  );
  if (others.length === 0) return;
  const call = callOf('image/keep', { blobs: [manifest] });
  let why = 'no other host is online';
  for (const host of replicaHostsOf(manifest, others)) {
    try {
      await context.remote(host, call);
      return;
    } catch (error) {
      context.signal.throwIfAborted();
      why = reasonOf(error);
    }
  }
  const reason = `the image could not be copied to a second host: ${why}`;
  throw new ClusterError('CONFLICT', { reason, todo: 'check `trellis status`, and push again' });
}

function oldTags(node: NodeApi, image: string): readonly string[] {
  const [{ images }, users] = [node.envView(), imageUsers(node)];
  const prefix = `${pushPrefix}${imageWithoutTag(image)}:`;
  const pushed = node.past
    .edits()
    .flatMap(({ message }) => (message.startsWith(prefix) ? message.slice(pushPrefix.length) : []))
    .filter((one) => images.has(one));
  return [...new Set([image, ...pushed])]
    .slice(tagsKept)
    .filter((one) => versionsOf(one, images).every((version) => !users.has(imageKey(version))));
}
