/**
 * `trellis firewall …`: shows who can reach which ports, confirms new rules that would otherwise be reverted
 * automatically, and opens or closes ports of programs that Trellis does not manage.
 */
import { firewallDefaults, firewallLevel, type FirewallPolicy } from '../schema/settings.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import { firewallName, type RunningFirewall } from '../host/plugin.ts';
import type { FirewallAnswer, FirewallReport } from '../host/report-types.ts';
import commands from '../commands.ts';
import { isolateProjects } from './isolate.ts';
import { previewFirewall, previewIsolation } from './preview.ts';
import { nodeOf, type Operation } from '../../../daemon/operations/operation.ts';
import { setHostPort } from './host-ports.ts';
import { queryFirewall } from '../service.ts';
import { formatPortRange } from '../../network/schema.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';

export function firewallOperations(tools: HostTools): readonly Operation[] {
  const plugin = (): RunningFirewall => tools.plugin(firewallName);
  const neverClosed = (): Promise<readonly number[]> =>
    queryFirewall(tools, (one) => one.neverClosed());
  return [
    handle(commands['firewall show'], (context, { env, host: name, as }) => {
      const node = nodeOf(context, { env });
      const host = name === undefined ? selfHost(node) : findHost(node, name);
      if (host.id === node.self.host) return show(node, plugin(), as);
      return runOn(context, host, callOf('firewall/show', as === undefined ? {} : { as }));
    }),
    handle(commands['firewall keep'], async (context, { env, host: name }) => {
      const node = nodeOf(context, { env });
      const host = name === undefined ? selfHost(node) : findHost(node, name);
      if (host.id === node.self.host) return { host: host.name, outcome: await plugin().keep() };
      return await runOn(context, host, callOf('firewall/keep', {}));
    }),
    handle(commands['firewall allow'], async (context, given) =>
      setHostPort(context, given, given.from, await neverClosed()),
    ),
    handle(commands['firewall close'], async (context, given) =>
      setHostPort(context, given, null, await neverClosed()),
    ),
    handle(commands['project isolate'], isolateProjects),
    handle(commands['project preview-isolation'], async (context, given) => {
      const desired = previewIsolation(nodeOf(context, given), given.projects);
      return (await plugin().suppose(desired)).refused;
    }),
  ];
}

async function show(
  node: NodeApi,
  plugin: RunningFirewall,
  supposed: FirewallPolicy | undefined,
): Promise<FirewallAnswer> {
  const { policy, hosts } = node.envView().firewall ?? firewallDefaults;
  const report =
    supposed === undefined
      ? ((await plugin.describe()) ?? withoutRules(node))
      : await plugin.suppose(previewFirewall(node, { policy: supposed }));
  const { portRange } = node.envView();
  return {
    host: selfHost(node).name,
    policy: supposed ?? policy,
    hosts,
    ...report,
    ...(portRange && { portRange: formatPortRange(portRange) }),
  };
}

function withoutRules(node: NodeApi): FirewallReport {
  const { needs = firstLevel } = node.envView();
  const reason =
    needs < firewallLevel
      ? `the environment is at feature level ${needs}; the firewall is enabled after \`trellis env set level ${firewallLevel}\``
      : node.committedPlan() === null
        ? 'no configuration has been applied yet'
        : 'the daemon has just started and the previously confirmed rules still apply; try again shortly';
  return { state: 'none', reason, rows: [], refused: [], others: [] };
}
