/** Reports deployments that wait for a person, and those whose services keep crashing. */
import { firstOf } from '../../crdt/listed.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import type { Check } from '../../daemon/health/check.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { confirmCommand } from '../../daemon/answers/deployment.ts';
import {
  hasAutomation,
  heldDeployment,
  openDeployment,
  rollbackCommand,
  titleOf,
  unstableDeployment,
} from '../../daemon/operations/deployments/deployments.ts';

function about(project: string) {
  return { objects: [{ kind: 'project', name: project }] } as const;
}

function held(node: NodeApi): ReturnType<Check['find']> {
  const { gitProjects = new Map(), autoUpdates = new Map() } = node.envView();
  return [
    ...gitProjects.keys().map((project: string) => heldDeployment(node, project, 'git')),
    ...autoUpdates.keys().map((project: string) => heldDeployment(node, project, 'image-update')),
  ].flatMap((one) =>
    one?.result?.state === 'held'
      ? {
          ...about(one.project),
          subject: `${one.project}@${one.number}`,
          text: `${titleOf(one)} is held, and the running version stays: ${one.dataChanges.join('; ')}`,
          todo: `to deploy it, run \`${confirmCommand(one.project)}\``,
        }
      : [],
  );
}

function unstable(node: NodeApi, nowMs: number): ReturnType<Check['find']> {
  return [...node.envView().storage.keys()].flatMap((project) => {
    const found = unstableDeployment(node, project, nowMs);
    if (found === null) return [];
    const { deployment, services } = found;
    // An automatic deployment that is still open rolls itself back, and reports its own failure.
    const isOpen = openDeployment(node, project)?.id === deployment.id;
    if (isOpen && hasAutomation(node, deployment.operator)) return [];
    const logs = `see \`trellis logs ${services[0]}\``;
    return {
      ...about(project),
      subject: `${project}@${deployment.number}`,
      text: `${titleOf(deployment)} is unstable: ${firstOf(services)} ${services.length === 1 ? 'keeps' : 'keep'} crashing`,
      todo: deployment.isFirst
        ? logs
        : `${logs}, or undo it with \`${rollbackCommand(deployment)}\``,
    };
  });
}

export default defineHooks({
  checks: [
    { code: 'deployment-held', find: held },
    { code: 'deployment-unstable', find: unstable },
  ],
});
