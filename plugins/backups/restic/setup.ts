/** Prepares what restic needs on this host: the programs, a clean environment, and the files for SSH. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { asClusterError } from '../../../daemon/base/errors.ts';
import type { SecretSource } from '../../secrets-api.ts';
import { canInstall } from '../../../daemon/system/install-package.ts';
import { requireProgram, type InstallOptions } from '../../shared/installation.ts';
import { Masker } from '../../../daemon/base/masker.ts';
import { parseCredentials, parsePassword } from '../credentials.ts';
import { failure } from './errors.ts';
import { uniqueHostname } from './locks.ts';
import type { RepositorySpec } from '../schema/kind.ts';
import { parseLocation, type Location } from '../schema/location.ts';
import type { PluginContext } from '../../api.ts';

export interface ResticHost extends Pick<PluginContext, 'clock' | 'timers'> {
  readonly hostId: string;
  readonly secrets: Pick<SecretSource, 'credential'>;
  /** A private directory in memory. */
  readonly runDir: string;
  /** A private directory on disk, for restic's cache and the known SSH host keys. */
  readonly stateDir: string;
}

export interface Setup {
  readonly host: ResticHost;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** The hostname that restic writes into its locks, or null for the system's. */
  readonly hostname: string | null;
  readonly masker: Masker;
}

/** ssh writes its errors to this file, because restic can exit before it has passed them on. */
export const sshLog = 'ssh.log';

async function requireForBackups(program: string, options: InstallOptions): Promise<void> {
  await requireProgram({ program, purpose: 'use backups' }, options).catch((error: unknown) => {
    const { reason, todo } = asClusterError(error).details;
    // After a `program` problem the next host is asked, but a failed installation is not worth repeating on each.
    const hasFailed = options.mayInstall !== false && canInstall();
    throw failure(hasFailed ? 'other' : 'program', String(reason), String(todo));
  });
}

function valueOf({ secrets }: ResticHost, repository: string, secret: string): string {
  const found = secrets.credential(secret);
  const what = `secret ${secret} of repository ${repository}`;
  if (found === null)
    throw failure('other', `${what} has no value`, `run \`trellis secret put ${secret}\``);
  if (found.text !== null) return found.text;
  throw failure(
    'secret',
    `this host does not have ${what}`,
    found.isNeeded
      ? 'run `trellis secret vault`'
      : `check \`trellis secret vault\`, or set \`backup.repository\` to ${repository} for a storage on this host`,
  );
}

/** `dir` is an empty private directory, which the caller removes afterward. */
export async function prepare(
  host: ResticHost,
  repository: RepositorySpec,
  dir: string,
  options: InstallOptions,
): Promise<Setup> {
  const { name, url, passwordSecret, credentialsSecret } = repository;
  const location = parseLocation(url) as Location;
  const password = valueOf(host, name, passwordSecret);
  const credentials = credentialsSecret === undefined ? '' : valueOf(host, name, credentialsSecret);
  const envOf = (parsed: ReturnType<typeof parsePassword>, secret = 'NAME') => {
    if ('env' in parsed) return parsed.env;
    const reason = `repository ${name} cannot use secret ${secret}: ${parsed.fault}`;
    throw failure('other', reason, `run \`trellis secret put ${secret}\``);
  };
  const secrets = {
    ...envOf(parsePassword(password), passwordSecret),
    ...envOf(parseCredentials(location.kind, credentials), credentialsSecret),
  };
  await requireForBackups('restic', options);
  if (location.kind === 'sftp') await requireForBackups('ssh', options);
  await mkdir(host.stateDir, { recursive: true, mode: 0o700 });
  const { AWS_DEFAULT_REGION: _region, ...hidden } = secrets;
  return {
    host,
    args:
      location.kind === 'sftp' ? await sshArgs(host, repository, location, dir, credentials) : [],
    env: {
      ...secrets,
      PATH: process.env['PATH'] ?? '',
      HOME: dir,
      RESTIC_REPOSITORY: url,
      RESTIC_CACHE_DIR: join(host.stateDir, 'cache'),
      RESTIC_PROGRESS_FPS: '0.5',
    },
    hostname: await uniqueHostname(host.hostId),
    masker: new Masker([...Object.values(hidden), credentials]),
  };
}

/** Writes a complete SSH configuration, so that root's own keys, agent and settings play no part. */
async function sshArgs(
  { stateDir }: ResticHost,
  { hostKey }: RepositorySpec,
  { user, host, port }: Extract<Location, { kind: 'sftp' }>,
  dir: string,
  key: string,
): Promise<readonly string[]> {
  const knownHosts = join(hostKey === undefined ? stateDir : dir, 'known_hosts');
  const quoted = (path: string): string => JSON.stringify(path.replaceAll('%', '%%'));
  const config = [
    `HostName ${host}`,
    `Port ${port}`,
    `User ${user}`,
    `IdentityFile ${quoted(join(dir, 'key'))}`,
    `UserKnownHostsFile ${quoted(knownHosts)}`,
    `StrictHostKeyChecking ${hostKey === undefined ? 'accept-new' : 'yes'}`,
    'GlobalKnownHostsFile /dev/null',
    'IdentitiesOnly yes',
    'BatchMode yes',
    'LogLevel ERROR',
    'ConnectTimeout 20',
    'ServerAliveInterval 30',
  ];
  if (hostKey !== undefined) await writeFile(knownHosts, `* ${hostKey}\n`);
  // ssh rejects a key that is indented or has Windows line endings.
  const lines = key.split('\n').map((line) => line.trim());
  await writeFile(join(dir, 'key'), `${lines.join('\n').trim()}\n`, { mode: 0o600 });
  await writeFile(join(dir, 'config'), `${config.join('\n')}\n`);
  const files = `-F '${join(dir, 'config')}' -E '${join(dir, sshLog)}'`;
  return ['-o', `sftp.command=ssh ${files} repository -s sftp`];
}
