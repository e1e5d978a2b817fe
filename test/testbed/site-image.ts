/** Builds images of the web server (site-server.c) that tests update under load. */
import { join } from 'node:path';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { makeImage } from './image.ts';

const binary = '/run/testbed/site-server';

/** How the server behaves; see site-server.c. A number is the time in milliseconds after which it fails every request. */
export type ServerBehavior = 'serves' | 'exits' | 'refuses' | 'lingers' | number;

export interface SiteOptions {
  readonly version: string;
  /** Defaults to 'serves', an ordinary server that exits immediately on SIGTERM. */
  readonly conduct?: ServerBehavior;
  /** Whether the image has a Docker health check, which runs every second. */
  readonly isChecked?: boolean;
}

/** Builds the image `reference` on the host. */
export async function siteImage(
  host: LocalHost,
  reference: string,
  { version, conduct = 'serves', isChecked = false }: SiteOptions,
): Promise<void> {
  const source = join(import.meta.dirname, 'site-server.c');
  await host.mustExec(
    `mkdir -p /run/testbed && test -x ${binary} || gcc -O2 -static -o ${binary} ${source}`,
    { timeoutMs: 60_000 },
  );
  const args = typeof conduct === 'number' ? ['turns', String(conduct)] : [conduct];
  const check = `HEALTHCHECK --interval=1s --timeout=3s --retries=3 CMD ["${binary}", "check"]`;
  await makeImage(host, reference, {
    programs: [binary],
    command: [binary, version, ...args],
    changes: ['EXPOSE 80', ...(isChecked ? [check] : [])],
  });
}
