/** Remembers the images that a rollback has replaced, and announces the outcome of automatic updates. */
import type { Deployment } from '../../crdt/deployment-records.ts';
import { pointerOf, type Edit, type LeafPut } from '../../crdt/document/leaves.ts';
import { namesIn } from '../../crdt/file/project-origin.ts';
import type { EnvView } from '../../crdt/model.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { announce } from '../notifications/service.ts';
import { envDoc, type NodeApi } from '../../daemon/node-api.ts';
import { viewAfter } from '../../daemon/operations/planning/plan-after.ts';
import { logCommand, restoreAdvice } from '../../daemon/answers/deployment.ts';
import { editDocument } from '../../daemon/operations/edit-document.ts';
import { imageOf } from '../../crdt/stored-images.ts';
import { projectOf } from '../../crdt/projects/project.ts';

const rejectedMax = 50;

function pointerFor(project: string): string {
  return pointerOf('deployments', project, 'triedImages');
}

/** Returns the IDs and digests of the images that must not return without a person. */
export function rejectedImages(node: NodeApi, project: string): readonly string[] {
  return namesIn(node.reader(envDoc(node)).leaf('settings', pointerFor(project)));
}

function imagesOf(view: EnvView, project: string): ReadonlySet<string> {
  const { services } = projectOf(view, project);
  return new Set(
    services
      .filter(({ image }) => !image.startsWith(`${project}-`))
      .flatMap(
        (one) => imageOf(one, view.images)?.imageId ?? one.imageVersion?.split('@')[1] ?? [],
      ),
  );
}

export function deploymentPuts(
  context: OperationContext,
  { project, trigger, result }: Deployment,
  edit?: Edit,
): readonly LeafPut[] {
  if (edit === undefined || (trigger !== 'rollback' && result?.state !== 'undoing')) return [];
  const node = nodeOf(context);
  return rejectionPuts(node, project, { from: node.envView(), to: viewAfter(node, edit.puts) });
}

/** Keeps automatic updates from trying the images of an edit again. */
export async function rejectImages(
  context: OperationContext,
  project: string,
  edit: Edit,
): Promise<void> {
  const node = nodeOf(context);
  const puts = rejectionPuts(node, project, {
    from: viewAfter(node, edit.puts),
    to: node.envView(),
  });
  const message = `reject the new images of ${project}`;
  await editDocument({ ...context, editing: undefined }, { message, puts });
}

function rejectionPuts(
  node: NodeApi,
  project: string,
  { from, to }: Readonly<Record<'from' | 'to', EnvView>>,
): readonly LeafPut[] {
  const left = imagesOf(from, project).difference(imagesOf(to, project));
  const value = [...new Set([...rejectedImages(node, project), ...left])].slice(-rejectedMax);
  return left.size === 0 ? [] : [{ object: 'settings', pointer: pointerFor(project), value }];
}

export function describeFailure(deployment: Deployment): { reason: string; todo: string } {
  const { message, result } = deployment;
  const todo = result?.snapshot
    ? restoreAdvice(deployment, result.snapshot)
    : `see \`${logCommand(deployment)}\``;
  return { reason: `failed to ${message}: ${result?.error}`, todo };
}

export function afterOutcome(node: NodeApi, deployment: Deployment): void {
  const { project, trigger, isAutomatic, message, result, warnings } = deployment;
  if (trigger !== 'image-update' || !isAutomatic) return;
  const kept = result?.snapshot ? `, after taking the snapshot ${result.snapshot}` : '';
  if (result?.state === 'deployed')
    announce(
      node,
      'image.updated',
      project,
      [message.replace(/^\w+/, 'updated') + kept, ...warnings].join('; '),
    );
  if (result?.state !== 'failed' && result?.state !== 'rolled-back') return;
  const { reason, todo } = describeFailure(deployment);
  announce(node, 'image.not-updated', project, `${reason}; ${todo}`);
}
