#!/bin/sh
# The `trellis` command of an installed bundle. It starts the daemon, the guard or the CLI with the bundle's own Node.
set -eu
self=$0
while [ -L "$self" ]; do
  link=$(readlink -- "$self")
  case $link in
    /*) self=$link ;;
    *) self=${self%/*}/$link ;;
  esac
done
lib=${self%/*}/../lib
# Root keeps the compile cache in the bundle and other users in their own cache directory, never where another user
# could plant code.
if [ -z "${NODE_COMPILE_CACHE-}" ]; then
  if [ -w "$lib" ]; then
    NODE_COMPILE_CACHE=${self%/*}/../cache
  elif [ -n "${XDG_CACHE_HOME-}${HOME-}" ]; then
    NODE_COMPILE_CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/trellis/compile
  fi
  [ -z "${NODE_COMPILE_CACHE-}" ] || export NODE_COMPILE_CACHE
fi
# The installer runs a bundle once before moving it into place, so the cache must not depend on absolute paths.
export NODE_COMPILE_CACHE_PORTABLE=1
# A malloc with few arenas and a fixed trim threshold saves 20 MB with 10,000 services. By default, glibc stops returning
# free memory after the first large buffer. ADR 49 explains the daemon's V8 flags.
export MALLOC_ARENA_MAX="${MALLOC_ARENA_MAX-2}"
export MALLOC_TRIM_THRESHOLD_="${MALLOC_TRIM_THRESHOLD_-131072}"
# Debian's SELinux policy confines the tools that a service runs, such as ip and rsync, unless its program has this type.
[ ! -e /sys/fs/selinux/booleans/allow_execmem ] || [ ! -w "$lib" ] || chcon -t unconfined_exec_t "$lib/node" || true
# An upgrade tries a new build with --version, and reports this message.
if [ "${1-}" = --version ] && ldd "$lib/node" 2>/dev/null | grep -q 'libatomic.*not found'; then
  echo 'libatomic is missing; run `apt-get install libatomic1` or `dnf install libatomic`, and try again' >&2
  exit 1
fi
case ${1-} in
  daemon)
    exec "$lib/node" --max-semi-space-size=2 --minor-gc-task-trigger=25 --heap-growing-percent=100 \
      --v8-pool-size=1 --no-parallel-scavenge --no-memory-reducer --invocation-count-for-feedback-allocation=40 \
      --invocation-count-for-maglev=3000 --invocation-count-for-turbofan=30000 "$lib/daemon.mjs" "$@"
    ;;
  # Must match `guardNodeFlags` in the sources, where the flags are explained.
  guard)
    exec "$lib/node" --max-semi-space-size=1 --heap-growing-percent=100 --v8-pool-size=1 --no-parallel-scavenge \
      --no-maglev --invocation-count-for-turbofan=30000 --max-lazy "$lib/guard.mjs" "$@"
    ;;
  live) exec "$lib/node" "$lib/live.mjs" "$@" ;;
  # Without `--`, Node.js takes `--env-file` as its own option.
  *) exec "$lib/node" -- "$lib/cli.mjs" "$@" ;;
esac
