#!/bin/sh
# Installs Trellis on the first host of a cluster, from a source checkout or a bundle, or uninstalls it.
#
#   install.sh [--bundle FILE] [--name CLUSTER] [--advertise IP] [--no-engine] [--keep-firewall] [--force]
#   install.sh uninstall [--engine] [--force]
#   install.sh units                  rewrite the systemd units without starting anything
#
# --name also creates a single-host cluster. Without it, run `trellis init --name NAME` later. Installing from a source
# checkout builds the bundle first, which requires Node and npm. An unpacked bundle needs nothing else.
set -eu

here=$(cd "$(dirname "$0")" && pwd)
# A bundle has the parts beside this script.
parts=$here
[ ! -d "$here/install" ] || parts=$here/install
for part in common engine service; do
  # shellcheck source=/dev/null
  . "$parts/install-$part.sh"
done

# These values must match crdt/facts/minimums.ts, which a test checks.
min_cpus=1
min_memory_mib=440
min_disk_mib=1024
min_kernel=4.19
min_engine=20.10
ports='7440 7441 8443'

usage() {
  sed -n '2,9s/^# \{0,1\}//p' "$0" >&2
  exit 2
}

read_options() {
  bundle=
  name=
  advertise=
  no_engine=0
  force=0
  keep_firewall=0
  while [ $# -gt 0 ]; do
    case $1 in
      --bundle) bundle=${2-}; shift ;;
      --name) name=${2-}; shift ;;
      --advertise) advertise=${2-}; shift ;;
      --no-engine) no_engine=1 ;;
      --force) force=1 ;;
      --keep-firewall) keep_firewall=1 ;;
      -h | --help) usage ;;
      *) fail 2 "unknown option $1; see install.sh --help" ;;
    esac
    [ $# -gt 0 ] || usage
    shift
  done
  case $name in *[!a-z0-9-]* | -* | *-) fail 2 '--name may contain only lowercase letters, digits and dashes, and must not start or end with a dash' ;; esac
  case $advertise in *[!0-9a-fA-F.:]*) fail 2 '--advertise requires an IP address' ;; esac
  daemon_flags=${advertise:+--advertise $advertise}
}

# Prints the same hash of the current directory as `contentHash` in archive.ts.
content_hash() {
  find VERSION bin lib share | tr / '\001' | LC_ALL=C sort | tr '\001' / | while read -r entry; do
    if [ -d "$entry" ]; then kind=d; elif [ -x "$entry" ]; then kind=x; else kind=f; fi
    printf '%s\0%s\0%.64s' "$entry" "$kind" "$([ -d "$entry" ] || sha256sum <"$entry")"
  done | sha256sum | cut -c 1-64
}

# Fills $staging/trellis from the --bundle file, the bundle that contains this script, or a new build of the checkout.
unpack_bundle() {
  make_staging
  if [ -z "$bundle" ] && [ -f "$here/../bundle.json" ]; then
    mkdir "$staging/trellis"
    for part in VERSION bundle.json bin lib share; do cp -R "$here/../$part" "$staging/trellis/"; done
    (cd "$staging/trellis" && grep -q "$(content_hash)" bundle.json) ||
      fail 2 "${here%/*} has changed or additional files, perhaps from another release; unpack the bundle into an empty directory"
    [ ! -f "$here/../bundle.tar.gz" ] || cp "$here/../bundle.tar.gz" "$staging/trellis/"
    return 0
  fi
  if [ -z "$bundle" ]; then
    have node || fail 1 'building from source requires Node.js 26 and npm; install them, or specify a bundle with --bundle'
    say 'building the bundle from this source checkout'
    node "$here/run.mjs" build --bundle-only >&2
    bundle=$(ls -t "$here/../dist"/trellis-*-linux-"$arch".tar.gz | head -n 1)
  fi
  [ -r "$bundle" ] || fail 2 "cannot read $bundle"
  cp "$bundle" "$staging/bundle.tar.gz"
  # `sha256sum -c` would check the file that the list names, which need not be this one.
  [ ! -r "$bundle.sha256" ] || [ "$(sha256sum <"$staging/bundle.tar.gz")" = "$(head -c 64 "$bundle.sha256")  -" ] ||
    fail 1 "$bundle does not match the checksum in $bundle.sha256"
  unpack "$staging/bundle.tar.gz" "$bundle"
}

# Creates the cluster. The passphrase and recovery key are printed only to a terminal, because other output may be
# stored and read by others.
make_cluster() {
  if [ -t 1 ]; then "$link" init --name "$name"; return; fi
  keys=$state/first-keys.txt
  # Never overwrite the keys of an earlier cluster, since this may be the only copy.
  while [ -e "$keys" ]; do keys=${keys%.txt}-2.txt; done
  (umask 077 && "$link" init --name "$name" >"$keys") || { rm -f "$keys"; return 1; }
  say "the passphrase and recovery key are in $keys; move that file to a safe place"
}

how_to_stop() {
  case $(service_kind) in
    systemd) echo systemctl stop trellis ;;
    openrc) echo rc-service trellis stop ;;
    none) echo "kill \$(cat $run/daemon.pid)" ;;
  esac
}

refuse_package() {
  [ ! -e /usr/share/licenses/trellis ] ||
    fail 3 'Trellis is installed from the RPM package on this host; upgrade it with `dnf install ./FILE.rpm`, or uninstall it with `dnf remove trellis`'
  [ ! -e /usr/lib/trellis/bundle.json ] ||
    fail 3 'Trellis is installed from the Debian package on this host; upgrade it with `apt install ./FILE.deb`, or uninstall it with `apt purge trellis`'
}

