/**
 * Implements `trellis doctor`. If the daemon is unreachable, that is reported as a failed check, and the CLI checks the
 * daemon's prerequisites itself, since a missing prerequisite may be why the daemon does not start.
 */
import { inMiB } from '../../../crdt/mebibytes.ts';
import { statfsSync } from 'node:fs';
import { request } from 'node:http';
import { homedir } from 'node:os';
import { dirname } from 'node:path';
import { installCommand } from '../../system/packages.ts';
import { tryProgram } from '../../system/try-program.ts';
import { asClusterError, messageParts } from '../../base/errors.ts';
import type { DoctorAnswer } from '../../answers/doctor.ts';
import { programsCheck } from '../../operations/doctor/doctor-programs.ts';
import { resolvePaths } from '../../base/paths.ts';
import { callOperation, printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import { bad, good, warn, type CheckResult } from '../../health/check-result.ts';

const limitMs = 5_000;
const freeBytesMin = 2 * 2 ** 30;

export async function run(run: Run): Promise<number> {
  const answer = await examine(run);
  printAnswer(run, answer);
  return answer.ok ? 0 : 1;
}

async function examine(run: Run): Promise<DoctorAnswer> {
  const { params, terminal } = run;
  try {
    return await callOperation<'cluster/doctor'>(run, params);
  } catch (error) {
    const failure = asClusterError(error);
    if (failure.code !== 'DAEMON_UNREACHABLE' || params['host'] !== undefined) throw failure;
    const [detail = '', todo = ''] = messageParts(failure);
    const results = {
      daemon: bad(detail, todo),
      engine: engine(terminal.env),
      iptables: iptables(),
      'traffic gate': nftables(),
      programs: programsCheck(null, { tryProgram, installCommand }),
      disk: disk(terminal.env),
    };
    const rows = Object.entries(results).map(async ([name, result]) => ({
      name,
      ...(await result),
    }));
    return { ok: false, host: 'this host', checks: await Promise.all(rows) };
  }
}

async function engine(env: Run['terminal']['env']): Promise<CheckResult> {
  const endpoint = env['DOCKER_HOST'] || 'unix:///var/run/docker.sock';
  const url = endpoint.startsWith('unix://')
    ? { socketPath: endpoint.slice('unix://'.length), path: '/_ping' }
    : new URL('/_ping', endpoint.replace(/^tcp:/, 'http:'));
  const problem = await new Promise<string | null>((resolve) => {
    const asked = request(url, (response) => {
      response.resume();
      resolve(
        response.statusCode === 200 ? null : `responded with HTTP status ${response.statusCode}`,
      );
    });
    asked.setTimeout(limitMs, () => asked.destroy(new Error('request timed out')));
    asked.on('error', (error) => resolve(error.message));
    asked.end();
  });
  const isHere = problem === null || (await tryProgram('dockerd', ['--version'])) === null;
  const todo = isHere
    ? 'start the container engine, or set DOCKER_HOST'
    : `${installCommand(['dockerd'])}, or set DOCKER_HOST`;
  return problem === null ? good(`reachable at ${endpoint}`) : bad(problem, todo);
}

async function iptables(): Promise<CheckResult> {
  const problem = await tryProgram('iptables', ['-w', '2', '-t', 'nat', '-S']);
  const isMissing = (await tryProgram('iptables', ['--version'])) !== null;
  const todo = isMissing
    ? installCommand(['iptables'])
    : 'run the daemon as root: service discovery requires iptables rules';
  return problem === null ? good('rules are readable') : bad(problem, todo);
}

/** Checks for nftables, which the daemon uses to cut off a service's traffic when this host's lease to run it expires. */
async function nftables(): Promise<CheckResult> {
  const problem = await tryProgram('nft', ['--version']);
  return problem === null ? good('nft is installed') : bad(problem, installCommand(['nft']));
}

/** Checks the free space on the file system that contains, or would contain, the state directory. */
function disk(env: Run['terminal']['env']): CheckResult {
  const isRoot = process.getuid?.() === 0;
  let dir = resolvePaths(env, { state: null, isRoot, home: homedir() }).state;
  for (;;) {
    try {
      const { bavail, bsize } = statfsSync(dir);
      const detail = `${inMiB(bavail * bsize)} free in ${dir}`;
      const todo = 'free up disk space for cluster state and images';
      return bavail * bsize < freeBytesMin ? warn(detail, todo) : good(detail);
    } catch (error) {
      if (dir === dirname(dir)) return bad(String(error), '');
      dir = dirname(dir);
    }
  }
}
