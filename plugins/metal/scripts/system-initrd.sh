# The initramfs-tools boot script of a system. It mounts the image, from the network or from partition A or B of a disk or
# volume, under a writable overlay. `panic` reboots, because the kernel's command line has `panic=`.

parameter() {
  read -r line </proc/cmdline
  for word in $line; do
    case $word in "trellis.$1="*) echo "${word#*=}" ;; esac
  done
}

# The kernel prints this on every console.
say() { echo "<2>Trellis: $*" >/dev/kmsg; }

fail() {
  say "$@"
  panic
}

wait_for() {
  for _ in $(seq 600); do
    "$@" && return
    sleep 0.1
  done
  fail "timed out: $*"
}

must() { "$@" || fail "failed: $*"; }

# mount_overlay IMAGE DIRECTORY
mount_overlay() {
  mkdir -p /run/trellis-image "$2/upper" "$2/work"
  must mount -t squashfs -o loop,ro "$1" /run/trellis-image
  must mount -t overlay -o "lowerdir=/run/trellis-image,upperdir=$2/upper,workdir=$2/work" overlay "$rootmnt"
}

# ---- the live system ---------------------------------------------------------------------------------------------

find_link() { link=$(grep -lx "$mac" /sys/class/net/*/address | cut -d/ -f5 | head -n 1) && [ -n "$link" ]; }

start_network() {
  mac=$(parameter mac)
  wait_for find_link
  ifconfig "$link" "$(parameter address)" netmask "$(parameter netmask)" up
}

download() {
  for _ in $(seq 30); do
    for server in $(cat servers); do
      say "downloading the system from $server"
      wget -q -c -T 10 -O "$1" "http://$server/files/$1" || continue
      [ "$(fast-sha256sum <"$1")" != "$1  -" ] || return 0
      rm "$1"
    done
    sleep 2
  done
  return 1
}

mount_live() {
  image=$(parameter image)
  mkdir -p /run/trellis-live /run/udev/rules.d /run/systemd/network
  echo 'ACTION=="add", ENV{DEVTYPE}=="disk", KERNEL!="loop*|md*", RUN+="/sbin/blockdev --setro $devnode"' >/run/udev/rules.d/01-read-only.rules
  # Otherwise udev would remove and add all partitions after each write to the whole disk.
  echo 'ENV{DEVTYPE}=="disk", OPTIONS:="nowatch"' >/run/udev/rules.d/99-no-watch.rules
  for rule in 64-md-raid-assembly 69-lvm 69-bcache; do ln -s /dev/null "/run/udev/rules.d/$rule.rules"; done
  mount -t tmpfs -o size=90%,mode=755 live /run/trellis-live
  cd /run/trellis-live
  parameter servers | tr , ' ' >servers
  start_network
  must download "$image"
  ip address flush dev "$link"
  printf '[Match]\nMACAddress=%s\n[Network]\nDHCP=ipv4\n[DHCPv4]\nClientIdentifier=mac\nVendorClassIdentifier=trellis-live\n' \
    "$mac" >/run/systemd/network/00-live.network
  mount_overlay "$image" /run/trellis-live
}

# ---- a diskless host ---------------------------------------------------------------------------------------------

# Asks the provisioners until one opens the volume. The installer uses this too, with curl instead of wget.
open_volume() {
  while :; do
    for server in $(parameter servers | tr , ' '); do
      "$@" "http://$server/volume" >access || continue
      read -r first rest <access
      [ "$first" = wait ] || return 0
      say "waiting for the volume: $rest"
    done
    sleep 3
  done
}

# attach_volume MAY-CREATE DOWNLOADER...: starts the array, and sets $array.
attach_volume() {
  may_create=$1
  shift
  mkdir -p -m 700 /run/trellis-volume
  cd /run/trellis-volume
  open_volume "$@"
  must modprobe -a iscsi_tcp sd_mod raid1
  disks=
  {
    read -r state && echo "$state" >state.json
    read -r array create
    while read -r address port target initiator user password; do
      iscsistart -i "$initiator" -t "$target" -g 1 -a "$address" -p "$port" -u "$user" -w "$password" \
        -P node.session.timeo.replacement_timeout=15 >/dev/null 2>&1 </dev/null || fail "cannot log in to $address:$port"
      disks="$disks /dev/disk/by-path/ip-$address:$port-iscsi-$target-lun-1"
      wait_for test -e "${disks##* }"
    done
  } <access
  rm access
  udevadm settle
  for disk in $disks; do must blockdev --setrw "$disk"; done
  if [ -z "$create" ]; then
    must mdadm --assemble "$array" --quiet --run $disks
  else
    [ "$may_create" = yes ] || fail 'the volume has not been installed'
    must mdadm --create "$array" --quiet $create $disks
  fi
  wait_for test -e "$array"
  array=$(realpath "$array")
}

# Does what GRUB does on a disk: clears a pending trial, and starts the kernel of the chosen partition.
load_from_volume() {
  wait_for test -e "${array}p5"
  id=$(blkid -s PARTUUID -o value "${array}p5")
  id=${id%d}
  mkdir /run/loader /run/slot
  must mount -t vfat "${array}p2" /run/loader
  eval "$(grep -E '^(committed|try|seconds)=[a-z0-9]*$' /run/loader/grub/grubenv)"
  slot=${try:-$committed}
  if [ -n "$try" ]; then
    sed 's/^try=.$/try=/; $s/$/#/' /run/loader/grub/grubenv | must dd of=/run/loader/grub/grubenv bs=1024 count=1 iflag=fullblock conv=notrunc,fsync status=none
  fi
  must umount /run/loader
  wait_for test -e "/dev/disk/by-partuuid/$id$slot"
  must mount -t ext4 -o ro "/dev/disk/by-partuuid/$id$slot" /run/slot
  line="$(sed -n 's/^options=//p' /run/slot/options) systemd.wants=iscsid.service trellis.disk=$id trellis.slot=$slot ${try:+trellis.trial=$seconds}"
  for name in volume mac address netmask servers; do line="$line trellis.$name=$(parameter $name)"; done
  must kexec -l /run/slot/vmlinuz --initrd=/run/slot/initrd --command-line="$line"
  umount /run/slot
  mdadm --stop --quiet "$array"
  # The kernel flushes the copies on its way down, so the network must stay up.
  must kexec --no-ifdown -e
}

# ---- an installed system -----------------------------------------------------------------------------------------

# Copies what must survive an update from the other partition's overlay, $previous. Directories move to $data/keep once.
carry_over() {
  while read -r pattern; do
    case $pattern in */) mkdir -p "$rootmnt$pattern" ;; esac
    for found in "$rootmnt"$pattern "$previous"$pattern; do
      path=${found#"$rootmnt"}
      path=${path#"$previous"}
      path=${path%/}
      if [ -d "$found" ] && [ "$path" = "${pattern%/}" ]; then
        [ -e "$data/keep$path" ] || keep_directory "$path"
      elif [ "$found" = "$previous$path" ] && { [ -f "$found" ] || [ -d "$found" ] || [ -L "$found" ]; }; then
        mkdir -p "$rootmnt${path%/*}"
        must cp -a "$found" "$rootmnt${path%/*}/"
      fi
    done
  done </run/trellis-image/usr/share/trellis/keep
  # People keep their IDs, because /home survives. System accounts come from the image.
  for pair in passwd:passwd passwd:shadow group:group group:gshadow; do
    [ -f "$previous/etc/${pair%:*}" ] && [ -f "$previous/etc/${pair#*:}" ] || continue
    for name in $(awk -F: '$3 >= 1000 && $3 != 65534 { print $1 }' "$previous/etc/${pair%:*}"); do
      grep -q "^$name:" "$rootmnt/etc/${pair#*:}" || grep "^$name:" "$previous/etc/${pair#*:}" >>"$rootmnt/etc/${pair#*:}"
    done
  done
}

keep_directory() {
  rm -rf "$data/new"
  mkdir -p "$data/new" "$data/keep${1%/*}"
  for from in "$rootmnt$1" "$previous$1"; do [ ! -d "$from" ] || must cp -a "$from" "$data/new/"; done
  sync
  must mv "$data/new/${1##*/}" "$data/keep$1"
}

mount_installed() {
  partitions=/dev/disk/by-partuuid/$(parameter disk) slot=$(parameter slot) data=/run/trellis-data
  if [ "$slot" = a ]; then previous=$data/b/upper; else previous=$data/a/upper; fi
  wait_for test -e "$partitions$slot" -a -e "${partitions}d"
  mkdir -p /run/trellis-slot $data
  e2fsck -p "${partitions}d" >/dev/null
  must mount -t ext4 -o ro "$partitions$slot" /run/trellis-slot
  # A diskless host that has lost its volume can only recover by booting again.
  must mount -t ext4 ${array:+-o errors=panic} "${partitions}d" $data
  [ -e "$data/$slot/ready" ] || rm -rf "$data/$slot/upper" "$data/$slot/work"
  mount_overlay /run/trellis-slot/root.squashfs "$data/$slot"
  # A kept directory stays in use even under a version that does not list it, such as after a rollback.
  cat $data/[ab]/keep /run/trellis-image/usr/share/trellis/keep 2>/dev/null | sed 's,/$,,' | sort -u >/run/trellis-keep
  cp /run/trellis-keep $data/keep.new && mv $data/keep.new "$data/$slot/keep"
  if [ ! -e "$data/$slot/ready" ]; then
    carry_over
    sync
    must touch "$data/$slot/ready"
    sync
  fi
  while read -r path; do
    [ -d "$data/keep$path" ] || continue
    [ -d "$rootmnt$path" ] || mkdir -p "$rootmnt$path"
    must mount -o bind "$data/keep$path" "$rootmnt$path"
  done </run/trellis-keep
  mkdir -p "$rootmnt/.data"
  must mount -o move $data "$rootmnt/.data"
}

mountroot() {
  if [ -n "$(parameter trial)" ]; then
    must modprobe softdog "soft_margin=$(parameter trial)"
    # The watchdog keeps running after its device is closed, until the daemon commits the update.
    echo >"/dev/$(ls /sys/devices/virtual/watchdog)"
  fi
  modprobe -a loop squashfs overlay ext4
  if [ -n "$(parameter volume)" ]; then
    start_network
    attach_volume no wget -q -T 30 -O -
    [ -n "$(parameter slot)" ] || load_from_volume
  fi
  if [ -n "$(parameter image)" ]; then mount_live; else mount_installed; fi
  cd /
}

mount_top() { :; }
mount_premount() { :; }
mount_bottom() { :; }
