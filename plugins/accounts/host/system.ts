/** Writes Trellis's own system files, and runs the programs that manage users. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { driftOf, writeByRename } from '../../shared/managed-file.ts';
import { hostError } from '../../shared/host-error.ts';
import { readText, runTool, type ToolResult } from '../../../daemon/sdk/system.ts';

const header = '# Managed by Trellis, which overwrites changes. See `trellis account ls`.\n';

export interface User {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly home: string;
  readonly shell: string;
}

export function outputOf({ stdout, stderr, code }: ToolResult): string {
  return (stderr || stdout).trim().replaceAll(/\s+/g, ' ').slice(0, 300) || `exit code ${code}`;
}

/** Returns the lines of a file that `placeFile` wrote. Throws if another file is in its place. */
export async function linesOf(path: string): Promise<readonly string[]> {
  const text = (await readText(path)) ?? header;
  if (text.startsWith(header)) return text.slice(header.length).split('\n').filter(Boolean);
  throw hostError(`${path} exists and is not managed by Trellis`, 'give that file another name');
}

/** Writes a file that root owns, or removes it if there are no lines. Returns whether anything changed. */
export async function placeFile(
  path: string,
  lines: readonly string[],
  mode: number,
): Promise<boolean> {
  if (lines.length === 0) {
    const isThere = existsSync(path);
    if (isThere) await rm(path);
    return isThere;
  }
  const wanted = { bytes: Buffer.from(`${header}${lines.join('\n')}\n`), mode, uid: 0, gid: 0 };
  if ((await driftOf(path, wanted)) === null) return false;
  await writeByRename(path, wanted);
  return true;
}

/** Looks up a user in all of the host's user databases, including LDAP. */
export async function findUser(name: string): Promise<User | null> {
  const result = await runTool('getent', ['passwd', name]);
  if (result.code === 2) return null;
  if (result.code !== 0)
    throw hostError(
      `cannot look up user ${name}: ${outputOf(result)}`,
      `run \`getent passwd ${name}\``,
    );
  const [, , uid, gid, , home = '', shell = ''] = result.stdout.trim().split(':');
  return { name, uid: Number(uid), gid: Number(gid), home, shell };
}

export async function isPasswordLocked(name: string): Promise<boolean> {
  return (await runTool('getent', ['shadow', name])).stdout.startsWith(`${name}:!`);
}

export function hasLoginShell({ shell }: User): boolean {
  return !/\/(nologin|false)$/.test(shell);
}

export async function createUser(name: string): Promise<User> {
  const shell = existsSync('/bin/bash') ? '/bin/bash' : '/bin/sh';
  // No password matches '*'. The default, '!', would make an sshd without PAM reject keys too.
  const flags = ['--create-home', '--shell', shell, '--password', '*'];
  const result = await runTool('useradd', [...flags, '--', name]);
  const user = result.code === 0 ? await findUser(name) : null;
  if (user !== null) return user;
  throw hostError(
    `cannot create user ${name}: ${outputOf(result)}`,
    'create the user yourself, or give the account another name',
  );
}
