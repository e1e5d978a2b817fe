/** The commands that update the systems of hosts. */
import commands from '../commands.ts';
import { pointerOf } from '../../../crdt/document/leaves.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import type { HostView } from '../../../crdt/model.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { formatDuration } from '../../../crdt/durations.ts';
import { agentOf, findVersion, save } from './common.ts';
import {
  metalFactOf,
  versionName,
  type SystemVersion,
  type SystemUpdate,
  runningVersion,
} from '../records.ts';
import { latestSystemUpdate } from '../service.ts';
import { systemStatus } from '../systems/status.ts';
import type { MetalAnswer } from '../answers.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { proposeAfter } from '../../../daemon/operations/planning/planning.ts';
import { askHosts } from '../../../daemon/operations/ask-hosts.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { hostFactOf } from '../../../daemon/health/state/host-rows.ts';

type UpdateParams = ParamsOf<(typeof commands)['system update']>;

const notInstalled = ({ name }: HostView): never =>
  refuse(
    `${name} does not run a Trellis system`,
    'only hosts from `trellis hw install` do; see `trellis system ls`',
  );

export function updateOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['system update'], update),
    handle(commands['system cancel'], async (context) => {
      const { systems } = nodeOf(context).envView();
      const { state, summary } = systemStatus(nodeOf(context));
      if (state === 'none' || state === 'done') return { plan: [summary] };
      await save(
        context,
        'cancel the system update',
        [...systems.values()].map(({ id }) => ({ object: id, pointer: '/update', value: null })),
      );
      return {
        plan: ['The update is canceled. A host that has already rebooted finishes its trial.'],
      };
    }),
    handle(commands['system show'], async (context, { host: name, keep, env }) => {
      const node = nodeOf(context, { env });
      const host = name === undefined ? selfHost(node) : findHost(node, name);
      const row =
        systemStatus(node).hosts.find((one) => one.name === host.name) ?? notInstalled(host);
      if (host.id !== node.self.host) return await runOn(context, host, callOf('system/show', {}));
      const partitions = (await agentOf(tools)).partitions ?? notInstalled(host);
      return {
        ...row,
        ...(await partitions.changes(keep ?? partitions.versionOn(partitions.booted)?.keep ?? [])),
      };
    }),
  ];
}

/** Each host needs a run of the planner. */
const plannedMax = 20;

function hostsToUpdate(
  node: NodeApi,
  version: SystemVersion,
  names: readonly string[],
): readonly HostView[] {
  const wanted =
    names.length > 0
      ? [...new Set(names.map((one) => findHost(node, one)))]
      : envMembers(node)
          .filter((host) => runningVersion(node, host)?.system === version.system)
          .toSorted((a, b) => a.name.localeCompare(b.name));
  const hosts = wanted.filter(
    (host) => (runningVersion(node, host) ?? notInstalled(host)).builtMs !== version.builtMs,
  );
  const offline = hosts.find(({ liveness }) => liveness !== 'alive');
  if (offline === undefined) return hosts;
  refuse(`${offline.name} is not responding`, 'bring it back, or name the other hosts with --host');
}

/** Lists what each host loses: local changes, and the uptime of instances that no other host can take. */
async function consequences(
  context: OperationContext,
  hosts: readonly HostView[],
  { keep }: SystemVersion,
): Promise<readonly string[]> {
  const call = callOf('system/show', { keep });
  const { answers, unheard } = await askHosts(context, hosts, call, 30_000);
  const dropped = answers.flatMap(({ name, packages, files }) =>
    packages.length + files.length === 0
      ? []
      : `${name} loses its local changes: ${firstOf([...packages.map((one) => one.name), ...files], 8)}`,
  );
  const stopped = hosts.slice(0, plannedMax).flatMap((host) => unmovable(nodeOf(context), host));
  if (hosts.length > plannedMax)
    stopped.push('for later hosts, `trellis host drain HOST --dry-run` shows what cannot move');
  return [
    ...dropped.toSorted(),
    ...unheard.map(({ host, reason }) => `${host} ${reason}, so its local changes are unknown`),
    ...stopped,
  ];
}

function unmovable(node: NodeApi, { id, name }: HostView): string | [] {
  const { plan } = proposeAfter(node, [
    { object: 'settings', pointer: pointerOf('hosts', id, 'drained'), value: true },
  ]);
  const elsewhere = new Set(
    plan.placements.flatMap(({ host, serviceName }) => (host === id ? [] : serviceName)),
  );
  const current = node.committedPlan()?.plan.placements ?? [];
  const own = new Set(current.flatMap(({ host, serviceName }) => (host === id ? serviceName : [])));
  const services = [...own.difference(elsewhere)];
  return services.length === 0
    ? []
    : `${firstOf(services, 8)} cannot move, and will be down while ${name} reboots`;
}

async function update(context: OperationContext, given: UpdateParams): Promise<MetalAnswer> {
  const node = nodeOf(context);
  const version = findVersion(node, given.name, given.to);
  const system =
    node.envView().systems.get(given.name) ??
    refuse(
      `system ${given.name} is no longer defined`,
      'add it to your file, and run `trellis apply`',
    );
  const [status, latest] = [systemStatus(node), latestSystemUpdate(node)];
  if (status.state === 'running')
    refuse(status.summary, 'follow it with `trellis system ls`, or run `trellis system cancel`');
  const hosts = hostsToUpdate(node, version, given.hosts);
  if (hosts.length === 0)
    return { plan: given.dryRun ? [] : [`No host needs an update to ${versionName(version)}.`] };
  const seen = envMembers(node).map((host) => metalFactOf(node, host).system?.step?.updateMs ?? 0);
  const atMs = Math.max(context.clock.wallMs(), latest?.atMs ?? 0, ...seen) + 1;
  const request: SystemUpdate = {
    atMs,
    version,
    trialMs: given.trialMs,
    isNow: given.now,
    hosts: hosts.map((host) => ({ id: host.id, boot: hostFactOf(node, host)?.bootId ?? '' })),
  };
  const names = hosts.map(({ name }) => name);
  const what = `${firstOf(names, 8)} to ${versionName(version)}`;
  const put = { object: system.id, pointer: '/update', value: JSON.stringify(request) };
  await save(context, `update ${what}`, [put], given.dryRun);
  if (given.dryRun)
    return {
      plan: [
        `update ${what}, draining and rebooting one host at a time`,
        `a host that is not healthy within ${formatDuration(given.trialMs)} rolls back, and the update stops`,
        ...(await consequences(context, hosts, version)),
      ],
    };
  if (given.wait) return { plan: [await untilUpdated(context, given.timeoutMs)] };
  return { plan: [`Updating ${what}. Follow it with \`trellis system ls\`.`] };
}

function untilUpdated(context: OperationContext, timeoutMs: number): Promise<string> {
  const shown = new Map<string, string>();
  const check = (): string | null => {
    const { state, summary, hosts } = systemStatus(nodeOf(context));
    for (const host of hosts) {
      const line = `${host.name}: ${host.state}${host.details && ` (${host.details})`}`;
      if ((shown.get(host.name) ?? `${host.name}: current`) !== line) context.progress(line);
      shown.set(host.name, line);
    }
    if (state === 'none') refuse('the update was canceled', 'check `trellis system ls`');
    if (state === 'failed')
      refuse(
        summary,
        'retry with `trellis system update`, or give up with `trellis system cancel`',
      );
    return state === 'done' ? summary : null;
  };
  return pollUntil(context, {
    timeoutMs,
    check,
    timedOut: () => ({
      what: 'the update',
      todo: 'it continues in the background; check `trellis system ls`',
    }),
  });
}
