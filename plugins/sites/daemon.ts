/** Runs the load balancer and the certificate manager on each host. */
import { join } from 'node:path';
import { definePlugin } from '../../daemon/plugin.ts';
import { Certificates, certificatesKey } from './certificates/certificates.ts';
import { balancerPlugin } from './host/plugin.ts';
import { siteOperations } from './operations/site.ts';

export default definePlugin({
  operations: siteOperations,
  host: (host) => {
    const certificates = new Certificates(host);
    return {
      plugin: balancerPlugin({
        runDir: join(host.runDir, 'lb'),
        caPem: host.member.caPem,
        certificates: certificates.store,
      }),
      opens: ['site'],
      privateFields: ['balancer'],
      services: { [certificatesKey]: certificates },
      background: certificates,
    };
  },
});
