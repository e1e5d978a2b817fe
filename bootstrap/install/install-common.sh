# Checks, file handling and rollback shared by the join script and install.sh. See also install-engine.sh and
# install-service.sh.
#
# Written in POSIX sh so that it also runs under dash and busybox. Each step registers its undo action before it changes
# the machine, so a failure at any point restores the previous state. Run `set -eu` before sourcing this file.

prefix=/usr/local/lib/trellis
link=/usr/local/bin/trellis
sudo_link=/usr/bin/trellis
state=/var/lib/trellis
run=/run/trellis
etc=/etc/trellis
log=/var/log/trellis.log
units=/etc/systemd/system
# Contains the directory name of the build that `trellis upgrade rollback` returns to.
previous_file=$prefix/.previous

say() { printf 'trellis: %s\n' "$*" >&2; }

# Prints a message and exits. Exit codes match the CLI: 1 failure, 2 usage error, 3 rejected.
fail() {
  fail_code=$1
  shift
  say "$*"
  exit "$fail_code"
}

have() { command -v "$1" >/dev/null 2>&1; }

# Prints the mount points below these directories. Even `rm --one-file-system` deletes the files of a bind mount.
mounts_below() {
  for top; do
    awk -v top="$(readlink -f "$top" || echo "$top")/" 'index($2, top) == 1 { gsub(/\\040/, " ", $2); printf " \047%s\047", $2 }' /proc/mounts
  done
}

refuse_mounts() {
  mounts=$(mounts_below "$@")
  [ -z "$mounts" ] || fail 3 "nothing was deleted, because the files of other file systems would be lost too; first run: umount$mounts"
}

# ---- rollback ----------------------------------------------------------------------------------------------------

undo_steps=

# Registers a function to run if a later step fails. The most recently registered one runs first.
on_failure() { undo_steps="$1 $undo_steps"; }

# Rolls back a failed installation. Called by the EXIT trap with the exit status.
roll_back() {
  trap - EXIT HUP INT TERM
  set +e
  if [ "$1" -ne 0 ] && [ -n "$undo_steps" ]; then
    say 'rolling back the installation'
    for step in $undo_steps; do "$step"; done
    say 'the installation was rolled back'
  fi
  [ -z "${work-}" ] || rm -rf "$work"
  exit "$1"
}

begin() {
  # All users must be able to run the CLI. Private files get their mode explicitly.
  umask 022
  work=$(mktemp -d)
  trap 'roll_back $?' EXIT
  trap 'exit 129' HUP
  trap 'exit 130' INT
  trap 'exit 143' TERM
}

# ---- host requirements -------------------------------------------------------------------------------------------

need_root() {
  [ "$(uname -s)" = Linux ] || fail 1 "Trellis requires Linux, but this system is $(uname -s)"
  [ "$(id -u)" = 0 ] || fail 3 'installation requires root; run the same command with sudo or as root'
  case $(uname -m) in
    x86_64) arch=x64 ;;
    aarch64) arch=arm64 ;;
    *) fail 3 "CPU architecture $(uname -m) is not supported; Trellis runs on x86_64 and aarch64" ;;
  esac
}

# older_than HAVE NEED: whether version HAVE is older than NEED, comparing only major.minor.
older_than() {
  awk -v have="$1" -v need="$2" 'BEGIN {
    split(have, h, /[^0-9]/); split(need, n, /[^0-9]/)
    exit !(h[1] + 0 < n[1] + 0 || (h[1] + 0 == n[1] + 0 && h[2] + 0 < n[2] + 0))
  }'
}

