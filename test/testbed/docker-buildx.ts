/** Provides Debian 13's buildx, without which the Docker CLI uses the legacy builder. It is cached, and not installed. */
import path from 'node:path';
import { cached, unpackDebian13 } from './cached-files.ts';

/** Returns the path of the executable. Needs a Debian mirror on first use. */
export async function dockerBuildx(): Promise<string> {
  const home = await cached('buildx-debian-13', unpackDebian13('docker-buildx'));
  return path.join(home, 'usr/libexec/docker/cli-plugins/docker-buildx');
}
