/** Runs the load balancer and the certificate manager on each host. */
import { join } from 'node:path';
import { definePlugin } from '../../daemon/plugin.ts';
import { Certificates, certificatesKey } from './certificates/certificates.ts';
import { balancerPlugin } from './host/plugin.ts';
import { siteOperations } from './operations/site.ts';
import { balancerTopic } from './schema/balancer-fact.ts';
import { secretSource } from '../api.ts';

export default definePlugin({
  operations: siteOperations,
  host: (host) => {
    const certificates = new Certificates({
      node: host.member.node,
      streams: host.member.network,
      withLease: (...given) => host.leases.holds.withLease(...given),
      secrets: { credential: (name) => host.find(secretSource)!.credential(name) },
      dir: host.store.pluginDir('certificates'),
      clock: host.clock,
      log: host.log,
      hasHeardAll: () => host.isSynced(),
      onHeld: () => host.requestReconcile((plugin) => plugin === balancerTopic),
    });
    const { store } = certificates;
    return {
      plugin: balancerPlugin({
        runDir: join(host.runDir, 'lb'),
        caPem: host.member.caPem,
        certificate: (id) => store.held.get(id)?.pem ?? null,
        stamp: () => store.stamp,
        thumbprint: () => store.account?.thumbprint ?? null,
      }),
      opens: ['site'],
      privateFields: ['balancer'],
      services: { [certificatesKey]: certificates },
      background: {
        start: () => certificates.start(),
        stop: () => certificates.stop(),
        purge: () => store.purge(),
        faults: () => certificates.faults(),
      },
    };
  },
});
