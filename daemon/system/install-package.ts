/** Installs a program from the distribution's packages. */
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { launch } from './launcher.ts';
import { packageManager, packageOf } from './packages.ts';

const installMsMax = 600_000;

const apt = ['env', 'DEBIAN_FRONTEND=noninteractive', 'apt-get', '-o', 'DPkg::Lock::Timeout=120'];
const installs: Readonly<Record<string, readonly string[]>> = {
  'apt-get': [...apt, 'install', '-y', '-qq', '--no-install-recommends'],
  dnf: ['dnf', 'install', '-y', '-q'],
  yum: ['yum', 'install', '-y', '-q'],
  zypper: ['zypper', '--non-interactive', 'install'],
  pacman: ['pacman', '-S', '--noconfirm', '--needed'],
};

export function programPath(program: string, path = process.env['PATH'] ?? ''): string | undefined {
  const dirs = path.split(delimiter).filter((dir) => dir !== '');
  return dirs.map((dir) => join(dir, program)).find((file) => existsSync(file));
}

export function canInstall(): boolean {
  return process.getuid?.() === 0 && installs[packageManager() ?? ''] !== undefined;
}

/**
 * Installs a program if `canInstall` allows it. Returns null, or the package manager's last line if that failed. It
 * cannot be aborted, because that would leave the package manager in an inconsistent state.
 */
export async function installPackage(program: string): Promise<string | null> {
  const manager = packageManager() ?? '';
  const command = [...installs[manager]!, packageOf(program, manager)];
  const run = ([first = '', ...args]: readonly string[]) =>
    launch(first, args, { timeoutMs: installMsMax, charsMax: 1 << 20 });
  let ended = await run(command);
  // The package lists may be missing or outdated on a new or long-idle host, so update them and retry.
  if (ended.code !== 0 && manager === 'apt-get') {
    await run([...apt, 'update', '-qq']);
    ended = await run(command);
  }
  if (ended.code === 0 && programPath(program) !== undefined) return null;
  return ended.stderr.trim().split('\n').at(-1)?.slice(0, 200) ?? '';
}
