#!/bin/sh
set -e

[ "$1" = remove ] || exit 0

if [ -d /run/systemd/system ]; then
  deb-systemd-invoke stop @UNITS@ >/dev/null || true
fi
[ ! -e /var/lib/trellis/cluster.json ] ||
  echo 'trellis: this host is still a member of its cluster, and its containers keep running until the package is purged'
