/**
 * Makes sshd read the accounts' keys. sshd cannot append to `AuthorizedKeysFile`, so a drop-in file repeats the host's
 * own value and adds Trellis's file. It has one `Match` block per account, so that other users are never affected.
 */
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { linesOf, outputOf, placeFile, type User } from './system.ts';
import { hostError } from '../../shared/host-error.ts';
import { readText, installCommand, mustRunTool, runTool } from '../../../daemon/sdk/system.ts';

export const keysDir = '/etc/ssh/trellis';
export const dropInFile = '/etc/ssh/sshd_config.d/00-trellis.conf';
const keysFile = `${keysDir}/%u`;
/** A client name that the drop-in does not match, so that `sshd -T` shows the host's own settings for it. */
const probeHost = 'trellis-probe.invalid';

/** The output of `sshd -T`: the values of each setting, by its lowercase name. */
export type Settings = ReadonlyMap<string, readonly string[]>;

async function sshd(args: readonly string[]): Promise<string> {
  let result = await runTool('sshd', args);
  // A socket-activated sshd has this directory only while it runs.
  if (result.stderr.includes('privilege separation directory: /run/sshd')) {
    await mkdir('/run/sshd', { recursive: true, mode: 0o755 });
    result = await runTool('sshd', args);
  }
  if (result.code === 0) return result.stdout;
  if (result.isMissing)
    throw hostError('sshd is not installed', `install it: ${installCommand(['sshd'])}`);
  throw hostError(
    `sshd rejects its configuration, so new accounts cannot log in: ${outputOf(result)}`,
    'correct the configuration, and check it with `sshd -t`',
  );
}

export async function checkSshd(): Promise<void> {
  await sshd(['-t']);
}

export async function settingsFor(name: string, host = 'localhost'): Promise<Settings> {
  const connection = `user=${name},host=${host},addr=127.0.0.1,laddr=127.0.0.1,lport=22`;
  const output = await sshd(['-T', '-C', connection]);
  const settings = new Map<string, readonly string[]>();
  for (const [key = '', ...values] of output.split('\n').map((line) => line.split(' ')))
    settings.set(key, [...(settings.get(key) ?? []), ...values]);
  return settings;
}

export function readsOurKeys(settings: Settings): boolean {
  return settings.get('authorizedkeysfile')?.includes(keysFile) === true;
}

/** Returns the drop-in's lines for these users, or none if sshd has no drop-in directory. */
export async function dropInLines(names: readonly string[]): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const name of existsSync(dirname(dropInFile)) ? names : []) {
    const own = await settingsFor(name, probeHost);
    // Without a PID file, sshd cannot be told to read the drop-in.
    if (readsOurKeys(own) || own.get('pidfile')?.[0] === 'none') continue;
    const files = (own.get('authorizedkeysfile') ?? []).filter((file) => file !== 'none');
    lines.push(
      `Match User ${name} Host *,!${probeHost}`,
      `  AuthorizedKeysFile ${[...files, keysFile].join(' ')}`,
    );
  }
  return lines;
}

/** Replaces the drop-in, and returns whether it changed. If sshd rejects the new one, restores the old one and throws. */
export async function placeDropIn(lines: readonly string[]): Promise<boolean> {
  const before = await linesOf(dropInFile);
  if (!(await placeFile(dropInFile, lines, 0o644))) return false;
  try {
    if (lines.length > 0) await checkSshd();
  } catch (error) {
    await placeFile(dropInFile, before, 0o644);
    throw error;
  }
  return true;
}

/** Makes a running sshd reread its configuration, which does not affect open sessions. Throws if it is invalid. */
export async function reloadSshd(): Promise<void> {
  const [file = 'none'] = (await settingsFor('root')).get('pidfile') ?? [];
  const pid = Number(file === 'none' ? 0 : await readText(file));
  if (!(pid > 0) || (await readText(`/proc/${pid}/comm`)) !== 'sshd\n') return;
  if (!(await isSocketActivated(pid))) return void process.kill(pid, 'SIGHUP');
  // After SIGHUP, this sshd would try to bind the port that systemd holds, and exit. A restart keeps the port and the
  // sessions open. Resetting the count of starts keeps many changes in a row from reaching systemd's start limit.
  await mustRunTool('systemctl', ['reset-failed', 'ssh.service']);
  await mustRunTool('systemctl', ['try-restart', 'ssh.service']);
}

async function isSocketActivated(pid: number): Promise<boolean> {
  if ((await runTool('systemctl', ['is-active', 'ssh.socket'])).code !== 0) return false;
  const main = await mustRunTool('systemctl', ['show', '--value', '-p', 'MainPID', 'ssh.service']);
  return Number(main) === pid;
}

/** Returns the setting that keeps a user from logging in with a key, or null if none is known to. */
export async function blockingSetting(
  user: User,
  settings: Settings,
  isLocked: boolean,
): Promise<string | null> {
  const values = (key: string): readonly string[] => settings.get(key) ?? [];
  if (values('pubkeyauthentication')[0] === 'no') return 'PubkeyAuthentication';
  if (user.uid === 0 && values('permitrootlogin')[0] === 'no') return 'PermitRootLogin';
  if (isLocked && values('usepam')[0] !== 'yes') return 'UsePAM';
  const groups = (await runTool('id', ['-Gn', user.name])).stdout.trim().split(' ');
  for (const [kind, names] of Object.entries({ Users: [user.name], Groups: groups })) {
    const isMatch = (entry: string): boolean => names.some((name) => patternOf(entry).test(name));
    // An entry with a client's address leaves the user able to log in from other addresses.
    if (values(`deny${kind.toLowerCase()}`).some((one) => !one.includes('@') && isMatch(one)))
      return `Deny${kind}`;
    const allowed = values(`allow${kind.toLowerCase()}`);
    if (allowed.length > 0 && !allowed.some(isMatch)) return `Allow${kind}`;
  }
  return null;
}

/** Converts the name in an sshd pattern such as `dev-*@192.0.2.*` to a regular expression. */
function patternOf(entry: string): RegExp {
  const name = entry.split('@')[0]!.replaceAll(/[^\w*]/g, '.');
  return new RegExp(`^${name.replaceAll('*', '.*')}$`);
}