# Prints the path itself if it is a directory, or otherwise its nearest existing ancestor.
existing() {
  place=$1
  while [ ! -d "$place" ]; do place=${place%/*}; place=${place:-/}; done
  printf '%s\n' "$place"
}

free_mebibytes() { df -Pk "$(existing "$1")" | awk 'NR == 2 { print int($4 / 1024) }'; }

short() { shortfalls="$shortfalls
  $1: found $2, need at least $3"; }

# Collects all unmet host requirements in $shortfalls. Reads min_*, ports and no_engine.
find_shortfalls() {
  shortfalls=
  found=$(getconf _NPROCESSORS_ONLN 2>/dev/null || grep -c '^processor' /proc/cpuinfo)
  [ "$found" -ge "$min_cpus" ] || short cpu "$found" "$min_cpus"
  found=$(awk '/^MemTotal:/ { print int($2 / 1024) }' /proc/meminfo)
  [ "$found" -ge "$min_memory_mib" ] || short memory "$found MiB" "$min_memory_mib MiB"
  found=$(free_mebibytes "$state")
  [ "$found" -ge "$min_disk_mib" ] || short disk "$found MiB free at $state" "$min_disk_mib MiB"
  found=$(free_mebibytes "$prefix")
  [ "$found" -ge 400 ] || short disk "$found MiB free at $prefix" '400 MiB'
  found=$(uname -r)
  ! older_than "$found" "$min_kernel" || short kernel "$found" "$min_kernel"
  # The bundle's Node is linked against glibc.
  found=$(getconf GNU_LIBC_VERSION 2>/dev/null | awk '{ print $2 }') || found=
  if [ -z "$found" ]; then short 'C library' 'no glibc' 'glibc 2.28'
  elif older_than "$found" 2.28; then short 'C library' "glibc $found" 'glibc 2.28'; fi
  for port in $ports; do
    # Port 7441 may be in use by an existing installation's guard process, which manages leases and keeps running while
    # the daemon is stopped.
    if [ "$port" = 7441 ] && guard_runs; then continue; fi
    ! is_listening "$port" || shortfalls="$shortfalls
  port $port: in use by another process, must be free"
  done
  have iptables || [ "$no_engine" = 1 ] || can_install || short iptables none 'iptables 1.8'
  if grep -qs 1 /sys/fs/selinux/enforce && grep -qs ^0 /sys/fs/selinux/booleans/allow_execmem; then
    shortfalls="$shortfalls
  SELinux: Node.js needs executable memory; allow it with: setsebool -P allow_execmem on"
  fi
  have tar || can_install || short tar none 'tar 1.28'
  find_engine_shortfall
}

# is_listening PORT: whether any process listens on this TCP port (state 0A), on any address.
is_listening() {
  cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk -v port="$(printf ':%04X' "$1")" '
    $4 == "0A" && substr($2, length($2) - 4) == port { found = 1 }
    END { exit !found }'
}

guard_runs() {
  [ -s "$run/guard/guard.pid" ] &&
    tr '\0' ' ' 2>/dev/null <"/proc/$(cat "$run/guard/guard.pid")/cmdline" | grep -q guard
}

# Validates $advertise, unless $force is set. An address that is not on any interface can be correct behind 1:1 NAT, so
# it is rejected only if NAT cannot explain it: when it is on a directly attached network or has no route. `ip route
# get` sends no packets.
check_advertise() {
  [ -n "$advertise" ] || return 0
  octet='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])'
  case $advertise in
    0.0.0.0 | ::) false ;;
    *:*:*) true ;;
    *) printf '%s\n' "$advertise" | grep -Eq "^($octet\\.){3}$octet\$" ;;
  esac || fail 2 "invalid --advertise $advertise: expected the IP address that other hosts use to reach this host"
  have ip || return 0
  route=$(ip route get "$advertise" 2>/dev/null) || route=
  case $route in local\ *) return 0 ;; esac
  found=$(ip -o address show scope global | awk '{ sub("/.*", "", $4); printf "%s%s", separator, $4; separator = ", " }')
  problem="--advertise $advertise is not an address of this host, which has ${found:-none}"
  case $force$route in
    1* | *' via '*) say "warning: $problem; other hosts can use it only if NAT forwards it here" ;;
    *) fail 2 "$problem; nothing was installed. Correct the address, or add --force if it is forwarded to this host" ;;
  esac
}

require_minimums() {
  find_shortfalls
  [ -n "$shortfalls" ] || return 0
  if [ "$force" = 1 ]; then
    say "this host does not meet the minimum requirements; continuing because of --force:$shortfalls"
  else
    fail 3 "this host does not meet the minimum requirements; nothing was installed:$shortfalls"
  fi
}

# ---- ufw and firewalld -------------------------------------------------------------------------------------------

# Opens the ports of Trellis in an active ufw or firewalld, unless the administrator has a rule for the peer port.
open_ports() {
  [ "$keep_firewall" = 0 ] || return 0
  if have ufw && LANGUAGE=en LC_ALL=C ufw status 2>/dev/null | grep -q '^Status: active'; then
    ! ufw show added | grep -qE '\<7440\>|\<Trellis\>' || return 0
    on_failure close_ports
    printf '[Trellis]\ntitle=Trellis\ndescription=Cluster traffic and API\nports=7440,7441,8443/tcp|7442/udp\n' >/etc/ufw/applications.d/trellis
    ufw allow Trellis >/dev/null || fail 1 'ufw refused the rule; open the ports yourself, and add --keep-firewall'
    say 'opened ports 7440, 7441, 7442/udp and 8443 in ufw; to undo this, run: ufw delete allow Trellis'
  elif have firewall-cmd && firewall-cmd -q --state 2>/dev/null; then
    ! firewall-cmd --list-all-zones | grep -qw 7440 || return 0
    on_failure close_ports
    for port in 7440/tcp 7441/tcp 7442/udp 8443/tcp; do
      ! firewall-cmd -q --query-port="$port" || continue
      echo "$port" >>"$prefix/firewalld-ports"
      # A reload would briefly remove the engine's rules, so change both configurations.
      { firewall-cmd -q --add-port="$port" && firewall-cmd -q --permanent --add-port="$port"; } ||
        fail 1 'firewalld refused the rule; open the ports yourself, and add --keep-firewall'
    done
    say 'opened ports 7440, 7441, 7442/udp and 8443 in the default zone of firewalld'
  fi
}

close_ports() {
  if [ -e /etc/ufw/applications.d/trellis ]; then
    ufw delete allow Trellis >/dev/null && rm /etc/ufw/applications.d/trellis
  fi
  [ -e "$prefix/firewalld-ports" ] || return 0
  while read -r port; do
    firewall-cmd -q --remove-port="$port" && firewall-cmd -q --permanent --remove-port="$port"
  done <"$prefix/firewalld-ports"
  rm "$prefix/firewalld-ports"
}

# ---- the bundle --------------------------------------------------------------------------------------------------

# place_bundle DIR: moves the unpacked bundle into place and links the `trellis` command.
place_bundle() {
  version=$(cat "$1/VERSION")
  case $version in '' | *[!A-Za-z0-9.+-]*) fail 1 "the bundle has no valid version" ;; esac
  if ldd "$1/lib/node" 2>/dev/null | grep -q 'libatomic.*not found'; then
    library=$(package_of libatomic "$(package_manager)")
    { can_install && install_programs "$library"; } ||
      fail 1 "$library is missing and could not be installed; install it, and try again"
  fi
  # Check that the bundle runs on this machine, which also warms the compile cache.
  for program in '' daemon; do
    # shellcheck disable=SC2086
    "$1/bin/trellis" $program --version >/dev/null || fail 1 'the bundle does not run on this machine; see the output above'
  done
  content=$(sed -n 's/.*"content": *"\([0-9a-f]\{8\}\).*/\1/p' "$1/bundle.json")
  [ -n "$content" ] || fail 1 'the bundle has no valid bundle.json'
  home=$prefix/$version-$content
  replaced=
  on_failure undo_place
  if [ -e "$home" ]; then
    replaced=$prefix/.replaced-$$
    mv "$home" "$replaced"
  fi
  mv "$1" "$home"
  previous_link=$(readlink "$link" 2>/dev/null) || previous_link=
  if [ -e "$link" ] && [ -z "$previous_link" ]; then fail 3 "$link already exists and was not installed by Trellis; move or remove it"; fi
  mkdir -p "${link%/*}"
  on_failure undo_link
  ln -sfn "$home/bin/trellis" "$link"
}

# New files inherit the SELinux type of libraries, and systemd would start them in a domain in which Node cannot run.
label_builds() {
  [ ! -e /sys/fs/selinux/enforce ] || restorecon -R "$prefix"/*/bin || say "warning: could not set the SELinux labels of $prefix"
}

undo_place() {
  if [ -z "$replaced" ] || [ -e "$replaced" ]; then rm -rf "$home"; fi
  [ -z "$replaced" ] || [ ! -e "$replaced" ] || mv "$replaced" "$home"
}

undo_link() {
  if [ -n "$previous_link" ]; then ln -sfn "$previous_link" "$link"; else rm -f "$link"; fi
}

# Creates a staging directory on the bundle's target file system, so that the last step is a rename.
make_staging() {
  had_prefix=1
  [ -d "$prefix" ] || had_prefix=0
  on_failure undo_staging
  mkdir -p "$prefix"
  staging=$(mktemp -d "$prefix/.new-XXXXXX")
}

undo_staging() {
  rm -rf "$staging"
  [ "$had_prefix" = 1 ] || rm -rf "$prefix"
}

# unpack ARCHIVE: extracts into $staging/trellis. The archive is kept so that this host can serve it to joining hosts.
unpack() {
  have tar || install_programs tar || fail 1 'tar is missing and could not be installed; install it, and try again'
  tar --no-same-owner -xzf "$1" -C "$staging" 2>"$work/tar" && [ -f "$staging/trellis/VERSION" ] ||
    fail 2 "${2:-the bundle} is not a complete Trellis bundle, or the disk is full: $(tail -n 1 "$work/tar")"
  chmod -R ug-s,go-w "$staging/trellis"
  mv "$1" "$staging/trellis/bundle.tar.gz"
}

# Once the new build works, keeps the build that it replaced and removes all others.
drop_other_versions() {
  rm -rf "$staging" ${replaced:+"$replaced"}
  case $previous_link in
    "$home/bin/trellis") ;;
    "$prefix"/*/bin/trellis) basename "${previous_link%/bin/trellis}" >"$previous_file" ;;
  esac
  # A fixed path for the installer of the current build.
  printf '#!/bin/sh\nexec sh "$(dirname "$(readlink -f %s)")/../share/install.sh" "$@"\n' "$link" >"$prefix/install.sh"
  drop_unused_builds
  # `*/share/install.sh uninstall` must not run the installer of a kept 0.1.0, which cannot uninstall a later release.
  for other in "$prefix"/*/share; do
    [ "$other" = "$home/share" ] || [ -f "$other/install-upgrade.sh" ] || rm -f "$other/install.sh"
  done
}

drop_unused_builds() {
  kept=$(cat "$previous_file" 2>/dev/null) || kept=
  for other in "$prefix"/* "$prefix"/.replaced-* "$prefix"/.new-*; do
    case $other in "$home" | "$prefix/$kept") continue ;; esac
    [ ! -d "$other" ] || rm -rf "$other"
  done
}
