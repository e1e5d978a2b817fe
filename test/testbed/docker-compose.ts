/**
 * Provides Docker Compose from Debian 13, as the reference for interpreting Compose files and as the baseline in
 * benchmarks. The package is downloaded once and cached. It is not installed; hosts run it from the cache.
 */
import path from 'node:path';
import { cached, unpackDebian13 } from './cached-files.ts';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';

/**
 * Returns the path of the executable, which is the same on this machine and inside its hosts. Needs a Debian mirror on
 * first use.
 */
export async function dockerCompose(): Promise<string> {
  const home = await cached('compose-debian-13', unpackDebian13('docker-compose'));
  return path.join(home, 'usr/libexec/docker/cli-plugins/docker-compose');
}

/** Makes `docker compose` work on a host. */
export async function installCompose(host: LocalHost): Promise<void> {
  await host.mustExec(
    `mkdir -p /root/.docker/cli-plugins; ln -sf ${await dockerCompose()} /root/.docker/cli-plugins/`,
  );
}
