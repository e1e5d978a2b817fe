/** Helpers for the tests and benchmarks of the stored log. */
import { cpSync } from 'node:fs';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import type { LogSearchAnswer, StoredLogLine } from '../../plugins/logs/answers.ts';
import { eventually } from '../await.ts';
import type { TestCluster } from './cluster.ts';
import type { Params } from '../../daemon/commands/client.ts';

const rsyslogDir = '/var/tmp/trellis-rsyslog';
const unpack = `[ ! -d "$1" ] || exit 0; rm -rf "$1.draft"; mkdir "$1.draft"; cd "$1.draft"
  apt-get download rsyslog libestr0 libfastjson4; for one in *.deb; do dpkg-deb -x "$one" .; done; mv "$1.draft" "$1"`;

/** Runs Debian's rsyslog on a host. It is only unpacked, because installing it would start it on this machine. */
export async function startRsyslog(host: LocalHost, config: string): Promise<HostProcess> {
  await mustRun('flock', [`${rsyslogDir}.lock`, 'sh', '-ec', unpack, 'sh', rsyslogDir], {
    timeoutMs: 120_000,
  });
  if (!host.exists('/opt/rsyslog'))
    cpSync(`${rsyslogDir}/usr`, `${host.rootPath}/opt/rsyslog`, {
      recursive: true,
      verbatimSymlinks: true,
    });
  host.writeFile('/opt/rsyslog/conf', config);
  const script = `lib=$(echo /opt/rsyslog/lib/*-linux-*)
    LD_LIBRARY_PATH=$lib exec /opt/rsyslog/sbin/rsyslogd -n -iNONE -M $lib/rsyslog -f /opt/rsyslog/conf`;
  return await host.spawn(['sh', '-c', script], { label: 'rsyslog' });
}

/** Searches from the first host until at least `count` lines match. */
export function storedLines(
  cluster: TestCluster,
  params: Params,
  count = 1,
): Promise<readonly StoredLogLine[]> {
  const search = async () => {
    const { lines, notices } = await cluster.ask<LogSearchAnswer>(0, 'log/search', {
      tail: 10_000,
      ...params,
    });
    if (lines.length >= count) return lines;
    throw new Error(`${lines.length} of ${count} lines: ${JSON.stringify([params, notices])}`);
  };
  return eventually(search, { withinMs: 60_000, everyMs: 500 });
}
