/**
 * The root file system of a minimal Debian installation, for hosts that join as a new user's would. It is built once
 * with mmdebstrap, which takes a minute, and then cached.
 *
 * Testbed hosts cannot reach a package mirror. The packages that the installer may need are therefore downloaded into
 * apt's cache, so that it can really install them.
 */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';

export type Suite = 'bookworm' | 'trixie' | 'sid';

const run = promisify(execFile);
const rootsDir = '/var/tmp/trellis-roots';
const makeMsMax = 15 * 60_000;

/** The packages on a minimal machine. busybox is used to build test images. */
const present = ['ca-certificates', 'curl', 'iproute2', 'procps', 'busybox-static'];
/**
 * The packages that the installer (`bootstrap/install/install-engine.sh`) installs, plus those that the daemon installs when
 * it needs them.
 */
const toInstall = [
  'docker.io',
  ...(existsSync('/sys/module/apparmor') ? ['apparmor'] : []),
  'iptables',
  'nftables',
  'conntrack',
  'libatomic1',
  'rsync',
  'btrfs-progs',
  'haproxy',
  'wireguard-tools',
  'wireguard-go',
];

/** Returns the path of the root file system. Needs root, mmdebstrap and, on first use, a Debian mirror. */
export async function bareRoot(suite: Suite): Promise<string> {
  const root = path.join(rootsDir, suite);
  const stamp = `${root}.made`;
  const made = [...present, ...packagesOf(suite)].join(' ');
  const isMade = (): boolean => existsSync(stamp) && readFileSync(stamp, 'utf8') === made;
  if (isMade()) return root;
  mkdirSync(rootsDir, { recursive: true });
  const draft = `${root}.${process.pid}`;
  for (const old of [stamp, root, draft]) rmSync(old, { recursive: true, force: true });
  const options = { timeout: makeMsMax, maxBuffer: 64 << 20 };
  try {
    const include = `--include=${present.join(',')}`;
    // A lagging mirror may serve expired package lists for Debian unstable.
    const lists = suite === 'sid' ? ['--aptopt=Acquire::Check-Valid-Until "false"'] : [];
    await run('mmdebstrap', ['--variant=minbase', include, ...lists, suite, draft], options);
    await run('sh', ['-c', download, 'sh', draft, ...packagesOf(suite)], options);
    // Another test file may have finished first, and its hosts may already be running on that root.
    if (!isMade()) {
      renameSync(draft, root);
      writeFileSync(stamp, made);
    }
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return root;
}

function packagesOf(suite: Suite): readonly string[] {
  return suite === 'bookworm' ? toInstall : [...toInstall, 'docker-cli'];
}

const download = `
set -e
root=$1; shift
cp /etc/resolv.conf "$root/etc/resolv.conf"
chroot "$root" apt-get -qq update
chroot "$root" apt-get -qq install -y --no-install-recommends --download-only "$@"`;
