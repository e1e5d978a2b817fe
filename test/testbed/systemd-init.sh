#!/bin/sh
# Boots a testbed host with systemd as its init process; see systemd-host.ts.
# Environment: HOST_DIR, HOST_NAME, HOST_LOWER. Arguments: the host's cgroup directories on the machine.
set -eu

if [ "$1" != --inside ]; then
  for cgroup; do
    mkdir -p "$cgroup"
    case $cgroup in
      /sys/fs/cgroup/cpuset/*) for file in cpuset.cpus cpuset.mems; do cat "$cgroup/../$file" >"$cgroup/$file"; done ;;
      # With the default weight, a whole host would get as much CPU as one process of the machine.
      /sys/fs/cgroup/cpu/*) echo 4096 >"$cgroup/cpu.shares" ;;
    esac
    echo $$ >"$cgroup/cgroup.procs"
  done
  # Uptime starts near zero, as after a real boot.
  offset=-$(cut -d. -f1 /proc/uptime)
  exec unshare -m -u -i -n -p -C -T --boottime "$offset" --monotonic "$offset" -f --kill-child sh "$0" --inside
fi

read -r outer_pid _ </proc/self/stat
disk=$HOST_DIR
if [ -e "$HOST_DIR/disk.img" ]; then
  disk=$HOST_DIR/disk
  mount --mkdir -o loop "$HOST_DIR/disk.img" "$disk"
  mkdir -p "$disk/work"
  [ -d "$disk/upper" ] || cp -a "$HOST_DIR/upper" "$disk"
fi
mount -t overlay -o "lowerdir=$HOST_LOWER,upperdir=$disk/upper,workdir=$disk/work" overlay "$HOST_DIR/root"
cd "$HOST_DIR/root"
# Image layers and storage need a plain file system instead of an overlay.
for dir in var/lib/docker var/lib/containerd srv; do
  mkdir -p "$dir" "$disk/${dir##*/}"
  mount --bind "$disk/${dir##*/}" "$dir"
done
mount -t tmpfs -o mode=755 tmpfs run
mkdir run/testbed

# The kernel is shared, so the host may change only the settings of its own network namespace.
mount -t proc proc proc
mount --bind proc/sys/net proc/sys/net
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
[ ! -e proc/sysrq-trigger ] || mount --bind -o ro proc/sysrq-trigger proc/sysrq-trigger
cp "$HOST_DIR/boot-id" run/boot-id
mount --bind -o ro run/boot-id proc/sys/kernel/random/boot_id
echo 0 >proc/sys/net/ipv4/ip_forward

# Mount the same cgroup hierarchies as the machine. The cgroup namespace limits each to this host's subtree.
mount -t sysfs -o ro sysfs sys
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
  mount -t cgroup2 cgroup2 sys/fs/cgroup
else
  mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup
  for controller in $(cut -d: -f2 /proc/self/cgroup); do
    mount --mkdir -t cgroup -o "$(echo "$controller" | sed 's/^name=/none,&/')" cgroup "sys/fs/cgroup/${controller#name=}"
  done
  mount --mkdir -t cgroup2 cgroup2 sys/fs/cgroup/unified
  mount -o remount,ro sys/fs/cgroup
fi

# The host has no disks, console or watchdog. Create the loop device nodes in advance, because there is no udev.
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty loop-control btrfs-control; do
  [ ! -e "/dev/$device" ] || cp -a "/dev/$device" dev/
done
mkdir dev/net
cp -a /dev/net/tun dev/net/
for number in $(seq 0 255); do mknod -m 600 "dev/loop$number" b 7 "$number"; done
mount --mkdir -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx

mkdir run/machine
pivot_root . run/machine
cd /
umount -l /run/machine
rmdir /run/machine
mount --make-rshared /
echo "ready $outer_pid"
dropped=-sys_module,-sys_time,-sys_rawio,-syslog,-wake_alarm,-audit_control,-audit_read,-mac_admin,-mac_override
exec env -i container=trellis-testbed /usr/bin/setpriv --bounding-set "$dropped" /sbin/init </dev/null >/dev/null 2>&1
