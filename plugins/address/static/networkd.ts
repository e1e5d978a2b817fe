/**
 * Tries and saves the settings of an interface with systemd-networkd. New settings start as a file in /run that takes
 * precedence over the others. A systemd timer deletes that file, and so does a reboot. Keeping them copies it to /etc.
 */
import { chmod, mkdir, rm } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { fieldsOf, textOr } from '../../../crdt/facts/fact-fields.ts';
import { checkVersion } from '../../shared/installation.ts';
import { networkFile, type StaticSettings } from './network-file.ts';
import { refuse } from '../../../daemon/sdk/basics.ts';
import { readText, writeFileAtomic, mustRunTool, runTool } from '../../../daemon/sdk/system.ts';

export const trialFile = '/run/systemd/network/00-trellis-trial.network';
const unit = 'trellis-static-ip';
const rollBack = ['sh', '-c', `rm -f ${trialFile} && networkctl reload`] as const;
/** Starts a file with static settings, followed by the name of the host's own file. */
const header = '# Written by `trellis host static-ip`. Replaces ';

export function savedFile(link: string): string {
  return `/etc/systemd/network/01-trellis-${link}.network`;
}

/** Returns the active `.network` file, which is empty if systemd-networkd does not manage the interface. */
export async function linkStatus(link: string): Promise<{ file: string; isConfigured: boolean }> {
  const { code, stdout } = await runTool('networkctl', ['--json=short', 'status', link]);
  const status = fieldsOf(code === 0 && JSON.parse(stdout));
  // systemd 249 has the second name.
  const state = status['AdministrativeState'] ?? status['SetupState'];
  return { file: textOr(status['NetworkFile']), isConfigured: state === 'configured' };
}

/** Returns the file to try: the static settings, or without them, the host's own. Throws CONFLICT. */
export async function trialText(link: string, settings?: StaticSettings): Promise<string> {
  if ((await readText(trialFile)) !== null)
    refuse('another address change is in progress', 'wait for it, or keep it with --keep');
  const isRunning = (await runTool('systemctl', ['is-active', 'systemd-networkd'])).code === 0;
  if (isRunning) await checkVersion('networkctl');
  const active = isRunning ? basename((await linkStatus(link)).file) : '';
  if (active === '')
    refuse(
      `${link} is not managed by systemd-networkd 249 or newer, the only network manager that this command supports`,
      'set the address with your network manager, such as NetworkManager or ifupdown',
    );
  if (active < basename(savedFile(link)))
    refuse(
      `${active} takes precedence over ${savedFile(link)}`,
      'rename it to start with 10- and run `networkctl reload`',
    );
  const saved = await readText(savedFile(link));
  if (saved === null && settings === undefined)
    refuse(`${link} has no static address from Trellis`, 'there is nothing to revert');
  const own = saved?.startsWith(header) ? saved.slice(header.length, saved.indexOf('\n')) : active;
  const original = await mustRunTool('systemd-analyze', ['cat-config', `systemd/network/${own}`]);
  return `${settings ? `${header}${own}\n` : ''}${networkFile(original, link, settings)}`;
}

export async function startTrial(text: string, timeoutMs: number): Promise<void> {
  // Start the timer first. Its name also prevents a second trial.
  const timer = [`--on-active=${timeoutMs}ms`, '--timer-property=AccuracySec=1s'];
  await mustRunTool('systemd-run', ['--collect', `--unit=${unit}`, ...timer, ...rollBack]);
  await writeReadable(trialFile, text);
  await mustRunTool('networkctl', ['reload']);
}

export async function endTrial(): Promise<void> {
  await mustRunTool(rollBack[0], rollBack.slice(1));
  await runTool('systemctl', ['stop', `${unit}.timer`]);
}

export async function keepTrial(text: string): Promise<void> {
  const file = savedFile(/^Name=(.*)/m.exec(text)![1]!);
  await (text.startsWith(header) ? writeReadable(file, text) : rm(file, { force: true }));
  await endTrial();
}

/** systemd-networkd does not run as root, so the modes must not depend on the daemon's umask. */
async function writeReadable(path: string, text: string): Promise<void> {
  if ((await mkdir(dirname(path), { recursive: true })) !== undefined)
    await chmod(dirname(path), 0o755);
  await writeFileAtomic(path, text, 0o644);
}
