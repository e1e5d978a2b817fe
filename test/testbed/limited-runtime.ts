/**
 * Configures Docker for a machine that is not allowed to raise its resource limits. Privileged containers, and
 * containers that need more open files, would not start there. A runc wrapper caps them at the machine's limits, while
 * `docker inspect` still shows what was requested.
 */
import { readFileSync } from 'node:fs';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';

/** The capability number of CAP_SYS_RESOURCE. */
const capSysResource = 24n;

/**
 * Installs the runc wrapper if this machine needs it, and returns whether it does. It takes effect when Docker next
 * starts.
 */
export async function installLimitedRuntime(host: LocalHost): Promise<boolean> {
  const bounds = /^CapBnd:\s*([0-9a-f]+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
  if (((BigInt(`0x${bounds ?? '0'}`) >> capSysResource) & 1n) === 1n) return false;
  const files = (await mustRun('sh', ['-c', 'ulimit -Hn'])).trim();
  const script = `#!/bin/sh
for word; do
  if [ "$before" = --bundle ]; then
    sed -i -e 's/"CAP_SYS_RESOURCE",//g; s/,"CAP_SYS_RESOURCE"//g' \\
      -e 's/"type":"RLIMIT_NOFILE","hard":[0-9]*,"soft":[0-9]*/"type":"RLIMIT_NOFILE","hard":${files},"soft":${files}/' "$word/config.json"
  fi
  before=$word
done
exec runc "$@"
`;
  host.writeFile('/usr/local/bin/modest-runc', script, 0o755);
  host.configureEngine({
    runtimes: { modest: { path: '/usr/local/bin/modest-runc' } },
    'default-runtime': 'modest',
  });
  return true;
}
