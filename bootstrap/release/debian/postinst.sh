#!/bin/sh
set -e

case $1 in configure | abort-upgrade | abort-deconfigure | abort-remove) ;; *) exit 0 ;; esac

mkdir -p /etc/trellis
[ ! -e /sys/fs/selinux/enforce ] || restorecon -R /usr/lib/trellis/bin /usr/bin/trellis || true
# Fill the compile cache first. Other hosts consider a daemon or guard dead if it is slow to restart.
rm -rf /var/cache/trellis
for program in '' daemon guard; do trellis $program --version >/dev/null; done

for unit in @UNITS@; do
  # `was-enabled` is true on the first installation, and false if the administrator has disabled the unit.
  if deb-systemd-helper --quiet was-enabled "$unit"; then action=enable; else action=update-state; fi
  deb-systemd-helper "$action" "$unit" >/dev/null || true
done

if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload >/dev/null || true
  deb-systemd-invoke start trellis-guard.service trellis-containers.service trellis-shutdown.service >/dev/null || true
  action=start
  [ -z "$2" ] || action=restart
  # The guard holds the leases while the daemon restarts, and keeps its old version if the new daemon fails.
  if deb-systemd-invoke "$action" trellis.service >/dev/null; then
    deb-systemd-invoke "$action" trellis-guard.service >/dev/null || true
  else
    echo 'trellis: the daemon did not start; see: journalctl -u trellis' >&2
  fi
else
  echo 'trellis: systemd is not running, so the daemon was not started or restarted; run: trellis daemon'
fi

[ -e /var/lib/trellis/cluster.json ] ||
  echo 'trellis: create a cluster with "trellis init --name NAME", or run the command that "trellis invite" prints on another host'
