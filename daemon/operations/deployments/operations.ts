/** `trellis project deployments`, and the operations that record builds and finish deployments. */
import { resolve } from 'node:path';
import { z } from 'zod';
import { projectsDir } from '../../../crdt/compose/project-name.ts';
import { type Deployment, appliedIn } from '../../../crdt/deployment-records.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { definedFields } from '../../base/defined.ts';
import { deploymentCommands as commands } from '../../commands/core/deployments.ts';
import { waitMsMax } from '../../commands/flags.ts';
import { ClusterError, invalid, reasonOf, refuse } from '../../base/errors.ts';
import { hostNames } from '../../member/host-names.ts';
import { callOf } from '../../commands/call.ts';
import { storageNotFound } from '../../health/state/replicas.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { notFound } from '../../base/only-match.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import type { HostTools } from '../tools.ts';
import { pollUntil, waitAtMost } from '../until.ts';
import { buildOf } from './builds.ts';
import { withResult, type Deployer } from './deployer.ts';
import { logCommand, type DeploymentRow, isInProgress } from '../../answers/deployment.ts';
import { deploymentRow, deploymentRows } from './deployment-rows.ts';
import { deploymentsOf, heldDeployment, isAutomation, openDeployment } from './deployments.ts';
import { finish } from './finish.ts';
import { viewWithRemoved } from './removed-projects.ts';
import { type ObjectDiff } from '../../../crdt/compose/export/definition.ts';
import { projectOf, hasServices } from '../../../crdt/projects/project.ts';
import { ProjectHistory } from '../history/project-history.ts';
import { compareDefinitions } from '../history/compare-definitions.ts';
import { requireRehearsals } from '../forks.ts';

const followEveryMs = 300;

export function deploymentOperations(deployer: Deployer, tools: HostTools): readonly Operation[] {
  return [
    handle(commands['project deployments'], async (context, { project, number }) => {
      const rows = rowsOf(context, project);
      if (number === undefined) return rows;
      const row = numbered(rows, project, number);
      return [{ ...row, diff: await differenceOf(context, row) }];
    }),
    handle(commands['project deployment-log'], sendLog),
    handle(commands['project log-part'], (context, { project, id, offset }) =>
      deployer.logs.read({ env: nodeOf(context).env, project, id }, offset),
    ),
    handle(commands['project confirm-deployment'], (context, given) =>
      confirm(deployer, context, given),
    ),
    handle(commands['project log-build'], {
      params: { lines: z.array(z.string().max(4_000)).max(2_000).default([]) },
      run: async (context, { project, lines, isNew, isOver, error, env: _env, ...source }) => {
        await deployer.builds.report(context, project, {
          isNew,
          lines,
          source: definedFields(source),
        });
        if (error !== undefined && !isAutomation(context))
          await deployer.fail(context, project, error);
        if (isOver) deployer.builds.end(context, project);
        return null;
      },
    }),
    handle(commands['project finish-deployment'], async (context, given) => {
      const { project, error, commit = null, request } = given;
      const open = openDeployment(nodeOf(context), project);
      const trigger = commit === null ? 'image-update' : 'git';
      if (error !== undefined && isAutomation(context))
        await deployer.fail(context, project, error, {
          trigger,
          commit,
          request,
          message: 'update',
        });
      else if (open?.operator === context.caller.session?.operator)
        await finish(deployer, context, open!);
      else if (open !== undefined && !isAutomation(context))
        refuse(`${open.operator} began that deployment`, `see \`${logCommand(open)}\``);
      return null;
    }),
    handle(commands['storage measure'], (context, { name, path }) => {
      const removed = { name, path: `${projectsDir}/${name}` };
      const storage = viewWithRemoved(nodeOf(context), [removed]).storage.get(name);
      if (storage === undefined) throw storageNotFound(name);
      if (!isAtOrBelow(resolve('/', path), storage.path))
        throw invalid(`${path} is not in storage ${name}`);
      return tools.measureData(storage.path, resolve('/', path));
    }),
  ];
}

function rowsOf(context: OperationContext, project: string): readonly DeploymentRow[] {
  const node = nodeOf(context);
  const rows = deploymentRows(node, project, context.clock.wallMs());
  const { storage, repository } = projectOf(node.envView(), project);
  if (rows.length > 0 || storage !== null || repository !== undefined) return rows;
  throw notFound('Compose project', project, 'trellis project ls');
}

function numbered(rows: readonly DeploymentRow[], project: string, number?: number): DeploymentRow {
  const row = rows.find((one) => one.number === (number ?? one.number));
  if (row !== undefined) return row;
  throw notFound(
    'deployment',
    `${number ?? `of ${project}`}`,
    `trellis project deployments ${project}`,
  );
}

