/** Declares the provisioners' ports, and describes changes in a plan. */
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import { bootPort } from './constants.ts';
import { explainObjects } from '../../daemon/plan/explain/named-objects.ts';

export default definePlanHooks({
  ports: ({ netboot = [] }) =>
    netboot.flatMap(({ name, role }) => {
      const own = { kind: 'netboot', name, role };
      const allow = netboot.map(({ subnet }) => subnet);
      return [
        // DHCP clients have no address yet.
        { ...own, protocol: 'udp', ports: [67, 68] },
        { ...own, protocol: 'udp', ports: [69, 4011], allow },
        { ...own, ports: [bootPort], allow },
      ];
    }),
  explain: (before, after) => [
    ...explainObjects('netboot', before?.netboot, after.netboot, { added: ({ subnet }) => subnet }),
    ...explainObjects('system', before?.systems, after.systems, {
      added: ({ release }) => `Debian ${release}`,
      removed: 'hosts keep their version',
    }),
  ],
});
