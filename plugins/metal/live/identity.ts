/** Writes the files that make a host unique, and removes those of the host that a clone was made from. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { mkdir, writeFile } from 'node:fs/promises';
import { runSlow } from '../../shared/run-slow.ts';
import type { MachineApproval } from '../records.ts';
import type { SystemSlot } from '../scripts/run.ts';

/** `overlay` is the writable layer of a root. `kept` has the directories that survive updates, once there is one. */
export async function writeIdentity(
  { name, mac, network, volume }: MachineApproval,
  overlay: string,
  kept = overlay,
): Promise<void> {
  const [etc, networkDir] = [join(overlay, 'etc'), join(kept, 'etc/systemd/network')];
  const settings = network
    ? [
        `Address=${network.address}`,
        ...(network.gateway ? [`Gateway=${network.gateway}`] : []),
        ...network.dns.map((one) => `DNS=${one}`),
        // The root file system needs the address that the initrd has set, until the very end.
        ...(volume ? ['KeepConfiguration=yes'] : []),
      ]
    : ['DHCP=ipv4', '[DHCPv4]', 'ClientIdentifier=mac'];
  const files = {
    [join(etc, 'hostname')]: [name],
    [join(etc, 'hosts')]: ['127.0.0.1 localhost', '::1 localhost', `127.0.1.1 ${name}`],
    [join(etc, 'machine-id')]: [randomBytes(16).toString('hex')],
    [join(etc, 'iscsi/initiatorname.iscsi')]: [
      `InitiatorName=iqn.1993-08.org.debian:01:${randomBytes(6).toString('hex')}`,
    ],
    [join(networkDir, '50-trellis.network')]: [
      '[Match]',
      `PermanentMACAddress=${mac}`,
      '[Network]',
      ...settings,
    ],
  };
  for (const dir of [networkDir, join(etc, 'ssh'), join(etc, 'iscsi')])
    await mkdir(dir, { recursive: true });
  for (const [path, lines] of Object.entries(files)) await writeFile(path, `${lines.join('\n')}\n`);
  const key = join(etc, 'ssh/ssh_host_ed25519_key');
  await runSlow('ssh-keygen', '-qt', 'ed25519', '-N', '', '-C', name, '-f', key);
}

/**
 * Removes Trellis's state and units, the containers, the logs and the keys from a data partition. Images and user files stay, and so
 * do the daemon's settings, with the clone's `address` in place of the source's.
 */
export async function clearIdentity(
  data: string,
  slot: SystemSlot,
  address: string,
): Promise<void> {
  const script = `cd "$0"
    rm -rf "$2/ready" "$2/upper" "$2/work"
    cd keep
    old=$(sed -n 's/[.]/[.]/g; s,^Address=\\(.*\\)/.*,\\1,p' etc/systemd/network/50-trellis.network || :)
    find etc/trellis -mindepth 1 ! -path etc/trellis/daemon.env ! -path etc/trellis/guard.env -delete
    find etc/trellis -type f -exec sed -Ei 's/--advertise[= ]+[][:alnum:].:,[-]+//g;'"\${old:+s/\\b$old\\b/$3/g}" {} +
    find var/lib/trellis var/lib/trellis-pool var/lib/containerd etc/systemd/network -mindepth 1 -delete
    rm -rf var/lib/docker/containers var/lib/docker/network var/lib/docker/engine-id var/log/journal/*
    cd "../$1/upper"
    rm -rf etc/ssh/ssh_host_* etc/systemd/*/trellis* etc/systemd/system/*/trellis* var/spool/trellis-* \\
      var/lib/dbus/machine-id var/lib/systemd/random-seed var/lib/systemd/credential.secret
    [ ! -e etc/fstab ] || sed -i /x-trellis/d etc/fstab`;
  await runSlow('sh', '-ec', script, data, slot, slot === 'a' ? 'b' : 'a', address);
}
