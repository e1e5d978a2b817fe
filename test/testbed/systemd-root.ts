/**
 * The root file system for hosts with systemd: Debian 12 with Docker and every package that Trellis would install,
 * because testbed hosts cannot reach a package mirror. It is built once with mmdebstrap and cached between runs.
 */
import { createHash } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';

const rootsDir = '/var/tmp/trellis-roots';

const packages = [
  ['systemd', 'systemd-sysv', 'systemd-resolved', 'dbus', 'kmod', 'procps', 'libstdc++6'],
  ['docker.io', 'iptables', 'iproute2', 'nftables', 'conntrack', 'rsync', 'btrfs-progs'],
  ['haproxy', 'ufw', 'busybox-static', 'ca-certificates', 'curl', 'openssl'],
  ['wireguard-tools', 'wireguard-go'],
].flat();

/** The programs that checks and tasks are compared with. They share one root file system. */
export const comparedTools = ['aide', 'ansible-core', 'pdsh', 'openssh-server', 'openssh-client'];

/** Units that would change the shared kernel, or that need a console or a package mirror. */
const maskedUnits = [
  ['systemd-sysctl.service', 'systemd-modules-load.service', 'systemd-pstore.service'],
  ['systemd-binfmt.service', 'proc-sys-fs-binfmt_misc.automount', 'proc-sys-fs-binfmt_misc.mount'],
  ['sys-kernel-config.mount', 'sys-kernel-debug.mount', 'sys-kernel-tracing.mount'],
  ['sys-fs-fuse-connections.mount', 'dev-hugepages.mount', 'systemd-journald-audit.socket'],
  ['console-getty.service', 'fstrim.timer', 'apt-daily.timer', 'apt-daily-upgrade.timer'],
].flat();

const downloadScript = (cached: readonly string[]): string => `rm -f "$root.draft/etc/resolv.conf"
cp /etc/resolv.conf "$root.draft/etc/resolv.conf"
chroot "$root.draft" apt-get -qq update
chroot "$root.draft" apt-get -qq install -y --no-install-recommends --download-only ${cached.join(' ')}
`;

const buildScript = (extraPackages: readonly string[], cached: readonly string[]): string => `
root=$1
[ ! -d "$root" ] || exit 0
rm -rf --one-file-system "$root.draft"
mmdebstrap --quiet --variant=minbase --dpkgopt=force-unsafe-io --include=${[...packages, ...extraPackages].join(',')} bookworm "$root.draft"
chroot "$root.draft" systemctl --quiet enable systemd-networkd.service
chroot "$root.draft" systemctl --quiet disable haproxy.service
chroot "$root.draft" systemctl --quiet mask ${maskedUnits.join(' ')}
${downloadScript(['libatomic1', ...cached])}ln -sf ../run/systemd/resolve/stub-resolv.conf "$root.draft/etc/resolv.conf"
mv "$root.draft" "$root"`;

/**
 * Returns the path of the root file system. The first call needs mmdebstrap and a Debian mirror, and takes about a
 * minute. mmdebstrap starts none of the services that it installs. `cached` packages are only downloaded, as is
 * libatomic1, which a minimal host lacks.
 */
export async function systemdRoot(
  extraPackages: readonly string[] = [],
  cached: readonly string[] = [],
): Promise<string> {
  const build = buildScript(extraPackages, cached);
  const recipe = createHash('sha256').update(build).digest('hex').slice(0, 8);
  const root = path.join(rootsDir, `systemd-${recipe}`);
  mkdirSync(rootsDir, { recursive: true });
  await mustRun('flock', [`${root}.lock`, 'sh', '-ec', build, 'sh', root], {
    timeoutMs: 15 * 60_000,
  });
  return root;
}
