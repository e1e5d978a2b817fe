/** Runs the load balancer and the certificate manager on each host. */
import { join } from 'node:path';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { Certificates, certificatesKey } from './certificates/certificates.ts';
import { balancerKey, RunningBalancer } from './host/plugin.ts';
import { siteOperations } from './operations/site.ts';

export default definePlugin({
  operations: siteOperations,
  host: (host) => {
    const certificates = new Certificates(host);
    const { caPem } = host.member;
    const ports = { runDir: join(host.runDir, 'lb'), caPem, certificates: certificates.store };
    return {
      plugin: { name: balancerKey, start: async (context) => new RunningBalancer(context, ports) },
      opens: ['site'],
      privateFields: ['balancer'],
      services: { [certificatesKey]: certificates },
      background: certificates,
    };
  },
});
