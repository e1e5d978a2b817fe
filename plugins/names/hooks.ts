/** Lets `doctor` test this host's advertised address from inside a container. */
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { runTool } from '../../daemon/system/tools.ts';
import { pidAt } from './host/connections.ts';
import { isIpv4 } from './host/usable-routes.ts';
import { instancesTopic } from '../../crdt/facts/instances-fact.ts';
import { good, warn, type CheckResult } from '../../daemon/health/check-result.ts';
import { selfHost } from '../../daemon/member/self.ts';
import { hostFactOf } from '../../daemon/health/state/host-rows.ts';
import { isRoutable } from '../../daemon/plan/render/render-settings.ts';
import { reportedInstances } from '../../daemon/plan/reported.ts';

const unreachable = 3;
const client = `net.connect(process.argv[2], process.argv[1], process.exit)
  .setTimeout(2000, () => process.exit(${unreachable})).on('error', () => process.exit(${unreachable}))`;

export default defineHooks({
  doctorChecks: (node) => {
    const { advertise = '', apiPort = 0 } = hostFactOf(node, selfHost(node)) ?? {};
    const { services } = node.envView();
    const from = reportedInstances(node.fact(instancesTopic, node.self.node)?.value).find(
      ({ state, address, service }) =>
        state === 'running' && address !== null && isRoutable(services.get(service) ?? {}),
    );
    if (from === undefined || apiPort === 0 || !isIpv4(advertise) || advertise.startsWith('127.'))
      return [];
    const check = async (): Promise<CheckResult> => {
      const pid = await pidAt(from.address!);
      const command = [process.execPath, '-e', client, advertise, `${apiPort}`];
      const words = [`--net=/proc/${pid}/ns/net`, ...command];
      const code = pid === undefined ? null : (await runTool('nsenter', words)).code;
      if (code === 0) return good(`${from.instance} reaches ${advertise}`);
      return code === unreachable
        ? warn(
            `${from.instance} cannot reach ${advertise}:${apiPort}`,
            "check this host's firewall and the daemon's --advertise",
          )
        : good('not tested, because the daemon cannot enter the network of a container');
    };
    return [['address from container', check]];
  },
});
