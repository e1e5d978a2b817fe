/** Explains why restic failed, from its error output. */
import { ClusterError } from '../../../daemon/base/errors.ts';
import { programTable } from '../../../daemon/system/packages.ts';
import type { RepositorySpec } from '../schema/kind.ts';

interface Cause {
  readonly pattern: RegExp;
  /** Completes 'repository NAME …'. */
  readonly reason: string;
  todo(repository: RepositorySpec): string;
}

const causes = {
  full: {
    // SFTP has no error code for a full disk.
    pattern:
      /Save\(.*(no space left|quota|storage ?full|insufficient storage|Write.*: sftp: "Failure)/i,
    reason: 'is full or cannot store more data',
    todo: () => 'free up space there; earlier backups are intact',
  },
  password: {
    pattern: /wrong password or no key found/,
    reason: 'cannot be opened: the password is wrong',
    todo: ({ passwordSecret }) => `set the right one with \`trellis secret put ${passwordSecret}\``,
  },
  hostKey: {
    pattern: /Host key verification failed/,
    reason: 'is on a server with an unexpected SSH host key',
    todo: () =>
      'if the key was changed on purpose, set the new one as `hostKey` or with --host-key',
  },
  denied: {
    pattern: /Permission denied \(|Access ?Denied|access key id|signature.*not match|Forbidden/i,
    reason: 'rejected the credentials',
    todo: ({ credentialsSecret = '' }) => `check secret ${credentialsSecret} and its permissions`,
  },
  unreachable: {
    pattern: /dial tcp|ssh: connect to host|Could not resolve hostname|connection (lost|reset)/,
    reason: 'is unreachable',
    todo: ({ url }) => `check the network and the server at ${url}`,
  },
  unmounted: {
    pattern: /open config file: (Stat: )?stat \/.*no such file/,
    reason: 'does not exist on this host',
    todo: ({ name, url }) => `mount ${url}, or create it with \`trellis repository init ${name}\``,
  },
  missing: {
    pattern: /open config file: .*not exist|(repository|bucket) does not exist/,
    reason: 'does not exist',
    todo: ({ name, url }) => `check ${url}, or create it with \`trellis repository init ${name}\``,
  },
  locked: {
    pattern: /repository is already locked/,
    reason: 'is locked by another restic process',
    todo: () => 'try again later; the lock of a process that was killed expires after 30 minutes',
  },
  empty: {
    pattern: /snapshot is empty/,
    reason: 'got no backup, because the storage is empty',
    todo: () => 'check that its services write to it',
  },
  program: {
    pattern: /unsupported repository version/,
    reason: "has a format for which this host's restic is too old",
    todo: () => programTable['restic']!.remedy!,
  },
  labels: {
    pattern: /xattr\.LRemove .* security\.selinux/,
    reason: 'has a backup that restic 0.17 cannot restore under SELinux',
    todo: () => 'install restic 0.18 or later',
  },
  damaged: {
    pattern: /repository contains errors|ciphertext verification failed/,
    reason: 'is damaged',
    todo: () => 'send backups to a new repository, and run `restic check` for the details',
  },
} satisfies Record<string, Cause>;

/** `secret` and `program` mean that this host lacks one, and `paused` that an operator must confirm the data. */
export type Problem = keyof typeof causes | 'secret' | 'paused' | 'other';

export function problemIn(output: string): keyof typeof causes | 'other' {
  const names = Object.keys(causes) as (keyof typeof causes)[];
  return names.find((name) => causes[name].pattern.test(output)) ?? 'other';
}

/** Returns the problem that an error of this plugin stands for, also if it comes from another host. */
export function problemOf(error: unknown): Problem | undefined {
  return error instanceof ClusterError ? (error.details['problem'] as Problem) : undefined;
}

export function failure(problem: Problem, reason: string, todo: string): ClusterError {
  return new ClusterError('CONFLICT', { reason, todo, problem });
}

export function knownFailure(
  repository: RepositorySpec,
  problem: keyof typeof causes,
): ClusterError {
  const { reason, todo } = causes[problem];
  return failure(problem, `repository ${repository.name} ${reason}`, todo(repository));
}

/** `output` is restic's stderr, in which secrets have been masked. */
export function resticError(repository: RepositorySpec, command: string, output: string) {
  const problem = problemIn(output);
  if (problem !== 'other') return knownFailure(repository, problem);
  const lines = output.trim().split('\n');
  const line = lines.find((one) => one.startsWith('Fatal: ')) ?? lines.at(-1) ?? '';
  const detail = line.replace('Fatal: ', '').slice(0, 250);
  return failure(
    problem,
    `restic ${command} failed for repository ${repository.name}: ${detail}`,
    'check the free space and the permissions of the repository, and try again',
  );
}
