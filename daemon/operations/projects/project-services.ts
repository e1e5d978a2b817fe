/**
 * `trellis project ls`, `show`, `start`, `stop` and `restart`: list and change the services of a project or file.
 */
import { compareText } from '../../../crdt/codec.ts';
import { deployedProjects } from '../../../crdt/projects/project.ts';
import type { NodeApi } from '../../node-api.ts';
import { handle } from '../handle.ts';
import { memberOf, nodeOf, type Operation } from '../operation.ts';
import { instanceRows } from '../../health/state/host-rows.ts';
import {
  guardedServices,
  hostName,
  worldOf,
  holderOfStorage,
  type LeaseWorld,
} from '../../health/state/lease-view.ts';
import { projectState } from '../../answers/health-classes.ts';
import { serviceStates } from '../../health/services/service-states.ts';
import type { ProjectRow } from '../../answers/project.ts';
import { serviceCommands } from '../../commands/core/services.ts';
import { changeServices, workPuts } from '../services/service-change.ts';
import { notFound } from '../../base/only-match.ts';
import { protectionOf } from '../../health/protection/protection.ts';
import { toObstacles } from '../../answers/protection.ts';
import { deploymentRows, summaryOf } from '../deployments/deployment-rows.ts';
import { findProject } from './find-project.ts';

export const projectServiceOperations: readonly Operation[] = [
  handle(serviceCommands['project ls'], (context, given) => {
    const node = memberOf(context, given);
    const rows = projectRows(node, worldOf(node, context.leases));
    const waiting = [...((given.all && node.envView().gitProjects?.keys()) || [])]
      .filter((project) => rows.every(({ name }) => name !== project))
      .map((name) => ({ name, hosts: [], services: [] }));
    return [...rows, ...waiting].map((row): ProjectRow => {
      const [latest] = deploymentRows(node, row.name, context.clock.wallMs(), 1);
      return { ...row, ...(latest && { deployment: summaryOf(latest) }) };
    });
  }),
  handle(serviceCommands['project show'], (context, given) => {
    const node = memberOf(context, given);
    const project = findProject(node, given.project);
    const row = projectRows(node, worldOf(node, context.leases)).find(
      ({ name }) => name === project.name,
    );
    if (row === undefined) throw notFound('project', given.project, 'trellis project ls');
    return {
      ...row,
      obstacles: row.protection ? toObstacles(row.protection.reasons) : null,
      ...(project.settings.awaitsIsolation && { awaitsIsolation: true as const }),
    };
  }),
  // Each of these changes all services of the project in one edit and one plan.
  ...(['start', 'stop', 'restart'] as const).map((command) =>
    handle(serviceCommands[`project ${command}`], (context, given) => {
      const all = findProject(nodeOf(context, given), given.project).services;
      // A restart skips stopped services, because they are not supposed to run.
      const services = command === 'restart' ? all.filter(({ isEnabled }) => isEnabled) : all;
      const message = `${command} project ${given.project}`;
      return changeServices(context, given, { services, message }, workPuts[command]);
    }),
  ),
];

function projectRows(node: NodeApi, world: LeaseWorld): ProjectRow[] {
  const guarded = guardedServices(world);
  const instances = instanceRows(node, { guarded });
  const running = Map.groupBy(
    instances.filter(({ state }) => state === 'running'),
    ({ service }) => service,
  );
  const rows = new Map(serviceStates(world, instances).map(({ row }) => [row.name, row]));
  const verdicts = new Map(
    protectionOf(world).flatMap((one) => (one.isStandalone ? [] : [[one.project, one]])),
  );
  return deployedProjects(node.envView()).map(
    ({ name, services: own, users, uses }): ProjectRow => {
      const names = own.map((service) => service.name).toSorted(compareText);
      const others = names.flatMap(
        (service) => running.get(service)?.map(({ host }) => host) ?? [],
      );
      const holder = holderOfStorage(world, name);
      const home = holder === null ? [] : [hostName(world, holder.host)];
      const hosts = new Set([...home, ...others.toSorted(compareText)]);
      return {
        name,
        state: projectState(names.map((service) => rows.get(service)?.state)),
        hosts: [...hosts],
        services: names.map((service) => ({
          name: service,
          condition: rows.get(service)?.condition ?? 'unknown',
        })),
        ...(verdicts.has(name) && { protection: verdicts.get(name)! }),
        ...(users.length > 0 && { users }),
        ...(uses.length > 0 && { uses }),
      };
    },
  );
}
