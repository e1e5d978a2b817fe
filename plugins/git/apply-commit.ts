/** Runs `trellis apply` on a checkout, in a child process whose token is limited to the project. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import type { WireError } from '../../daemon/answers/wire.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { BadCommit } from './remote.ts';
import type { GitProject, GitSource } from './schema.ts';
import { runTool } from '../../daemon/system/tools.ts';
import { cliProgram } from '../../daemon/base/running-build.ts';

const applyMsMax = 30 * 60_000;

/** These errors are about the cluster and not about the commit, so the deployment is tried again. */
const temporaryCodes = new Set([
  'APPROVAL_NEEDED',
  'BUSY',
  'DAEMON_STARTING',
  'DAEMON_UNREACHABLE',
  'DISK_FULL',
  'ENGINE_UNREACHABLE',
  'HOST_UNREACHABLE',
  'LOGIN_REQUIRED',
  'TOKEN_REFUSED',
  'TOOL_MISSING',
  'VAULT_UNAVAILABLE',
]);

interface Checkout {
  readonly directory: string;
  /** Outlives the checkout, and records what builds have left in Docker. */
  readonly stateDir: string;
  readonly commit: string;
  readonly socket: string;
  readonly token: string;
  readonly signal: AbortSignal;
  /** More flags for `apply`, such as those that limit builds. */
  readonly flags: readonly string[];
}

/** Returns once the configuration has changed, or the deployment is recorded as held or failed. Throws BadCommit unless the obstacle is temporary. */
export async function applyCommit(
  { project, source }: Pick<GitProject, 'project' | 'source'>,
  { directory, stateDir, commit, socket, token, signal, flags }: Checkout,
): Promise<void> {
  const tree = join(directory, 'tree');
  const missing = [...source.paths, ...source.envFiles].find(
    (path) => !existsSync(join(tree, path)),
  );
  if (missing !== undefined) throw new BadCommit(`the repository has no ${missing}`);
  const args = [
    ...Object.entries({ socket, project, commit, confine: tree }).map(
      ([flag, value]) => `--${flag}=${value}`,
    ),
    ...source.paths.map((path) => `--file=${join(tree, path)}`),
    ...source.envFiles.map((path) => `--env-file=${join(tree, path)}`),
    ...source.profiles.map((name) => `--profile=${name}`),
    ...(source.role === null ? [] : [`--role=${source.role}`]),
    ...(source.localImages ? ['--local-images'] : []),
    ...flags,
    // Drift has been ruled out, so `--overwrite` only replaces what an undone deployment has restored.
    ...'--prune --overwrite --keep-secrets --yes --json'.split(' '),
  ];
  // Another home directory keeps root's registry logins from the build.
  const env = {
    TRELLIS_TOKEN: token,
    TRELLIS_HOST: '',
    HOME: directory,
    XDG_STATE_HOME: stateDir,
    DOCKER_CONFIG: join(directory, '.docker'),
  };
  const { code, stdout, stderr } = await runTool(
    process.execPath,
    // Without `--`, Node.js reads `--env-file` itself, and obeys NODE_OPTIONS in that file.
    ['--', cliProgram(), 'apply', ...args],
    { env, signal, timeoutMs: applyMsMax },
  );
  signal.throwIfAborted();
  if (code === 0) return;
  const { error } = (jsonOrNull(stdout) ?? {}) as { error?: WireError };
  if (error === undefined) {
    const reason = `\`trellis apply\` did not finish: ${stderr.trim().slice(-200) || `exit code ${code}`}`;
    throw code === null ? new BadCommit(reason) : new Error(reason);
  }
  if (error.code === 'DEPLOYMENT_HELD' || error.code === 'REHEARSAL_FAILED') return;
  const text = describeError(error, source).replaceAll(`${tree}/`, '').replaceAll(tree, '.');
  throw temporaryCodes.has(error.code) || error.details['isTemporary'] === true
    ? new Error(text)
    : new BadCommit(text);
}

function describeError({ code, message, details }: WireError, { localImages }: GitSource): string {
  if (code === 'USAGE')
    return `${String(details['reason'])} (\`trellis git add\` names the Compose file with --path)`;
  if (code !== 'BUILD_FAILED') return message;
  const output = stripVTControlCharacters((details['output'] as readonly string[]).join('\n'));
  const hint =
    !localImages &&
    /load metadata|source metadata|pull access denied|\/v2\//.test(output.slice(-400))
      ? ' (base images must be public, unless `trellis git add` has --local-images)'
      : '';
  const advice = typeof details['limit'] === 'string' ? ` (${details['limit']})` : hint;
  return `the build of ${String(details['service'])} failed${advice}:\n${output.slice(-1_000)}`;
}
