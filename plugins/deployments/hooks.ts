/** Reports deployments that wait for a person, and those whose services keep crashing. */
import { firstOf } from '../../crdt/listed.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import type { Check } from '../../daemon/health/check.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { confirmCommand } from '../../daemon/answers/deployment.ts';
import {
  crashingServices,
  hasAutomation,
  heldDeployment,
  lastApplied,
  rollbackCommand,
  titleOf,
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
    const services = crashingServices(node, project, nowMs);
    const last = lastApplied(node, project);
    if (services.length === 0 || last === undefined) return [];
    // An automatic deployment that is still open rolls itself back, and reports its own failure.
    if (last.result === null && hasAutomation(node, last.operator)) return [];
    const logs = `see \`trellis logs ${services[0]}\``;
    return {
      ...about(project),
      subject: `${project}@${last.number}`,
      text: `${titleOf(last)} is unstable: ${firstOf(services)} ${services.length === 1 ? 'keeps' : 'keep'} crashing`,
      todo: last.isFirst ? logs : `${logs}, or undo it with \`${rollbackCommand(last)}\``,
    };
  });
}

export default defineHooks({
  checks: [
    { code: 'deployment-held', find: held },
    { code: 'deployment-unstable', find: unstable },
  ],
});
