#!/bin/sh
# Keeps root's compile cache out of /usr, where the bundle would otherwise write it.
[ ! -w /var/cache ] || export NODE_COMPILE_CACHE="${NODE_COMPILE_CACHE:-/var/cache/trellis}"
exec /usr/lib/trellis/bin/trellis "$@"
