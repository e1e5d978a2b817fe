# What the one-line installer and install.sh share: checks, files and the way back. Engine and service are in files of their own.
#
# POSIX sh, for dash and busybox too. Every step that changes the machine first records how it is taken back, so that a
# failure at any point leaves what was there before. Set `set -eu` before reading this.

prefix=/usr/local/lib/trellis
link=/usr/local/bin/trellis
state=/var/lib/trellis
run=/run/trellis
etc=/etc/trellis
log=/var/log/trellis.log
units=/etc/systemd/system

say() { printf 'trellis: %s\n' "$*" >&2; }

# exit codes as the command has them: 1 failed, 2 wrong usage, 3 refused
fail() {
  fail_code=$1
  shift
  say "$*"
  exit "$fail_code"
}

have() { command -v "$1" >/dev/null 2>&1; }

# ---- the way back ------------------------------------------------------------------------------------------------

undo_steps=

# Adds a step (a function name) that is run if a later one fails; the newest is run first.
on_failure() { undo_steps="$1 $undo_steps"; }

# Called by the EXIT trap with the exit status.
take_back() {
  trap - EXIT HUP INT TERM
  set +e
  if [ "$1" -ne 0 ] && [ -n "$undo_steps" ]; then
    say 'taking back what was done'
    for step in $undo_steps; do "$step"; done
    say 'nothing of this installation is left'
  fi
  [ -z "${work-}" ] || rm -rf "$work"
  exit "$1"
}

begin() {
  work=$(mktemp -d)
  trap 'take_back $?' EXIT
  trap 'exit 129' HUP
  trap 'exit 130' INT
  trap 'exit 143' TERM
}

# ---- what the host must have -------------------------------------------------------------------------------------

need_root() {
  [ "$(uname -s)" = Linux ] || fail 1 "hosts run Linux; this is $(uname -s)"
  [ "$(id -u)" = 0 ] || fail 3 'installing needs root; run the same line as root, with sudo or with su'
  case $(uname -m) in
    x86_64) arch=x64 ;;
    aarch64) arch=arm64 ;;
    *) fail 3 "no bundle for processors of kind $(uname -m); there are x86_64 and aarch64" ;;
  esac
}

# older_than HAVE NEED: compares major.minor
older_than() {
  awk -v have="$1" -v need="$2" 'BEGIN {
    split(have, h, /[^0-9]/); split(need, n, /[^0-9]/)
    exit !(h[1] + 0 < n[1] + 0 || (h[1] + 0 == n[1] + 0 && h[2] + 0 < n[2] + 0))
  }'
}

# Nearest directory that exists.
existing() {
  place=$1
  while [ ! -d "$place" ]; do place=${place%/*}; place=${place:-/}; done
  printf '%s\n' "$place"
}

free_mebibytes() { df -Pk "$(existing "$1")" | awk 'NR == 2 { print int($4 / 1024) }'; }

short() { shortfalls="$shortfalls
  $1: have $2, need at least $3"; }

# Lists every shortfall at once in $shortfalls. Uses min_*, ports and no_engine.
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
    # Of an installation whose daemon does not run: its guard is not stopped with it.
    if [ "$port" = 7441 ] && guard_runs; then continue; fi
    ! is_listening "$port" || shortfalls="$shortfalls
  port $port: in use by another process, must be free"
  done
  have iptables || [ "$no_engine" = 1 ] || have apt-get || short iptables none 'iptables 1.8'
  find_engine_shortfall
}

# is_listening PORT: somebody accepts TCP connections there (state 0A), on whatever address
is_listening() {
  cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk -v port="$(printf ':%04X' "$1")" '
    $4 == "0A" && substr($2, length($2) - 4) == port { found = 1 }
    END { exit !found }'
}

guard_runs() {
  [ -s "$run/guard/guard.pid" ] &&
    tr '\0' ' ' 2>/dev/null <"/proc/$(cat "$run/guard/guard.pid")/cmdline" | grep -q guard
}

# Uses advertise and force. An address that is on no interface is correct behind 1:1 NAT, so it is refused only where NAT cannot
# explain it: on a directly attached network, or without a route. `ip route get` sends no packets.
check_advertise() {
  [ -n "$advertise" ] || return 0
  octet='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])'
  case $advertise in
    0.0.0.0 | ::) false ;;
    *:*:*) true ;;
    *) printf '%s\n' "$advertise" | grep -Eq "^($octet\\.){3}$octet\$" ;;
  esac || fail 2 "--advertise takes the IP address at which other hosts reach this one, not $advertise"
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
    say "this host is below the minimum; going on because of --force:$shortfalls"
  else
    fail 3 "this host is below the minimum; nothing was installed:$shortfalls"
  fi
}

# ---- the bundle --------------------------------------------------------------------------------------------------

# place_bundle DIR: puts the unpacked bundle into its place and links the command.
place_bundle() {
  version=$(cat "$1/VERSION")
  case $version in '' | *[!A-Za-z0-9.+-]*) fail 1 "the bundle names no usable version" ;; esac
  # Proves that it runs on this machine, and warms the compile cache.
  for program in '' daemon; do
    # shellcheck disable=SC2086
    "$1/bin/trellis" $program --version >/dev/null || fail 1 'the bundle does not run on this machine; see the lines above'
  done
  home=$prefix/$version
  replaced=
  on_failure undo_place
  if [ -e "$home" ]; then
    replaced=$prefix/.replaced-$$
    mv "$home" "$replaced"
  fi
  mv "$1" "$home"
  previous_link=$(readlink "$link" 2>/dev/null) || previous_link=
  if [ -e "$link" ] && [ -z "$previous_link" ]; then fail 3 "$link exists and is not ours; move it away"; fi
  mkdir -p "${link%/*}"
  on_failure undo_link
  ln -sfn "$home/bin/trellis" "$link"
}

undo_place() {
  if [ -z "$replaced" ] || [ -e "$replaced" ]; then rm -rf "$home"; fi
  [ -z "$replaced" ] || [ ! -e "$replaced" ] || mv "$replaced" "$home"
}

undo_link() {
  if [ -n "$previous_link" ]; then ln -sfn "$previous_link" "$link"; else rm -f "$link"; fi
}

# A directory for unpacking on the file system where the bundle will live, so that the last step is a rename.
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

# unpack ARCHIVE: into $staging/trellis. The archive stays with it, so that this host can hand it on at once.
unpack() {
  tar -xzf "$1" -C "$staging" 2>"$work/tar" && [ -f "$staging/trellis/VERSION" ] ||
    fail 2 "${2:-the bundle} is no whole bundle of Trellis, or there is no room for it: $(tail -n 1 "$work/tar")"
  mv "$1" "$staging/trellis/bundle.tar.gz"
}

# Older versions and leftovers, once the new one works.
drop_other_versions() {
  rm -rf "$staging" ${replaced:+"$replaced"}
  for other in "$prefix"/* "$prefix"/.replaced-* "$prefix"/.new-*; do
    case $other in "$home" | "$prefix/engine-packages") continue ;; esac
    [ ! -d "$other" ] || rm -rf "$other"
  done
}
