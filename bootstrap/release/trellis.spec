# The bundle must stay unchanged, so that the host can serve it to others.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: trellis
Version: @VERSION@
Release: 1
Summary: Run Docker Compose projects on a cluster of hosts
License: Apache-2.0
AutoReqProv: no
Requires: glibc >= 2.28, libatomic, libstdc++, conntrack-tools, iproute, iptables, nftables, rsync, systemd, tar
Recommends: (docker-ce or moby-engine), btrfs-progs, openssh-clients, restic, wireguard-tools

%description
Trellis replicates the volumes of Compose projects to other hosts, and
restarts the projects there when a host fails.

%install
mv %{_topdir}/tree/usr %{buildroot}/
chmod -R u=rwX,go=rX %{buildroot}
install -D -m 644 -t %{buildroot}/usr/share/licenses/trellis %{buildroot}/usr/lib/trellis/share/LICENSE

%files
/usr/bin/trellis
/usr/lib/trellis
/usr/lib/systemd/system/*
/usr/share/licenses/trellis

%pre
[ "$1" != 1 ] || set -- install
@PREINST@

%post
mkdir -p /etc/trellis
[ ! -e /sys/fs/selinux/enforce ] || restorecon -R /usr/lib/trellis/bin /usr/bin/trellis || true
# Fill the compile cache first. Other hosts consider a daemon or guard dead if it is slow to restart.
rm -rf /var/cache/trellis
for program in '' daemon guard; do trellis $program --version >/dev/null; done
[ "$1" != 1 ] || systemctl enable --quiet @UNITS@
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
# The guard holds the leases while the daemon restarts, and keeps its old version if the new daemon fails.
if [ "$1" = 1 ]; then
  systemctl start trellis-guard trellis-containers trellis-shutdown trellis
else
  systemctl try-restart trellis && systemctl try-restart trellis-guard
fi || exit 1
[ -e /var/lib/trellis/cluster.json ] ||
  echo 'trellis: create a cluster with "trellis init --name NAME", or run the command that "trellis invite" prints on another host'

%preun
[ "$1" = 0 ] || exit 0
systemctl disable --quiet --now @UNITS@
rm -rf /var/cache/trellis
[ ! -e /var/lib/trellis/cluster.json ] ||
  echo 'trellis: this host is still a member of its cluster, and its containers keep running; to remove them, install the package again and run "trellis leave"'
