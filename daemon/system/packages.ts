/**
 * The programs that the daemon starts, with their packages and minimum versions. Tests compare the table with
 * `daemon/docs/reference/programs.md`, and with `bootstrap/install/install-engine.sh`, which runs on hosts without Node.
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

interface ProgramRow {
  /** The package, if it is not named after the program. The next fields override it for one package manager. */
  readonly package?: string;
  readonly apt?: string;
  readonly dnf?: string;
  readonly pacman?: string;
  readonly emerge?: string;
  /** Whether RHEL and its rebuilds have the package only in EPEL. */
  readonly isInEpel?: true;
  readonly minimum?: readonly [version: string, neededFor: string];
  /** Set if an older version is still used, and only causes warnings. */
  readonly mayBeOlder?: true;
  /** The argument that prints the version. Defaults to `--version`. */
  readonly versionArg?: string;
  /** How to get the program if the distribution's package is missing or too old. */
  readonly remedy?: string;
}

const iproute: ProgramRow = { package: 'iproute2', dnf: 'iproute', versionArg: '-V' };

export const programTable: Readonly<Record<string, ProgramRow>> = {
  bridge: iproute,
  btrfs: { package: 'btrfs-progs' },
  chronyd: { package: 'chrony', minimum: ['3.2', 'the option -x'] },
  conntrack: { package: 'conntrack-tools', apt: 'conntrack' },
  curl: {},
  dnsmasq: { apt: 'dnsmasq-base', minimum: ['2.63', 'bind-dynamic'] },
  dockerd: {
    package: 'docker',
    apt: 'docker.io',
    dnf: 'moby-engine',
    emerge: 'app-containers/docker',
  },
  exim: { apt: 'exim4-daemon-light', isInEpel: true, minimum: ['4.88', 'hosts_try_fastopen'] },
  git: {},
  haproxy: { minimum: ['2.4', 'the generated configuration'], versionArg: '-v' },
  ip: iproute,
  iptables: {},
  iscsiadm: { package: 'open-iscsi', dnf: 'iscsi-initiator-utils' },
  keepalived: { minimum: ['2.1', 'track_file'] },
  mdadm: {},
  mksquashfs: { package: 'squashfs-tools' },
  mmdebstrap: {},
  networkctl: { package: 'systemd', dnf: 'systemd-networkd', minimum: ['249', 'JSON output'] },
  nft: { package: 'nftables', minimum: ['0.9.2', 'rules that cover both TCP and UDP'] },
  nsupdate: {
    package: 'bind-utils',
    apt: 'bind9-dnsutils',
    pacman: 'bind',
    emerge: 'net-dns/bind',
    versionArg: '-V',
  },
  openssl: { versionArg: 'version' },
  restic: {
    isInEpel: true,
    minimum: ['0.14', 'repository format 2'],
    mayBeOlder: true,
    versionArg: 'version',
    remedy: 'put the official binary from https://restic.net in /usr/local/bin',
  },
  rsync: { minimum: ['3.1.3', 'timestamps with nanoseconds'] },
  ss: iproute,
  ssh: { package: 'openssh-clients', apt: 'openssh-client', pacman: 'openssh', versionArg: '-V' },
  sshd: { package: 'openssh-server', pacman: 'openssh' },
  tgtd: { package: 'tgt', dnf: 'scsi-target-utils', isInEpel: true },
  visudo: { package: 'sudo' },
  wg: { package: 'wireguard-tools' },
  'wireguard-go': {},
};

export function packageManager(dirs: readonly string[] = systemDirs): string | null {
  const isHere = (name: string): boolean => dirs.some((dir) => existsSync(path.join(dir, name)));
  return Object.keys(installers).find(isHere) ?? null;
}

export function packageOf(program: string, manager: string | null): string {
  if (/^ip6?tables/.test(program)) return 'iptables';
  const { package: usual = program, apt, dnf, pacman, emerge } = programTable[program] ?? {};
  return { 'apt-get': apt, dnf, yum: dnf, pacman, emerge }[manager ?? ''] ?? usual;
}

/** Returns the install command to show users for this host's distribution, such as `apt-get install nftables rsync`. */
export function installCommand(
  programs: readonly string[],
  manager: string | null = packageManager(),
): string {
  const packages = [...new Set(programs.map((program) => packageOf(program, manager)))].join(' ');
  const command = `${installers[manager ?? ''] ?? 'install'} ${packages}`;
  const isInEpel = programs.some((program) => programTable[program]?.isInEpel);
  return isInEpel && (manager === 'dnf' || manager === 'yum')
    ? `${command} (on RHEL and its rebuilds, enable EPEL first: ${manager} install epel-release)`
    : command;
}

/** Compares the numbers in two versions. An unknown version is never older. */
export function isOlder(version: string | null, minimum: string): boolean {
  if (version === null) return false;
  const numbers = version.split('.').map((part) => Number.parseInt(part, 10));
  const differences = minimum.split('.').map((part, at) => (numbers[at] ?? 0) - Number(part));
  return (differences.find((one) => one !== 0) ?? 0) < 0;
}
