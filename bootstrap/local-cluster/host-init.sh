#!/bin/sh
# The init process of a local host. It runs in new mount, network, PID, UTS and IPC namespaces and gives the host an
# overlay root, with the machine's root as the lower layer and all writes going to the host's upper layer.
# Environment: HOST_DIR (contains upper, work, root, docker and boot-id), HOST_NAME, and REPO_DIR (must be visible
# inside the host). HOST_LOWER selects another root as the lower layer, in which case REPO_DIR and NODE_DIR are not
# mounted.
set -e
# /proc is still the machine's, so this reads our PID in the outer namespace.
read -r outer_pid _ < /proc/self/stat
root=$HOST_DIR/root
# A new host must not inherit the state or storage of a Trellis installation on the machine. Overlay whiteouts hide both
# without copying.
if [ -z "$(ls -A "$HOST_DIR/upper")" ]; then
  for hidden in srv/trellis var/lib/trellis; do
    [ -e "${HOST_LOWER-}/$hidden" ] || continue
    (umask 022 && mkdir -p "$HOST_DIR/upper/${hidden%/*}")
    mknod "$HOST_DIR/upper/$hidden" c 0 0
  done
fi
mount -t overlay overlay -o "lowerdir=${HOST_LOWER:-/},upperdir=$HOST_DIR/upper,workdir=$HOST_DIR/work" "$root"
cd "$root"
mount -t proc proc proc
mount -t sysfs sysfs sys
mount --rbind /sys/fs/cgroup sys/fs/cgroup
mount --rbind /dev dev
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=1777 tmpfs tmp
# Neither of Docker's image stores works on top of an overlay file system, so give them plain directories.
mkdir -p var/lib/docker var/lib/containerd "$HOST_DIR/containerd"
mount --bind "$HOST_DIR/docker" var/lib/docker
mount --bind "$HOST_DIR/containerd" var/lib/containerd
if [ -z "${HOST_LOWER-}" ] && [ ! -e "$root$REPO_DIR/package.json" ]; then
  mkdir -p "$root$REPO_DIR"
  mount --bind "$REPO_DIR" "$root$REPO_DIR"
fi
if [ -z "${HOST_LOWER-}" ] && [ ! -e "$root$NODE_DIR/node" ]; then
  mkdir -p "$root$NODE_DIR"
  mount --bind "$NODE_DIR" "$root$NODE_DIR"
fi
# If the network has a shared directory, mount it on every host to simulate network storage.
shared=${HOST_DIR%/*}/shared
if [ -d "$shared" ]; then
  mkdir -p srv/shared
  mount --bind "$shared" srv/shared
fi
# All namespaces share the kernel's boot ID, but a host must see a new one after each boot.
cp "$HOST_DIR/boot-id" run/boot-id
mount --bind run/boot-id proc/sys/kernel/random/boot_id
mkdir -p run/old-root run/lock run/testbed
pivot_root . run/old-root
cd /
umount -l /run/old-root
hostname "$HOST_NAME"
ip link set lo up
echo "ready $outer_pid"
exec < /dev/null > /dev/null 2>&1
# The init process must reap orphans, which the shell's `wait` does for every child.
while :; do
  sleep 86400 &
  wait $!
done