install_host() {
  read_options "$@"
  need_root
  refuse_package
  begin
  if [ -x "$link" ] && daemon_answers; then
    [ -z "$name" ] || fail 3 'Trellis is already running on this host; check it with: trellis info'
    fail 3 "Trellis is already running on this host. To install another release, run \`trellis upgrade --release latest\` or \`trellis upgrade --to BUNDLE\`, or stop the daemon (containers keep running) and run this again: $(how_to_stop)"
  fi
  check_advertise
  require_minimums
  unpack_bundle
  place_bundle "$staging/trellis"
  ensure_engine
  ensure_programs
  [ -e "$state/cluster.json" ] || open_ports
  start_service
  if [ -n "$name" ]; then
    make_cluster || fail 1 'could not create the cluster; see the error above'
  fi
  undo_steps=
  drop_other_versions
  say "installed $version; check it with: trellis info"
  [ -n "$name" ] || [ -e "$state/cluster.json" ] || say 'next, create a cluster with: trellis init --name NAME'
}

# Only the daemon can tell whether this host has the only copy of some data, such as the values of secrets.
leave_cluster() {
  effect='stops all services on this host and deletes its state'
  if daemon_answers; then
    can_leave=1
    say 'first, a dry run checks for data that only this host has'
    "$link" leave --dry-run $force >&2 || refuse_unless_forced 'this host cannot leave its cluster; see the error above'
  else
    can_leave=0
    refuse_unless_forced 'the daemon is not responding, so this host cannot leave its cluster or check whether it has the only copy of some data; start the daemon'
    say "warning: the containers and iptables rules stay; after uninstalling, run 'trellis host remove' on another host"
    effect="deletes this host's state"
  fi
  if [ -t 0 ]; then
    printf 'This %s in %s, including any keys stored there. Continue? [y/N] ' "$effect" "$state" >&2
    read -r answer
    case $answer in [Yy]*) ;; *) fail 3 'nothing was changed' ;; esac
  fi
  [ "$can_leave" = 0 ] || "$link" leave --yes $force >&2 || refuse_unless_forced 'leaving the cluster failed; see the error above'
}

refuse_unless_forced() {
  [ -n "$force" ] || fail 3 "$1. Trellis was not uninstalled; to go ahead anyway, run: sh $0 uninstall --force"
  say "warning: $1"
}

# Closes the ports that the daemon has opened in ufw or firewalld, if it could not do so by leaving its cluster.
close_site_ports() {
  grep -so '{"tool":"[a-z]*","port":[0-9]*,"zone":"[^"]*"' "$state/plugins/firewall/state.json" | tr '":,{' '    ' |
    while read -r _ tool _ port _ zone; do
      if [ "$tool" = firewalld ]; then
        firewall-cmd -q --zone="$zone" --remove-port="$port/tcp" && firewall-cmd -q --permanent --zone="$zone" --remove-port="$port/tcp"
      elif ufw show added | grep -qi "^ufw allow $port/tcp comment 'trellis"; then
        ufw delete allow "$port/tcp" >/dev/null
      fi || say "warning: port $port/tcp is still open in $tool"
    done
}

# Removes Trellis completely. An engine that was installed with it is kept unless --engine is given, because other
# software may use it by now.
uninstall_host() {
  no_engine=1
  force=
  for option; do
    case $option in
      --engine) no_engine=0 ;;
      --force) force=--force ;;
      *) usage ;;
    esac
  done
  need_root
  refuse_package
  refuse_mounts "$state" "$etc" "$prefix"
  packages=$(cat "$prefix/engine-packages" 2>/dev/null) || packages=
  program_packages=$(cat "$prefix/program-packages" 2>/dev/null | tr '\n' ' ') || program_packages=
  [ ! -e "$state/cluster.json" ] || leave_cluster
  set +e
  if [ -e "$units/$rollback_unit" ]; then
    rm -f "$prefix/.upgrade/armed"
    systemctl stop trellis-upgrade 2>/dev/null
    remove_systemd_unit "$rollback_unit"
  fi
  stop_service
  stop_servers
  stop_balancer
  close_ports
  close_site_ports
  if [ "$(readlink "$link" 2>/dev/null | cut -c "1-${#prefix}")" = "$prefix" ]; then rm -f "$link"; fi
  rm -rf "$state" "$run" "$etc"
  if [ "$no_engine" = 1 ]; then
    [ -z "$packages$program_packages" ] ||
      say "packages that were installed for Trellis are kept; to remove them too, run: $(remove_command) $packages$program_packages"
  else
    if [ -n "$program_packages" ]; then undo_programs; fi
    if [ -n "$packages" ]; then
      say "removing the container engine that was installed for Trellis: $packages"
      remove_engine "$packages"
    fi
  fi
  rm -rf "$prefix"
  say 'removed Trellis'
}

# `sh /usr/local/lib/trellis/*/share/install.sh` passes the scripts of the other builds as arguments.
while case ${1-} in "$prefix"/*/share/install.sh) true ;; *) false ;; esac do shift; done

case ${1-} in
  uninstall) shift; uninstall_host "$@" ;;
  units) need_root; refuse_package; install_systemd_units ;;
  -h | --help) usage ;;
  *) install_host "$@" ;;
esac
