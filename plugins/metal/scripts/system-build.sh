#!/bin/sh
# Builds a system in the current directory. Run it in its own mount and PID namespaces.
#
#   system-build.sh RELEASE PACKAGES AVAILABLE [APT-SOURCE...]
#
# Input: `keep`, a list of paths; optionally `script`; packages to install in local/; further candidates in offline/.
# Output: the boot files, the package index and dpkg's status in out/, and the packages in debs/.
set -eu
umask 022
here=$(dirname "$0")

# Prints the apt index of the packages in a directory.
index() {
  for deb in "$1"/*.deb; do
    [ -e "$deb" ] || continue
    dpkg-deb --field "$deb"
    printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' "${deb##*/}" "$(stat -Lc %s "$deb")" "$(sha256sum <"$deb" | head -c 64)"
  done
}

# write FILE [MODE]: stores standard input in the image.
write() { install -D -m "${2:-644}" /dev/stdin "$root/$1"; }

before_packages() {
  write etc/initramfs-tools/scripts/trellis <"$here/system-initrd.sh"
  # Installing the kernel would build the initrd several times.
  chroot "$root" dpkg-divert --quiet --rename --add /usr/sbin/update-initramfs
  ln -s /bin/true "$root/usr/sbin/update-initramfs"
  write etc/initramfs-tools/conf.d/trellis <<'END'
BOOT=trellis
RESUME=none
COMPRESSLEVEL=3
END
  write etc/initramfs-tools/hooks/trellis 755 <<'END'
#!/bin/sh -e
[ "${1-}" != prereqs ] || exit 0
. /usr/share/initramfs-tools/hook-functions
manual_add_modules squashfs overlay loop ext4 softdog crc32c iscsi_tcp sd_mod raid1 vfat nls_cp437 nls_ascii nls_utf8
copy_exec /sbin/e2fsck
copy_exec /sbin/kexec
copy_exec /usr/bin/sha256sum /usr/bin/fast-sha256sum
# Assembling an array or a volume group writes to its disks.
rm -f "$DESTDIR"/lib/udev/rules.d/*md-raid-assembly* "$DESTDIR"/lib/udev/rules.d/*lvm* "$DESTDIR"/lib/udev/rules.d/*bcache*
END
}

add_units() {
  write usr/lib/systemd/system/trellis-live.target <<'END'
[Unit]
Description=Trellis live system
Wants=basic.target systemd-networkd.service trellis-live.service trellis-shell@tty1.service trellis-shell@ttyS0.service
END
  write usr/lib/systemd/system/trellis-live.service <<'END'
[Unit]
Description=Trellis hardware audit and installer
StartLimitIntervalSec=0
[Service]
WorkingDirectory=/run/trellis-live
ExecStart=/bin/sh -c 'for one in $$(cat servers); do curl -fsm 5 -o start.sh "http://$$one/start" && exec sh start.sh; done'
Restart=always
RestartSec=2
END
  write usr/lib/systemd/system/trellis-shell@.service <<'END'
[Unit]
Description=Root shell on %I
[Service]
User=root
ExecStart=/bin/bash --login
TTYPath=/dev/%I
StandardInput=tty
KillSignal=SIGHUP
Restart=always
END
  write usr/lib/systemd/system/trellis-join.service <<'END'
[Unit]
Description=Join the Trellis cluster
After=network-online.target docker.service
Wants=network-online.target
ConditionPathExists=/.data/join.sh
StartLimitIntervalSec=0
[Service]
ExecStart=/bin/sh /.data/join.sh
Restart=on-failure
RestartSec=20
[Install]
WantedBy=multi-user.target
END
  chroot "$root" systemctl --quiet enable trellis-join systemd-networkd
  chroot "$root" systemctl --quiet disable haproxy open-iscsi iscsid mdadm-shutdown
  # Assembling an array would write to disks that no operator has named.
  echo 'AUTO -all' | write etc/mdadm/mdadm.conf
  # iscsid applies its defaults to the sessions that the initrd of a diskless host has opened.
  cat >>"$root/etc/iscsi/iscsid.conf" <<'END'
node.session.auth.authmethod = CHAP
node.session.timeo.replacement_timeout = 15
END
  # mdadm's own rule skips partitions that have no file system yet.
  echo 'KERNEL=="md*", ENV{ID_PART_ENTRY_UUID}=="?*", SYMLINK+="disk/by-partuuid/$env{ID_PART_ENTRY_UUID}"' |
    write usr/lib/udev/rules.d/64-trellis.rules
  chroot "$root" systemctl --quiet mask mdmonitor.service apt-daily.timer apt-daily-upgrade.timer systemd-firstboot.service
}

after_packages() {
  # One at a time, because packages that are only available may conflict with each other.
  for package in $AVAILABLE; do
    APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq install --download-only "$package"
  done
  add_units
  # Docker needs only AppArmor's parser. Its hundred profiles for desktop programs would slow down the first boot.
  for path in $(chroot "$root" dpkg -L apparmor | grep '^/etc/apparmor.d/[^/]*$'); do [ -d "$root$path" ] || rm "$root$path"; done
  write usr/share/trellis/keep <keep
  echo '{ "live-restore": true }' | write etc/docker/daemon.json
  if [ -e script ]; then
    echo 'I: running the script'
    write tmp/script 755 <script
    chroot "$root" env -i PATH=/usr/sbin:/usr/bin HOME=/root DEBIAN_FRONTEND=noninteractive /tmp/script >&2 ||
      { echo "E: the script exited with code $?" >&2; exit 1; }
  fi
  echo 'I: building the initrd'
  rm "$root/usr/sbin/update-initramfs"
  chroot "$root" dpkg-divert --quiet --rename --remove /usr/sbin/update-initramfs
  kernel=$(ls -v "$root"/boot/vmlinuz-* | tail -n 1)
  chroot "$root" mkinitramfs -o /initrd "${kernel##*/vmlinuz-}"
  mv "$kernel" out/vmlinuz
  mv "$root/initrd" out/
  cp -L "$root/usr/lib/ipxe/undionly.kpxe" "$root/usr/lib/ipxe/snponly.efi" out/
  cp "$root/var/lib/dpkg/status" out/installed
  # Naming packages by their hashes lets the mirror serve them straight from the blob store.
  for deb in "$root"/var/cache/apt/archives/*.deb; do mv "$deb" "debs/$(sha256sum <"$deb" | head -c 64).deb"; done
}

case $1 in before_packages | after_packages) root=$2; "$1"; exit ;; esac

# The build ends when its standard input closes, which also happens if the daemon dies.
[ $$ = 1 ] || { echo 'E: the build needs its own PID namespace' >&2; exit 1; }
exec 3<&0 </dev/null
{ cat <&3 >/dev/null; while :; do kill -s KILL -- -1 || true; sleep 1; done; } &

release=$1 packages=$2
export AVAILABLE="$3" SELF="$0"
shift 3
mkdir -p out debs local offline
for deb in local/*.deb; do
  [ ! -e "$deb" ] || packages="$packages $(dpkg-deb --show --showformat '${Package}=${Version}' "$deb")"
done
for deb in offline/*.deb; do
  [ ! -e "$deb" ] || [ "offline/$(sha256sum <"$deb" | head -c 64).deb" = "$deb" ] ||
    { echo 'E: a mirrored package is damaged; run `trellis mirror check`' >&2; exit 1; }
done
for dir in local offline; do
  index $dir >$dir/Packages
  [ ! -s $dir/Packages ] || set -- "$@" "deb [trusted=yes] copy://$PWD/$dir ./"
done
mmdebstrap --mode=root --variant=apt --include="$packages" --skip=essential/unlink --dpkgopt=force-unsafe-io \
  --essential-hook='sh "$SELF" before_packages "$1"' --customize-hook='sh "$SELF" after_packages "$1"' "$release" root "$@"

echo 'I: compressing the image' >&2
root=root
rm -f root/etc/ssh/ssh_host_* root/etc/hostname root/var/lib/dbus/machine-id root/var/lib/systemd/random-seed \
  root/etc/dpkg/dpkg.cfg.d/99mmdebstrap root/etc/apt/sources.list.d/*
: >root/etc/machine-id
ln -sf ../run/systemd/resolve/stub-resolv.conf root/etc/resolv.conf
echo "deb [trusted=yes] $MIRROR ./" | write etc/apt/sources.list
# Tells systemd that the caches in /etc and /var are current, which saves rebuilding them at the first boot.
touch root/etc/.updated root/var/.updated
mksquashfs root out/root.squashfs -comp zstd -Xcompression-level 3 -no-progress -quiet
index debs >out/Packages
