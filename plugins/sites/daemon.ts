/** Runs the load balancer, the certificate manager and the manager of DNS records on each host. */
import { join } from 'node:path';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { secretSource } from '../api.ts';
import { DnsManager, dnsKey } from './dns/manager.ts';
import { Certificates, certificatesKey } from './certificates/certificates.ts';
import { balancerKey, RunningBalancer } from './host/plugin.ts';
import { siteOperations } from './operations/site.ts';

export default definePlugin({
  operations: siteOperations,
  host: (host) => {
    const certificates = new Certificates(host);
    const dns = new DnsManager({
      node: host.member.node,
      clock: host.clock,
      timers: host.timers,
      withLease: (...given) => host.leases.holds.withLease(...given),
      secrets: { credential: (name) => host.find(secretSource)?.credential(name) ?? null },
      hasQuorum: () => host.leases.link.status()?.hasQuorum !== false,
      isSynced: () => host.isSynced(),
    });
    const { caPem } = host.member;
    const ports = { runDir: join(host.runDir, 'lb'), caPem, certificates: certificates.store };
    return {
      plugin: { name: balancerKey, start: async (context) => new RunningBalancer(context, ports) },
      opens: ['site'],
      privateFields: ['balancer'],
      services: { [certificatesKey]: certificates, [dnsKey]: dns },
      background: {
        start: () => [certificates, dns].forEach((one) => one.start()),
        stop: () => [certificates, dns].forEach((one) => one.stop()),
        purge: () => certificates.purge(),
        faults: () => certificates.faults(),
      },
    };
  },
});
