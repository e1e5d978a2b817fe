#!/bin/sh
set -e

[ "$1" = remove ] || exit 0

# A purge may follow, when no program is left to ask the cluster. Save the answer for it.
if [ -e /var/lib/trellis/cluster.json ]; then
  rm -f /var/lib/trellis/safe-to-purge
  if trellis host sole-copies >/var/lib/trellis/sole-copies.txt 2>&1; then : >/var/lib/trellis/safe-to-purge; fi
fi
if [ -d /run/systemd/system ]; then
  deb-systemd-invoke stop @UNITS@ >/dev/null || true
fi
[ ! -e /var/lib/trellis/cluster.json ] ||
  echo 'trellis: this host is still a member of its cluster, and its containers keep running until the package is purged'
