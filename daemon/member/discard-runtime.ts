/** Ends what a member left running on this machine, without loading the cluster's state or contacting other hosts. */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { runTool } from '../system/tools.ts';
import { guardRunFiles } from '../lease/guard-start.ts';
import type { Paths } from '../base/paths.ts';
import type { Identity } from '../store/identity.ts';
import { readText } from '../store/latest-file.ts';
import { disarmGuard } from '../store/machine-file.ts';
import { sendSignal } from '../base/system-calls.ts';

/** Takes the key from the guard process, and ends a guard that may have loaded it. */
export function silenceGuard(paths: Paths): void {
  if (disarmGuard(join(paths.state, 'lease'))) sendSignal(guardPid(paths), 'SIGTERM');
}

/** Removes the guard with its state, and the logins, logs and secrets that are in memory. */
export async function discardRuntime(paths: Paths, { hostId, nodeId }: Identity): Promise<void> {
  const pid = guardPid(paths);
  const secrets = join(paths.run, 'secrets', nodeId.slice(0, 8));
  const inState = ['lease', 'lease-founded'].map((name) => join(paths.state, name));
  const inRun = ['guard', 'logs', hostId.slice(0, 8)].map((name) => join(paths.run, name));
  for (const path of [...inState, ...inRun]) rmSync(path, { recursive: true, force: true });
  sendSignal(pid, 'SIGTERM');
  if (!existsSync(secrets)) return;
  for (const name of readdirSync(secrets)) rmSync(join(secrets, name), { recursive: true });
  await runTool('umount', ['-l', secrets]);
}

/** Returns null unless the PID file names a running guard of this state directory. */
function guardPid({ run, state }: Paths): number | null {
  const pid = Number(readText(join(run, 'guard', guardRunFiles.pid)));
  const argv = readText(`/proc/${pid}/cmdline`)?.split('\0') ?? [];
  return argv.includes(join(state, 'lease')) ? pid : null;
}
