/**
 * Provides Docker Compose from Debian 13, as the reference for interpreting Compose files and as the baseline in
 * benchmarks. The package is downloaded once and cached. It is not installed; hosts run it from the cache.
 */
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';

const home = '/var/tmp/trellis-roots/docker-compose';
const program = path.join(home, 'usr/libexec/docker/cli-plugins/docker-compose');
const fetchMsMax = 120_000;

/**
 * Returns the path of the executable, which is the same on this machine and inside its hosts. Needs a Debian mirror on
 * first use.
 */
export async function dockerCompose(): Promise<string> {
  if (existsSync(program)) return program;
  const draft = `${home}.${process.pid}`;
  const at = (name: string): string => path.join(draft, name);
  try {
    for (const name of ['lists/partial', 'cache/archives/partial', 'root'])
      mkdirSync(at(name), { recursive: true });
    const keys = '/usr/share/keyrings/debian-archive-keyring.gpg';
    writeFileSync(
      at('sources.list'),
      `deb [signed-by=${keys}] http://deb.debian.org/debian trixie main\n`,
    );
    // Use separate package lists, because this machine runs a different Debian release.
    const options = [
      `Dir::Etc::sourcelist=${at('sources.list')}`,
      'Dir::Etc::sourceparts=/dev/null',
      `Dir::State::lists=${at('lists')}`,
      `Dir::Cache=${at('cache')}`,
      'APT::Sandbox::User=root',
    ].flatMap((option) => ['-o', option]);
    await mustRun('apt-get', [...options, '-qq', 'update'], { timeoutMs: fetchMsMax });
    const fetch = 'cd "$0" && apt-get "$@" download docker-compose && dpkg-deb -x *.deb root';
    await mustRun('sh', ['-c', fetch, draft, ...options], { timeoutMs: fetchMsMax });
    rmSync(home, { recursive: true, force: true });
    renameSync(at('root'), home);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return program;
}
