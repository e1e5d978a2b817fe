/** `trellis project isolate`: confirms the isolation of projects from before feature level 10, and previews its effect. */
import { projectSettingPut } from '../../../crdt/file/project-settings.ts';
import { boundariesLevel, levelOf } from '../../../crdt/levels.ts';
import { firstOf, listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import {
  awaitingIsolation,
  isolationOf,
  somePort,
  type Isolation,
} from '../../../crdt/projects/isolation.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { ClusterError, reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { editSettings } from '../../../daemon/operations/environments/edit-settings.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type commands from '../commands.ts';

type Params = ParamsOf<(typeof commands)['project isolate']>;

const itemsShown = 20;

export async function isolateProjects(
  context: OperationContext,
  given: Params,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const projects = chosenProjects(node, given);
  const message = `isolate ${firstOf(projects)}`;
  const puts = projects.map((name) => projectSettingPut(name, ['awaitsIsolation'], null));
  if (projects.length === 0)
    return { hash: null, changed: 0, ...(given.dryRun && { dryRun: true, plan: [] }) };
  const inputs = node.committedPlan()?.inputs ?? node.planInputs();
  const isolation = isolationOf(inputs, node.envView(), projects);
  const services = projects.flatMap((name) => projectOf(inputs, name).services);
  const hosts = await Promise.all(
    envMembers(node).map((host) => previewHost(context, host, projects)),
  );
  const losses = [...hosts.flat(), ...blockedByName(inputs, services, isolation)];
  const warnings = [...losses, ...closedPorts(inputs, services, isolation)];
  const outcome =
    losses.length === 0
      ? 'no connection of the last two minutes would end'
      : `to keep a client, first let it join the project's network, such as ${projects[0]}_default, as \`external\``;
  const actions = [`isolate ${listed(projects, itemsShown)}`, ...warnings, outcome];
  return await editSettings(context, { ...given, actions }, { message, puts }, warnings);
}

/** Returns the names of the chosen projects that are not isolated yet. */
function chosenProjects(node: NodeApi, { project, all }: Params): readonly string[] {
  const view = node.envView();
  if ((project === undefined) !== all)
    throw new ClusterError('USAGE', {
      reason: 'name one project, or pass --all',
      command: 'project isolate',
    });
  if (levelOf(view.needs) < boundariesLevel)
    refuse(
      `isolating projects requires feature level ${boundariesLevel}`,
      `upgrade all hosts, and run \`trellis env set level ${boundariesLevel}\``,
    );
  if (project !== undefined && projectOf(view, project).storage === null)
    throw notFound('project', project, 'trellis project ls');
  return awaitingIsolation(view).flatMap(({ name }) => (all || name === project ? name : []));
}

async function previewHost(
  context: OperationContext,
  host: HostView,
  projects: readonly string[],
): Promise<readonly string[]> {
  if (host.liveness === 'dead')
    return [`the connections on ${host.name} were not checked, because it is not responding`];
  try {
    const rows = await runOn(context, host, callOf('project/preview-isolation', { projects }));
    return rows.map(({ from, to }) => `the connections from ${from} to ${to} end on ${host.name}`);
  } catch (error) {
    return [`the connections on ${host.name} were not checked: ${reasonOf(error)}`];
  }
}

/** Finds clients that connect too rarely to be seen, by the names in their variables and commands. */
function blockedByName(
  inputs: PlanInputs,
  services: readonly Service[],
  isolation: Isolation,
): readonly string[] {
  const covered = services.filter((service) => isolation.covers(service));
  return inputs.services.flatMap(({ name, env, command, networkMode }) => {
    if (networkMode !== undefined) return [];
    const words = new Set([...Object.values(env), ...command].join(' ').split(/[^\w-]+/));
    return covered
      .filter((one) => words.has(one.name) && !isolation.callersOf(one, somePort).includes(name))
      .map((one) => `${name} has the name ${one.name} in its settings, and can no longer reach it`);
  });
}

function closedPorts(
  { hosts }: PlanInputs,
  services: readonly Service[],
  isolation: Isolation,
): readonly string[] {
  return services.flatMap((service) =>
    service.ports.flatMap(({ name, host, protocol }) => {
      if (host === undefined || service.publish?.[name] !== 'cluster') return [];
      const closed = hosts.filter(
        ({ roles }) => !isolation.isForwardedBy(service, 'cluster', roles),
      );
      const names = listed(closed.map((one) => one.name).toSorted(), itemsShown);
      return closed.length === 0
        ? []
        : `port ${host}/${protocol} of ${service.name} closes on ${names}, which the role ${service.role} does not include`;
    }),
  );
}
