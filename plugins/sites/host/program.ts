/** Detects the haproxy binary and its version. */
import { statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { programPath } from '../../shared/install-package.ts';
import { mustRunTool } from '../../shared/tools.ts';
import type { HostProperties } from './config.ts';
import { hostError } from '../../shared/host-error.ts';

export interface Program extends Pick<HostProperties, 'release' | 'user'> {
  /** A fingerprint that changes when the binary is replaced. */
  readonly stamp: string;
}

const releaseMin = 204;
const nobody = { uid: 65_534, gid: 65_534 };

let known: Program | null = null;

/** Returns a fingerprint of the haproxy binary, or null if it is not installed. */
export function programStamp(): string | null {
  const file = programPath('haproxy');
  return file === undefined ? null : `${file} ${statSync(file).ino} ${statSync(file).mtimeMs}`;
}

/** Returns details of the installed haproxy, or null if it is not installed. Rejects if its version is too old. */
export async function findProgram(): Promise<Program | null> {
  const stamp = programStamp();
  if (stamp === null) return null;
  if (known?.stamp === stamp) return known;
  const [version = '', major, minor] =
    /(\d+)\.(\d+)/.exec(await mustRunTool('haproxy', ['-v'])) ?? [];
  const release = Number(major) * 100 + Number(minor);
  if (!(release >= releaseMin))
    throw hostError(`haproxy ${version} is too old to serve sites`, 'install haproxy 2.4 or later');
  known = { stamp, release, user: await userOf() };
  return known;
}

async function userOf(): Promise<Program['user']> {
  if (process.getuid?.() !== 0) return null;
  const [, uid, gid] =
    /^haproxy:[^:]*:(\d+):(\d+):/m.exec(await readFile('/etc/passwd', 'utf8')) ?? [];
  return uid === undefined ? nobody : { uid: Number(uid), gid: Number(gid) };
}
