/** Removes the files that must differ between the machines that are created from one disk image. */
import { existsSync, lstatSync, readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { poolFile } from './random-pool.ts';
import { keysFilesIn } from '../../daemon/trust/recovery.ts';

/** What remains in the state directory of a host that is in no cluster, apart from caches. */
const personalFiles = /^(host\.(key|id)|incarnation|audit|displays|past-calls|kept-data|job-runs)/;

export function clearStateDir(stateDir: string): void {
  const names = readdirSync(stateDir).filter((name) => personalFiles.test(name));
  const paths = [...names, poolFile].map((name) => join(stateDir, name));
  for (const path of [...paths, ...keysFilesIn(stateDir)])
    rmSync(path, { recursive: true, force: true });
}

/** Resets the identity of the operating system that is installed under `root`. */
export function clearSystem(root: string): void {
  // systemd generates an ID if the file is empty. Without the file, it would also run its first-boot setup.
  const machineId = join(root, 'etc/machine-id');
  if (existsSync(machineId)) truncateSync(machineId);
  // systemd would copy the ID back from D-Bus, unless that file is a link to the empty one.
  const dbusId = join(root, 'var/lib/dbus/machine-id');
  if (lstatSync(dbusId, { throwIfNoEntry: false })?.isFile() === true) rmSync(dbusId);
  for (const name of ['random-seed', 'credential.secret'])
    rmSync(join(root, 'var/lib/systemd', name), { force: true });
}
