/** What every system contains and keeps. */

const words = (text: string): readonly string[] => text.trim().split(/\s+/);

export const basePackages = words(`
  initramfs-tools busybox zstd systemd-sysv systemd-resolved systemd-timesyncd udev dbus kmod procps login
  ca-certificates curl openssl openssh-server sudo docker.io docker-cli apparmor iptables iproute2 nftables conntrack
  rsync btrfs-progs wireguard-tools haproxy e2fsprogs dosfstools fdisk util-linux-extra efibootmgr grub2-common
  grub-pc-bin grub-efi-amd64-bin ipxe open-iscsi mdadm kexec-tools libatomic1`);

/** The daemon installs these when a host first needs them. */
export const onDemandPackages = words(
  'dnsmasq-base chrony keepalived exim4-daemon-light restic tgt mmdebstrap squashfs-tools',
);

/** Shell patterns. A directory with a trailing slash is created if the image does not have it. */
export const keptPaths = words(`
  /var/lib/trellis/ /var/lib/trellis-pool/ /var/lib/docker/ /var/lib/containerd/ /usr/local/lib/trellis/ /srv/ /home/ /root/ /var/log/
  /etc/trellis/ /etc/docker/ /etc/systemd/network/ /etc/machine-id /etc/hostname /etc/hosts /etc/fstab /etc/iscsi/initiatorname.iscsi
  /etc/ssh/ssh_host_* /etc/ssh/trellis* /etc/ssh/sshd_config.d/*trellis* /etc/sudoers.d/trellis*
  /etc/systemd/*/trellis* /etc/systemd/system/*/trellis* /usr/local/bin/trellis /var/spool/trellis-*`);
