/**
 * Maps the programs that a host needs to its distribution's packages and install command. `bootstrap/install-engine.sh`
 * has the same names for hosts without Node, and a test compares the two.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';

const systemDirs = ['/usr/sbin', '/usr/bin', '/sbin', '/bin'];

/** The install command of each package manager. The first one found on the host is used. */
const installers: Readonly<Record<string, string>> = {
  'apt-get': 'apt-get install',
  dnf: 'dnf install',
  yum: 'yum install',
  zypper: 'zypper install',
  pacman: 'pacman -S',
  emerge: 'emerge',
};

/** The name of each distribution's Docker package. */
const engines: Readonly<Record<string, string>> = {
  'apt-get': 'docker.io',
  dnf: 'moby-engine',
  yum: 'moby-engine',
  emerge: 'app-containers/docker',
};

export function packageManager(dirs: readonly string[] = systemDirs): string | null {
  const isHere = (name: string): boolean => dirs.some((dir) => existsSync(path.join(dir, name)));
  return Object.keys(installers).find(isHere) ?? null;
}

export function packageOf(program: string, manager: string | null): string {
  if (program === 'nft') return 'nftables';
  if (program === 'ssh' && manager === 'apt-get') return 'openssh-client';
  if (program === 'ssh') return manager === 'pacman' ? 'openssh' : 'openssh-clients';
  if (program === 'chronyd') return 'chrony';
  if (program === 'dnsmasq' && manager === 'apt-get') return 'dnsmasq-base';
  if (program === 'exim' && manager === 'apt-get') return 'exim4-daemon-light';
  if (program === 'mksquashfs') return 'squashfs-tools';
  if (program === 'tgtd')
    return manager === 'dnf' || manager === 'yum' ? 'scsi-target-utils' : 'tgt';
  if (program === 'iscsiadm')
    return manager === 'dnf' || manager === 'yum' ? 'iscsi-initiator-utils' : 'open-iscsi';
  if (program === 'wg') return 'wireguard-tools';
  if (program === 'btrfs') return 'btrfs-progs';
  if (program === 'dockerd') return engines[manager ?? ''] ?? 'docker';
  if (program === 'ip' || program === 'bridge')
    return manager === 'dnf' || manager === 'yum' ? 'iproute' : 'iproute2';
  if (program === 'conntrack') return manager === 'apt-get' ? 'conntrack' : 'conntrack-tools';
  return program.startsWith('iptables') || program.startsWith('ip6tables') ? 'iptables' : program;
}

/** Returns the install command to show users for this host's distribution, such as `apt-get install nftables rsync`. */
export function installCommand(
  programs: readonly string[],
  manager: string | null = packageManager(),
): string {
  const packages = [...new Set(programs.map((program) => packageOf(program, manager)))].join(' ');
  const installer = manager === null ? undefined : installers[manager];
  return installer === undefined ? `install ${packages}` : `${installer} ${packages}`;
}
