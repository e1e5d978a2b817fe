/** Publishes a test cluster's API under a domain, with a certificate that all its machines trust. */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import type { TestCluster } from './cluster.ts';

export const domain = 'trellis.test';

/** The first host must have the role `lb`. It keeps the certificate in /root/site.crt and /root/site.key. */
export async function publishApi(
  cluster: TestCluster,
  flags: readonly string[] = [],
): Promise<void> {
  const first = cluster.bed.host(0);
  await first.mustExec(`set -e; cd /root
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=${domain} \\
      -addext subjectAltName=DNS:${domain} -keyout site.key -out site.crt
    trellis cert put own site.crt site.key`);
  const [pem, bundle] = [first.readFile('/root/site.crt'), '/etc/ssl/certs/ca-certificates.crt'];
  for (const host of cluster.bed.hosts) {
    host.writeFile(bundle, host.readFile(bundle) + pem);
    host.writeFile(`/etc/docker/certs.d/${domain}/ca.crt`, pem);
  }
  await cluster.json(0, [
    'site',
    'add',
    domain,
    '--service',
    'trellis',
    '--tls',
    'own',
    '--yes',
    ...flags,
  ]);
  await eventually(() => first.mustExec(`curl -fsS https://${domain}/healthz`), {
    withinMs: 60_000,
    everyMs: 250,
  });
}

export async function dockerLogin(cluster: TestCluster, host: LocalHost): Promise<void> {
  const { operator } = await cluster.ask<{ operator: string }>(0, 'operator/whoami');
  await host.mustExec(['docker', 'login', '-u', operator, '-p', cluster.passphrase, domain]);
}
