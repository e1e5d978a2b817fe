#!/bin/sh
set -e

# The installer's command and units would take precedence over the package's.
if [ "$1" = install ] && [ -d /usr/local/lib/trellis ]; then
  cat >&2 <<'TEXT'
trellis: the package cannot be installed, because this host has Trellis from a bundle in /usr/local/lib/trellis.
To upgrade that installation, run: trellis upgrade
To use the package instead, first uninstall the bundle, which removes this host from its cluster:
  sh /usr/local/lib/trellis/*/share/install.sh uninstall
TEXT
  exit 1
fi

if grep -qs 1 /sys/fs/selinux/enforce && grep -qs ^0 /sys/fs/selinux/booleans/allow_execmem; then
  echo 'trellis: Node.js needs executable memory; allow it in SELinux with: setsebool -P allow_execmem on' >&2
  exit 1
fi
