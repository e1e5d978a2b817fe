// Lists and installs the Debian packages that the tests and the container engine need.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fail, say } from './setup.mjs';

/**
 * Packages for the container engine and the tools that services need. The install scripts for new hosts install the
 * same packages.
 */
export const enginePackages = [
  { name: 'docker.io', has: () => onPath('dockerd') },
  // The Docker CLI was part of docker.io up to Debian 12 and is a separate package in later releases.
  { name: 'docker-cli', has: () => onPath('docker'), isPartOf: 'docker.io' },
  { name: 'iptables', has: () => onPath('iptables') },
  { name: 'iproute2', has: () => onPath('ip') },
  { name: 'conntrack', has: () => onPath('conntrack') },
  { name: 'rsync', has: () => onPath('rsync') },
  { name: 'btrfs-progs', has: () => onPath('btrfs') },
  { name: 'nftables', has: () => onPath('nft') },
  { name: 'wireguard-tools', has: () => onPath('wg') },
];

/** Debian packages that `npm test` needs, each with a check for whether it or an equivalent is installed. */
export const testPackages = [
  ...enginePackages,
  // The test images are built from busybox alone, so it must be statically linked.
  { name: 'busybox-static', has: () => isStatic(which('busybox')) },
  { name: 'curl', has: () => onPath('curl') },
  // The API examples in the manual use jq.
  { name: 'jq', has: () => onPath('jq') },
  // The join command uses openssl on machines without curl.
  { name: 'openssl', has: () => onPath('openssl') },
  { name: 'ca-certificates', has: () => existsSync('/etc/ssl/certs/ca-certificates.crt') },
  { name: 'haproxy', has: () => onPath('haproxy') },
  // Pebble is an ACME certificate authority for tests, and includes a DNS server.
  { name: 'pebble', has: () => onPath('pebble') },
  { name: 'wireguard-go', has: () => onPath('wireguard-go') },
  { name: 'ebtables', has: () => onPath('ebtables') },
  { name: 'procps', has: () => onPath('ps') },
  { name: 'util-linux', has: () => onPath('nsenter') && onPath('unshare') },
];

export const releasePackages = [
  { name: 'dpkg', has: () => onPath('dpkg-deb') },
  { name: 'rpm', has: () => onPath('rpmbuild') },
];

/** Additional packages for the tests that `npm test` skips. They are large and take about a minute to install. */
export const fullPackages = [
  ...releasePackages,
  // The storage tests run a real database in their own containers.
  { name: 'postgresql', has: () => hasPostgres('/usr/lib/postgresql') },
  // The isolation tests run databases that have no password.
  { name: 'redis-server', has: () => onPath('redis-server') },
  // mmdebstrap builds the root file systems for test hosts that run systemd and for test virtual machines.
  { name: 'mmdebstrap', has: () => onPath('mmdebstrap') },
  // The web UI tests run in a real browser.
  { name: 'chromium', has: () => onPath('chromium') },
  // The Spin model checker verifies the lease protocol. It generates a C program, so a compiler is needed too.
  { name: 'spin', has: () => onPath('spin') },
  { name: 'gcc', has: () => onPath('gcc') },
  { name: 'libc6-dev', has: () => existsSync('/usr/include/stdio.h') },
  // The backup tests use real repositories, also over SFTP.
  { name: 'restic', has: () => onPath('restic') },
  { name: 'openssh-client', has: () => onPath('ssh') },
  // The search for leaked secrets reads the arguments of every program that the daemon starts.
  { name: 'strace', has: () => onPath('strace') },
  // aiosmtpd receives the mail of the notification tests.
  { name: 'python3-aiosmtpd', has: () => existsSync('/usr/lib/python3/dist-packages/aiosmtpd') },
  // A packet capture shows that traffic between hosts is encrypted.
  { name: 'tcpdump', has: () => onPath('tcpdump') },
  // Lintian checks the Debian package.
  { name: 'lintian', has: () => onPath('lintian') },
];

