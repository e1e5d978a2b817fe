/**
 * Debian 12 for arm64, with systemd and the tools of a witness, but without Docker. Its packages are only extracted, so
 * building it runs no arm64 program. The console has a root shell.
 */
import { createHash } from 'node:crypto';
import { cached } from './cached-files.ts';

const packages = [
  ['?essential', 'mawk', 'systemd', 'systemd-sysv', 'dbus', 'kmod', 'libstdc++6', 'libatomic1'],
  ['curl', 'iproute2', 'busybox-static', 'linux-image-cloud-arm64'],
  ['iptables', 'nftables', 'conntrack', 'wireguard-tools'],
].flat();

const build = String.raw`
mkdir "$1"; cd "$1"
mmdebstrap --quiet --variant=extract --arch=arm64 ${packages.map((name) => `'--include=${name}'`).join(' ')} bookworm root
mv root/boot/vmlinuz-* vmlinuz
kernel=$(ls root/lib/modules)
depmod -b root "$kernel"

mkdir -p boot/dev boot/root
cp root/bin/busybox boot/
printf '#!/busybox sh\n/busybox mount -t devtmpfs dev /dev\n' >boot/init
for module in $(modprobe -d "$PWD/root" -S "$kernel" -aD virtio_pci virtio_blk virtio_net virtio_rng crc32c_generic ext4 | awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
  cp "$module" boot/
  echo "/busybox insmod /$(basename "$module")" >>boot/init
done
echo '/busybox mount -t ext4 /dev/vda /root && exec /busybox switch_root /root /sbin/init' >>boot/init
chmod +x boot/init
(cd boot; find . | busybox cpio -o -H newc >../initrd)

# The work of the packages' installation scripts.
for name in passwd group; do cp root/usr/share/base-passwd/$name.master root/etc/$name; done
ln -s mawk root/usr/bin/awk
for name in tables tables-save tables-restore; do
  for family in ip ip6; do ln -s xtables-nft-multi root/usr/sbin/$family$name; done
done
rm -rf root/var/run; ln -s /run root/var/run
: >root/etc/machine-id

echo pi >root/etc/hostname
units=root/etc/systemd/system
for unit in serial-getty@ systemd-udev-trigger; do ln -s /dev/null $units/$unit.service; done
printf '[Service]\nExecStart=/bin/sh -c "stty raw -echo; echo shell ready; cat | sh"\nTTYPath=/dev/ttyAMA0\nStandardInput=tty\nEnvironment=HOME=/root\n' >$units/shell.service
mkdir -p $units/multi-user.target.wants
ln -s ../shell.service $units/multi-user.target.wants/
mke2fs -q -t ext4 -d root disk.img 8G
rm -rf --one-file-system root boot`;

/** Returns the directory with `vmlinuz`, `initrd` and `disk.img`. The first call needs mmdebstrap and a Debian mirror. */
export function arm64System(): Promise<string> {
  return cached(`arm64-${createHash('sha256').update(build).digest('hex').slice(0, 8)}`, build);
}
