/**
 * The fallback for an sshd that ignores the drop-in: marked lines in the user's own `authorized_keys`. The user controls
 * that directory and its links, so all access to it runs as the user and never as root.
 */
import { resolve } from 'node:path';
import { keysDir, type Settings } from './sshd.ts';
import type { User } from './system.ts';
import { hostError } from '../../shared/host-error.ts';
import { programOutput } from '../../../daemon/sdk/system.ts';

/** Ends each managed line. Unlike a pair of markers, it cannot enclose a line that someone else has added. */
const mark = ' (managed by Trellis)';
const timeoutMs = 10_000;

const readScript = '[ ! -e "$1" ] || cat "$1"';
// The size check keeps the old file if the daemon dies while it sends the new one.
const writeScript = `umask 077; mkdir -p "\${1%/*}"; file=$(readlink -f "$1"); new=$file.trellis
touch "$file"; cp -p "$file" "$new"; cat >"$new"; [ "$(wc -c <"$new")" -eq "$2" ]; sync "$new"; mv "$new" "$file"`;

/** Returns the first file in the user's home directory from which sshd reads keys. Throws if there is none. */
export function ownKeysFile({ name, uid, home }: User, settings: Settings): string {
  const tokens: Readonly<Record<string, string>> = { h: home, u: name, U: String(uid) };
  const file = (settings.get('authorizedkeysfile') ?? [])
    .filter((one) => one !== 'none')
    .map((one) => one.replaceAll(/%(.)/g, (_, key: string) => tokens[key] ?? key))
    .map((one) => resolve(home, one))
    .find((one) => one.startsWith(`${resolve(home)}/`));
  if (file !== undefined) return file;
  throw hostError(
    `sshd reads the keys of ${name} neither from ${keysDir} nor from their home directory`,
    `add ${keysDir}/%u to AuthorizedKeysFile in sshd_config, and reload sshd`,
  );
}

/** Replaces the marked lines of a file's text, and keeps all other bytes. Each character stands for one byte. */
export function withMarkedLines(text: string, keys: readonly string[]): string {
  const others = text.split(/(?<=\n)/).filter((line) => !line.trimEnd().endsWith(mark));
  const ours = keys.map((key) => Buffer.from(`${key}${mark}\n`).toString('latin1'));
  // The managed lines come first, because the file may not end with a line feed.
  return [...ours, ...others].join('');
}

/** Returns whether the file changed. */
export async function setOwnKeys(
  user: User,
  file: string,
  keys: readonly string[],
): Promise<boolean> {
  const before = await runAs(user, readScript, [file]);
  const after = withMarkedLines(before, keys);
  if (after !== before) await runAs(user, writeScript, [file, String(after.length)], after);
  return after !== before;
}

async function runAs(
  user: User,
  script: string,
  args: readonly string[],
  text = '',
): Promise<string> {
  const { name, uid, gid } = user;
  const limits = { timeout: timeoutMs, killSignal: 'SIGKILL' } as const;
  const options = { uid, gid, cwd: '/', env: { PATH: '/usr/bin:/bin' }, ...limits };
  const [words, input] = [['-ec', script, 'sh', ...args], Buffer.from(text, 'latin1')];
  const { code, stdout, stderr } = await programOutput('/bin/sh', words, { ...options, input });
  if (code === 0) return stdout.toString('latin1');
  const said = code === null ? '' : stderr.trim().slice(0, 300);
  const reason = said || 'it is too large or not a regular file';
  throw hostError(`cannot update ${args[0]}: ${reason}`, `make sure that ${name} can write it`);
}
