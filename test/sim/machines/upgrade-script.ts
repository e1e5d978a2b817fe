/** Stands in for `bootstrap/install/install-upgrade.sh` and its systemd unit, with the same files as the interface to the daemons. */
import { basename } from 'node:path';
import { current, SimProcess } from './kernel.ts';
import type { Machine } from './machine.ts';
import type { Invocation } from './programs.ts';
import { currentBuildFile, prefix } from './releases.ts';
import { restartGuard, startDaemon, stopProcess } from './trellis.ts';

export const upgradeUnit = 'trellis-upgrade';
const [armedFile, failureFile] = [`${prefix}/.upgrade/armed`, `${prefix}/.upgrade/failure`];
const healthFile = '/run/trellis/upgrade-health';
const [pollMs, limitMs] = [200, 60_000];

export function systemdRun({ args }: Invocation): number {
  const { machine } = current();
  const { files } = machine;
  const [name, seconds] = args.slice(-2);
  if (machine.process(upgradeUnit) !== undefined) return 1;
  files.put(armedFile, basename(files.get(currentBuildFile).data.toString()));
  files.put(currentBuildFile, `${prefix}/${name}`);
  const process = new SimProcess(machine, upgradeUnit);
  process.after(pollMs, () => void switchBuild(process, Number(seconds) * 1_000));
  return 0;
}

async function switchBuild(process: SimProcess, observeMs: number): Promise<void> {
  const { machine, kernel } = process;
  await restartDaemon(process);
  let failure = await awaitHealth(process, 'daemon');
  const hasNewGuard = failure === null;
  if (hasNewGuard) await restartGuard(process);
  failure ??= await awaitHealth(process, 'ok');
  const untilMs = kernel.nowMs + observeMs;
  while (failure === null && kernel.nowMs < untilMs) failure = await awaitHealth(process, 'ok');
  if (failure === null) machine.files.rename(armedFile, `${prefix}/.previous`);
  else {
    revertSwitch(machine, failure);
    if (hasNewGuard) await restartGuard(process);
    await restartDaemon(process);
  }
  process.exit();
}

async function restartDaemon(process: SimProcess): Promise<void> {
  await stopProcess(process.machine.process('daemon'), (delayMs) => process.sleep(delayMs));
  startDaemon(process.machine);
}

/** Returns the reason to roll back, or null. */
async function awaitHealth(process: SimProcess, wanted: string): Promise<string | null> {
  const { machine } = process;
  const report = (): string | undefined => machine.files.find(healthFile)?.data.toString();
  machine.files.remove(healthFile);
  for (let waitedMs = 0; waitedMs < limitMs; waitedMs += pollMs) {
    await process.sleep(pollMs);
    if (machine.process('daemon') === undefined) return 'the new daemon exited';
    if (report() === 'cancel') return 'the upgrade was canceled';
    if (report() === 'ok' || report() === wanted) return null;
  }
  return `the health check did not pass: ${report()}`;
}

/** Returns to the previous build if a switch is in progress. It also works on a full disk. */
export function revertSwitch({ files }: Machine, reason: string): void {
  const armed = files.find(armedFile);
  if (armed === null) return;
  files.get(currentBuildFile).data = Buffer.from(`${prefix}/${armed.data.toString()}`);
  armed.data = Buffer.from(reason);
  files.rename(armedFile, failureFile);
}