async function differenceOf(
  context: OperationContext,
  { project, number }: DeploymentRow,
): Promise<readonly ObjectDiff[]> {
  const node = nodeOf(context);
  const stored = deploymentsOf(node, project).find((one) => one.number === number);
  if (!stored?.isApplied || !hasServices(node.envView(), project)) return stored?.diff ?? [];
  for await (const { writes, before, after } of new ProjectHistory(node, project).versions())
    if (appliedIn(writes, project) === stored.id)
      return await compareDefinitions(before, after, context.isViewer);
  return [];
}

async function sendLog(
  context: OperationContext,
  { project, number, follow }: ParamsOf<(typeof commands)['project deployment-log']>,
): Promise<DeploymentRow> {
  const node = nodeOf(context);
  const wanted = numbered(rowsOf(context, project), project, number).number;
  /** By host and log. Another host that continues a build begins a new log. */
  const offsets = new Map<string, number>();
  const send = async (host: HostId, id: string): Promise<void> => {
    const key = `${host} ${id}`;
    for (let offset = offsets.get(key) ?? 0; offset >= 0; offsets.set(key, offset)) {
      const call = callOf('project/log-part', { project, id, offset, env: node.env });
      const { text, next } = await context.remote(host, call).catch((error: unknown) => {
        context.signal.throwIfAborted();
        const name = hostNames(node).get(host) ?? 'a former host';
        return {
          text: `(the part of this log on ${name} is unavailable: ${reasonOf(error)})\n`,
          next: -1,
        };
      });
      if (text === '') return;
      await context.io?.send({ text });
      offset = next;
    }
  };
  for (let row: DeploymentRow | undefined; ;) {
    const now = deploymentRows(node, project, context.clock.wallMs()).find(
      (one) => one.number === wanted,
    );
    const stored = deploymentsOf(node, project).find((one) => one.number === wanted);
    const build =
      now?.state === 'building' || now?.state === 'queued' ? buildOf(node, project) : undefined;
    for (const host of new Set([stored?.host ?? [], stored?.result?.host ?? []].flat()))
      await send(host, stored!.id);
    if (build !== undefined) await send(build.host.id, build.id);
    // The record can arrive a moment after the build's end is reported.
    if (
      now === undefined &&
      (await waitAtMost(context, 5_000, () => hasNumber(context, project, wanted)))
    )
      continue;
    row = now ?? row;
    if (!follow || now === undefined || !isInProgress(now)) return row!;
    await context.timers.sleep(followEveryMs, context.signal);
  }
}

function hasNumber(context: OperationContext, project: string, number: number): true | null {
  return deploymentsOf(nodeOf(context), project).some((one) => one.number === number) || null;
}

async function confirm(
  deployer: Deployer,
  context: OperationContext,
  {
    project,
    number,
    dryRun,
    noWait,
    rehearse,
  }: ParamsOf<(typeof commands)['project confirm-deployment']>,
): Promise<DeploymentRow> {
  const node = nodeOf(context);
  const rowOf = (one: Deployment): DeploymentRow =>
    deploymentRow(node, one, context.clock.wallMs());
  const held = [
    heldDeployment(node, project, 'git'),
    heldDeployment(node, project, 'image-update'),
  ].find((one) => one !== undefined && one.number === (number ?? one.number));
  if (held === undefined || isAutomation(context))
    refuse(
      number === undefined
        ? `no deployment of ${project} is held`
        : `deployment ${number} of ${project} is not held`,
      `see \`trellis project deployments ${project}\``,
    );
  if (rehearse) requireRehearsals(node);
  if (dryRun) return { ...rowOf(held), diff: held.diff };
  const confirmed = withResult(
    context,
    held,
    'confirmed',
    `by ${context.caller.session!.operator}`,
  );
  const result = {
    ...confirmed.result!,
    host: held.host,
    ...(rehearse && { rehearses: true as const }),
  };
  await deployer.save(context, { ...confirmed, result });
  if (!noWait) context.progress(`Deploying ${project} (deployment ${held.number})`);
  const check = (): DeploymentRow | null => {
    const row = rowOf(
      deploymentsOf(node, project).find(({ trigger }) => trigger === held.trigger)!,
    );
    return noWait || !isInProgress(row) ? row : null;
  };
  const timedOut = () => ({
    what: `the deployment of ${project}`,
    todo: `see \`${logCommand(held)}\``,
  });
  const row = await pollUntil(context, { timeoutMs: waitMsMax, check, timedOut });
  if (noWait || row.state === 'deployed') return row;
  const outcome = row.state === 'failed' ? 'has failed' : `is ${row.state}`;
  const reason = `deployment ${row.number} of ${project} ${outcome}: ${row.error ?? row.dataChanges.join('; ')}`;
  throw new ClusterError('DEPLOYMENT_FAILED', { reason, todo: row.todo ?? 'see `trellis status`' });
}