/** Additional packages for building and running the QEMU virtual machine that some end-to-end tests use. */
export const guestPackages = [
  { name: 'qemu-system-x86', has: () => onPath('qemu-system-x86_64') },
  { name: 'qemu-system-arm', has: () => onPath('qemu-system-aarch64') },
  { name: 'kmod', has: () => onPath('depmod') },
  { name: 'e2fsprogs', has: () => onPath('mke2fs') },
  { name: 'squashfs-tools', has: () => onPath('mksquashfs') },
  { name: 'dnsmasq-base', has: () => onPath('dnsmasq') },
  // Pools export their copies with tgt, and qemu-io is an initiator that needs no kernel module.
  { name: 'tgt', has: () => onPath('tgtd') },
  { name: 'qemu-utils', has: () => onPath('qemu-io') },
  {
    name: 'qemu-block-extra',
    has: () => existsSync('/usr/lib/x86_64-linux-gnu/qemu/block-iscsi.so'),
  },
  { name: 'ovmf', has: () => existsSync('/usr/share/OVMF/OVMF_CODE_4M.fd') },
];

/** Returns the names of the packages in `list` that are not installed. */
export function missingPackages(list) {
  return list.filter(({ has }) => !has()).map(({ name }) => name);
}

/** Installs any missing packages when running as root on Debian. Otherwise exits with a message that lists them. */
export function needPackages(list, purpose) {
  const missing = missingPackages(list);
  if (missing.length === 0) return;
  const names = missing.join(' ');
  if (!onPath('apt-get')) {
    fail(
      `${purpose} need the Debian packages ${names} or their equivalents; install them and try again`,
    );
  }
  if (process.getuid?.() !== 0) {
    fail(
      `${purpose} need the Debian packages ${names}; install them with: sudo apt-get install ${names}`,
    );
  }
  say(`installing Debian packages for ${purpose}: ${names}`);
  installPackages(missing);
  const still = missingPackages(list);
  if (still.length > 0)
    fail(
      `these packages are still missing after installation: ${still.join(' ')}; install them manually and try again`,
    );
}

/** Installs Debian packages, which requires root. Exits with a message if apt-get fails. */
export function installPackages(names) {
  apt(['update', '-qq'], 'refresh the package lists');
  const known = [...new Set(names.map(providingPackage))];
  withoutCluster(known, () =>
    apt(
      ['install', '-y', '-qq', '--no-install-recommends', ...known],
      `install ${known.join(' ')}`,
    ),
  );
}

/** Returns the package that provides `name` in this release of the distribution. */
function providingPackage(name) {
  const whole = testPackages.find((one) => one.name === name)?.isPartOf;
  if (whole === undefined) return name;
  const found = spawnSync('apt-cache', ['show', name], { stdio: 'ignore' });
  return found.status === 0 ? name : whole;
}

/**
 * Runs `install` with a temporary setting that stops Debian's postgresql package from creating and starting a system
 * database cluster. The machine's own configuration is not changed.
 */
export function withoutCluster(names, install, dir = '/etc/postgresql-common/createcluster.d') {
  const file = path.join(dir, 'trellis-tests.conf');
  if (!names.includes('postgresql')) return install();
  mkdirSync(dir, { recursive: true });
  writeFileSync(
    file,
    '# While tests of Trellis install what they need.\ncreate_main_cluster = false\n',
  );
  const remove = () => rmSync(file, { force: true });
  // A failed installation exits the process, so clean up on exit too.
  process.once('exit', remove);
  try {
    return install();
  } finally {
    remove();
    process.off('exit', remove);
  }
}

function apt(options, what) {
  // Packages may start their own system services. We deliberately do not override policy-rc.d, so the administrator's
  // policy still applies.
  const done = spawnSync('apt-get', ['-o', 'DPkg::Lock::Timeout=120', ...options], {
    stdio: ['ignore', 2, 2],
    env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' },
  });
  if (done.status !== 0)
    fail(`apt-get could not ${what} (${done.status ?? done.error?.message}); see the output above`);
}

/**
 * Returns a command's full path, or null if it is not found. Also searches the sbin directories, which a user's PATH
 * may lack.
 */
function which(command) {
  const own = (process.env['PATH'] ?? '').split(path.delimiter).filter((dir) => dir !== '');
  const files = [...own, '/usr/local/sbin', '/usr/sbin', '/sbin'].map((dir) =>
    path.join(dir, command),
  );
  return files.find((file) => existsSync(file)) ?? null;
}

export function onPath(command) {
  return which(command) !== null;
}

/** Whether the PostgreSQL server is installed, not just the client. */
function hasPostgres(dir) {
  return (
    existsSync(dir) &&
    readdirSync(dir).some((version) => existsSync(path.join(dir, version, 'bin', 'postgres')))
  );
}

/**
 * Whether an ELF file is statically linked. A dynamically linked file contains the path of its loader in the first 4
 * KiB.
 */
function isStatic(file) {
  return file !== null && !readFileSync(file).subarray(0, 4096).includes('/ld-');
}
