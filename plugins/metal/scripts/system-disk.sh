#!/bin/sh
# Writes the disk of a host: system-disk.sh ID COMMAND [ARGUMENT...]
#
# The UUID of each partition is ID followed by one letter: c for GRUB's BIOS code, e for the EFI partition with GRUB's
# files, a and b for the systems, and d for the data. Run it in its own mount namespace.
set -eu
umask 022
id=$1
shift
partitions=/dev/disk/by-partuuid/$id
mounted=/run/trellis-disk
mkdir -p $mounted

# format DISK: erases the disk, and mounts nothing.
format() {
  # Some signatures, such as those of RAID members, lie at the end of a partition.
  lsblk -lnpo NAME "$1" | tac | xargs wipefs --quiet --all
  sfdisk --quiet --lock --wipe-partitions always "$1" <<END
label: gpt
start=1MiB, size=1MiB, type=21686148-6449-6E6F-744E-656564454649, uuid=${id}c
size=300MiB, type=uefi, uuid=${id}e
size=3GiB, name=trellis-a, uuid=${id}a
size=3GiB, name=trellis-b, uuid=${id}b
name=trellis-data, uuid=${id}d
END
  udevadm wait --timeout 60 --settle "${partitions}e" "${partitions}a" "${partitions}d"
  mkfs.vfat -F 32 "${partitions}e" >/dev/null
  mkfs.ext4 -qF -E nodiscard -L trellis-data -U "${id}d" "${partitions}d"
}

# write SLOT KERNEL-OPTIONS, followed by NAME FILE HASH for each file: fills a system partition, and reads it back.
write() {
  slot=$1 options=$2
  shift 2
  # With a single -F, mke2fs refuses a mounted partition.
  mkfs.ext4 -qF -O ^has_journal -N 64 -m 0 -L "trellis-$slot" -U "$id$slot" "$partitions$slot"
  mount -t ext4 "$partitions$slot" $mounted
  printf '# GRUB Environment Block\noptions=%s\n' "$options" >$mounted/options
  while [ $# -gt 0 ]; do
    cp "$2" "$mounted/$1"
    echo "$3  $1" >>$mounted/SHA256SUMS
    shift 3
  done
  umount $mounted
  mount -t ext4 -o ro "$partitions$slot" $mounted
  (cd $mounted && sha256sum --quiet --check SHA256SUMS >&2)
}

# choose COMMITTED [TRIAL SECONDS]: sets what GRUB boots. Only the first sector changes, so a power cut is harmless.
choose() {
  mountpoint -q $mounted || mount -t vfat "${partitions}e" $mounted
  { printf '# GRUB Environment Block\ncommitted=%s\ntry=%s\nseconds=%s\n' "$1" "${2-}" "${3-}"; printf %1024s '' | tr ' ' '#'; } |
    dd of=$mounted/grub/grubenv bs=1024 count=1 iflag=fullblock conv=notrunc,fsync status=none
}

# reset SLOT: empties the EFI partition, and commits a slot. This is all that the initrd of a diskless host needs.
reset() {
  mkfs.vfat -F 32 "${partitions}e" >/dev/null
  mount -t vfat "${partitions}e" $mounted
  mkdir $mounted/grub
  choose "$1"
}

# loader DISK SLOT: installs GRUB for both UEFI and BIOS.
loader() {
  reset "$2"
  cat >$mounted/grub/grub.cfg <<END
insmod part_gpt
insmod ext2
if [ "\$grub_platform" = efi ]; then insmod efi_gop; fi
load_env committed try seconds
set slot="\$committed"
if [ -n "\$try" ]; then
  set next="\$try"
  set try=
  if save_env try; then
    set slot="\$next"
    set trial="trellis.trial=\$seconds"
  fi
fi
search --no-floppy --fs-uuid --set=root $id\$slot
load_env -f /options options
if linux /vmlinuz panic=5 \$options trellis.disk=$id trellis.slot=\$slot \$trial; then
  if initrd /initrd; then boot; fi
fi
echo "Trellis: cannot boot partition \$slot"
sleep 5
reboot
END
  modules='normal part_gpt fat ext2 loadenv test search linux boot echo sleep reboot'
  options="--boot-directory=$mounted --locales= --fonts= --themes="
  grub-install $options --install-modules="$modules efi_gop" --target=x86_64-efi --efi-directory=$mounted --removable --no-nvram --no-uefi-secure-boot
  grub-install $options --install-modules="$modules" --target=i386-pc "$1"
  # Some firmware boots only disks whose protective partition is marked active, and UEFI firmware may reject those.
  if [ ! -d /sys/firmware/efi ]; then
    printf '\200' | dd of="$1" bs=1 seek=446 conv=notrunc,fsync status=none
    return
  fi
  for entry in $(efibootmgr | sed -n 's/^Boot\(....\). Trellis\b.*/\1/p'); do efibootmgr -qBb "$entry"; done
  efibootmgr -qc -d "$1" -p 2 -L Trellis -l '\EFI\BOOT\BOOTX64.EFI'
}

"$@"
! mountpoint -q $mounted || umount $mounted
