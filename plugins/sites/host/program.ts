/** Detects the haproxy binary and its version. */
import { readFile } from 'node:fs/promises';
import { findProgram, programStamp } from '../../shared/find-program.ts';
import { checkVersion } from '../../shared/installation.ts';
import type { HostProperties } from './config.ts';

export interface Program extends Pick<HostProperties, 'release' | 'user'> {
  /** A fingerprint that changes when the binary is replaced. */
  readonly stamp: string;
}

const nobody = { uid: 65_534, gid: 65_534 };

/** Returns details of the installed haproxy, or null if it is not installed. Rejects if its version is too old. */
export async function findHaproxy(): Promise<Program | null> {
  const stamp = programStamp('haproxy');
  if (stamp === null) return null;
  await checkVersion('haproxy');
  // An unknown version gets the configuration of the oldest supported one.
  const { version } = (await findProgram('haproxy')) ?? {};
  const [, major = 2, minor = 4] = /(\d+)\.(\d+)/.exec(version ?? '') ?? [];
  return { stamp, release: Number(major) * 100 + Number(minor), user: await userOf() };
}

async function userOf(): Promise<Program['user']> {
  if (process.getuid?.() !== 0) return null;
  const [, uid, gid] =
    /^haproxy:[^:]*:(\d+):(\d+):/m.exec(await readFile('/etc/passwd', 'utf8')) ?? [];
  return uid === undefined ? nobody : { uid: Number(uid), gid: Number(gid) };
}
