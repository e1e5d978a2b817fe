#!/bin/sh
# Installs the first host of a cluster from a clone or from a bundle, or takes an installation away again.
#
#   install.sh [--bundle FILE] [--name CLUSTER] [--advertise IP] [--no-engine] [--force]
#   install.sh uninstall [--engine]
#
# With --name a cluster of one is made at once; without it, `trellis init --name NAME` does that later. From a clone the
# bundle is built first, which needs some Node and npm; from an unpacked bundle nothing else is needed.
set -eu

here=$(cd "$(dirname "$0")" && pwd)
for part in common engine service; do
  # shellcheck source=/dev/null
  . "$here/install-$part.sh"
done

# The numbers of crdt/facts/minimums.ts; a test compares them.
min_cpus=1
min_memory_mib=440
min_disk_mib=1024
min_kernel=4.19
min_engine=20.10
ports='7440 7441 8443'

usage() {
  sed -n '2,8s/^# \{0,1\}//p' "$0" >&2
  exit 2
}

read_options() {
  bundle=
  name=
  advertise=
  no_engine=0
  force=0
  while [ $# -gt 0 ]; do
    case $1 in
      --bundle) bundle=${2-}; shift ;;
      --name) name=${2-}; shift ;;
      --advertise) advertise=${2-}; shift ;;
      --no-engine) no_engine=1 ;;
      --force) force=1 ;;
      -h | --help) usage ;;
      *) fail 2 "unknown option $1; install.sh --help lists them" ;;
    esac
    [ $# -gt 0 ] || usage
    shift
  done
  case $name in *[!a-z0-9-]* | -* | *-) fail 2 '--name may have small letters, digits and dashes between them' ;; esac
  case $advertise in *[!0-9a-fA-F.:]*) fail 2 '--advertise takes an address' ;; esac
  daemon_flags=${advertise:+--advertise $advertise}
}

# Into $staging/trellis: the named bundle, the one this script came with, or one built from the clone.
unpack_bundle() {
  make_staging
  if [ -z "$bundle" ] && [ -f "$here/../bundle.json" ]; then
    mkdir "$staging/trellis"
    for part in VERSION bundle.json bin lib share; do cp -R "$here/../$part" "$staging/trellis/"; done
    [ ! -f "$here/../bundle.tar.gz" ] || cp "$here/../bundle.tar.gz" "$staging/trellis/"
    return 0
  fi
  if [ -z "$bundle" ]; then
    have node || fail 1 'building from a clone needs node (18 or newer) and npm; or name a bundle with --bundle'
    say 'building the bundle from this clone'
    node "$here/run.mjs" build >&2
    bundle=$(ls -t "$here/../dist"/trellis-*-linux-"$arch".tar.gz | head -n 1)
  fi
  [ -r "$bundle" ] || fail 2 "cannot read $bundle"
  if [ -r "$bundle.sha256" ]; then
    (cd "$(dirname "$bundle")" && sha256sum -c "$(basename "$bundle").sha256" >/dev/null) ||
      fail 1 "$bundle is not what $bundle.sha256 names"
  fi
  cp "$bundle" "$staging/bundle.tar.gz"
  unpack "$staging/bundle.tar.gz" "$bundle"
}

# Passphrase and recovery key are shown at a terminal only: whatever else the output goes to is kept, and read by others.
make_cluster() {
  if [ -t 1 ]; then "$link" init --name "$name"; return; fi
  keys=$state/first-keys.txt
  # Those of a cluster that was left may be all that there is of them.
  while [ -e "$keys" ]; do keys=${keys%.txt}-2.txt; done
  (umask 077 && "$link" init --name "$name" >"$keys") || { rm -f "$keys"; return 1; }
  say "passphrase and recovery key are in $keys; move it to a safe place"
}

how_to_stop() {
  case $(service_kind) in
    systemd) echo systemctl stop trellis ;;
    openrc) echo rc-service trellis stop ;;
    none) echo "kill \$(cat $run/daemon.pid)" ;;
  esac
}

install_host() {
  read_options "$@"
  need_root
  begin
  if [ -x "$link" ] && daemon_answers; then
    [ -z "$name" ] || fail 3 'Trellis runs here already; look with: trellis info'
    fail 3 "Trellis runs here already. To install another release over it, stop the daemon and run this again; containers run on: $(how_to_stop)"
  fi
  check_advertise
  require_minimums
  unpack_bundle
  place_bundle "$staging/trellis"
  ensure_engine
  ensure_programs
  start_service
  if [ -n "$name" ]; then
    make_cluster || fail 1 'the cluster could not be made; see the line above'
  fi
  undo_steps=
  drop_other_versions
  say "installed $version; look with: trellis info"
  [ -n "$name" ] || [ -e "$state/cluster.json" ] || say 'now make a cluster with: trellis init --name NAME'
}

# Leaves nothing of Trellis. An engine that was installed for it stays unless --engine is given: others may use it by now.
uninstall_host() {
  no_engine=1
  case ${1-} in
    '') ;;
    --engine) no_engine=0 ;;
    *) usage ;;
  esac
  need_root
  packages=$(cat "$prefix/engine-packages" 2>/dev/null) || packages=
  program_packages=$(cat "$prefix/program-packages" 2>/dev/null | tr '\n' ' ') || program_packages=
  if [ -e "$state/cluster.json" ] && [ -t 0 ]; then
    printf 'Services stop on this host, and its state in %s is deleted, with the keys that may be there. Go on? [y/N] ' "$state" >&2
    read -r answer
    case $answer in [Yy]*) ;; *) fail 3 'nothing was changed' ;; esac
  fi
  if [ -e "$state/cluster.json" ] && [ -x "$link" ] && daemon_answers; then
    "$link" leave --yes --force >&2 || say 'leaving the cluster failed; going on with the removal'
  fi
  set +e
  stop_service
  stop_balancer
  if [ "$(readlink "$link" 2>/dev/null | cut -c "1-${#prefix}")" = "$prefix" ]; then rm -f "$link"; fi
  rm -rf "$state" "$run" "$etc"
  if [ "$no_engine" = 1 ]; then
    [ -z "$packages$program_packages" ] ||
      say "what was installed for it besides stays; to remove it too: apt-get purge $packages$program_packages"
  else
    if [ -n "$program_packages" ]; then undo_programs; fi
    if [ -n "$packages" ]; then
      say "removing the engine that was installed for it: $packages"
      remove_engine "$packages"
    fi
  fi
  rm -rf "$prefix"
  say 'removed'
}

case ${1-} in
  uninstall) shift; uninstall_host "$@" ;;
  -h | --help) usage ;;
  *) install_host "$@" ;;
esac
