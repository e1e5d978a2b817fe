/**
 * The root file system of a Debian that has nothing but what its installer brings, for hosts that join as a newcomer's do. Made
 * once by mmdebstrap, which takes a minute, and kept beside the testbeds.
 *
 * Hosts of a testbed reach no package source. What the installer may ask for is downloaded into apt's own store here, so that it
 * installs for real.
 */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';

export type Suite = 'bookworm' | 'trixie' | 'sid';

const run = promisify(execFile);
const rootsDir = '/var/tmp/trellis-roots';
const makeMsMax = 15 * 60_000;

/** Packages of a bare machine; busybox is for images that are made on the spot. */
const present = ['ca-certificates', 'curl', 'iproute2', 'procps', 'busybox-static'];
/** Packages that the installer brings (`bootstrap/install-engine.sh`), and the one that a balancer installs. */
const toInstall = [
  'docker.io',
  'iptables',
  'nftables',
  'conntrack',
  'rsync',
  'btrfs-progs',
  'haproxy',
];

/** Path of the root. Needs root, mmdebstrap and, the first time, a Debian mirror. */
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
    // Mirrors that lag behind have lists of unstable that are past their date.
    const lists = suite === 'sid' ? ['--aptopt=Acquire::Check-Valid-Until "false"'] : [];
    await run('mmdebstrap', ['--variant=minbase', include, ...lists, suite, draft], options);
    await run('sh', ['-c', download, 'sh', draft, ...packagesOf(suite)], options);
    // Another test file may have been faster, and its hosts may already run on that root.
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
