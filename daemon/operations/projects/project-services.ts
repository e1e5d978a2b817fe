/**
 * `trellis project ls`, `show`, `start`, `stop` and `restart`: list and change the services of a project or file.
 */
import { compareText } from '../../../crdt/codec.ts';
import { commandSource } from '../../../crdt/kinds/object.ts';
import type { NodeApi } from '../../node-api.ts';
import { handle } from '../handle.ts';
import { memberOf, nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { instanceRows } from '../hosts/host-rows.ts';
import {
  guardedServices,
  hostName,
  worldOf,
  holderOfStorage,
  type LeaseWorld,
  passedOverOf,
} from '../leases/lease-view.ts';
import { projectState } from '../../health/services/health-classes.ts';
import { serviceStates } from '../../health/services/service-states.ts';
import type { ProjectRow } from './project-answers.ts';
import { serviceCommands } from '../../cli/commands/services.ts';
import { changeServices, workPuts } from '../services/service-change.ts';
import { servicesOfProject } from '../services/named-service.ts';
import { notFound } from '../only-match.ts';
import type { Obstacle } from '../desired/apply-answers.ts';
import { survivalNotes } from '../desired/survival.ts';
import { leaseRows } from '../leases/lease-rows.ts';

export const projectServiceOperations: readonly Operation[] = [
  handle(serviceCommands['project ls'], (context, given) => {
    const node = memberOf(context, given);
    return projectRows(node, worldOf(node, context.leases));
  }),
  handle(serviceCommands['project show'], async (context, given) => {
    const node = memberOf(context, given);
    const source = servicesOfProject(node, given.project)[0]?.source;
    const world = worldOf(node, context.leases);
    const row = projectRows(node, world).find(({ name }) => name === source);
    if (row === undefined) throw notFound('project', given.project, 'trellis project ls');
    return { ...row, obstacles: await currentObstacles(context, world, row.name) };
  }),
  // Each of these changes all services of the project in one edit and one plan.
  ...(['start', 'stop', 'restart'] as const).map((command) =>
    handle(serviceCommands[`project ${command}`], (context, given) => {
      const all = servicesOfProject(nodeOf(context, given), given.project);
      // A restart skips stopped services, because they are not supposed to run.
      const services = command === 'restart' ? all.filter(({ isEnabled }) => isEnabled) : all;
      const message = `${command} project ${given.project}`;
      return changeServices(context, given, { services, message }, workPuts[command]);
    }),
  ),
];

/** Adds what a plan cannot know to its obstacles: whether another host is ready to take over now. */
async function currentObstacles(
  context: OperationContext,
  world: LeaseWorld,
  project: string,
): Promise<readonly Obstacle[] | null> {
  const plan = world.node.committedPlan()?.plan;
  if (plan === undefined) return null;
  const { survival } = await survivalNotes(
    context,
    { inputs: world.node.planInputs(), plan },
    project,
  );
  if (survival?.survives !== true) return survival?.obstacles ?? null;
  const subjects = world.subjects.filter(({ storage }) => storage === project);
  const { holder = null, candidates = [] } = leaseRows({ ...world, subjects })[0] ?? {};
  const notReady = subjects
    .flatMap((one) => passedOverOf(world, one))
    .map(({ host }) => hostName(world, host));
  if (holder !== null && candidates.some((host) => host !== holder && !notReady.includes(host)))
    return [];
  return [
    {
      code: 'no-standby',
      message: 'No other host is ready to take over yet.',
      remedy: `\`trellis lease show ${project}\` gives the reason for each host.`,
    },
  ];
}

function projectRows(node: NodeApi, world: LeaseWorld): ProjectRow[] {
  const guarded = guardedServices(world);
  const instances = instanceRows(node, { guarded });
  const running = Map.groupBy(
    instances.filter(({ state }) => state === 'running'),
    ({ service }) => service,
  );
  const rows = new Map(serviceStates(world, instances).map(({ row }) => [row.name, row]));
  // Services created by individual commands have no file, so they belong to no project.
  const services = [...node.envView().services.values()].filter(
    ({ source }) => source !== '' && source !== commandSource,
  );
  return [...Map.groupBy(services, ({ source }) => source)]
    .map(([name, own]): ProjectRow => {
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
      };
    })
    .toSorted((a, b) => compareText(a.name, b.name));
}
