/** Opens the syslog port in the firewall. The listener itself ignores senders outside the host's networks. */
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import { syslogPort } from './schema.ts';

export default definePlanHooks({
  ports: (_inputs, { syslogRole: role }) =>
    (['udp', 'tcp'] as const).flatMap((protocol) =>
      role === undefined
        ? []
        : { kind: 'server', name: 'syslog', role, ports: [syslogPort], protocol },
    ),
});
