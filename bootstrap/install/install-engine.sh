# Installs the container engine and the tools that services need. Source it after install-common.sh.

# ---- the container engine ----------------------------------------------------------------------------------------

# Prints the version of the running engine, or nothing if none responds. It queries the socket because the `docker` CLI
# is a separate package on newer systems, and the daemon does not need it.
engine_version() {
  ask_engine version '{"Version":"{{.Server.Version}}"}' |
    sed -n 's/"Components" *: *\[.*\]//; s/.*"Version" *: *"\([0-9][^"]*\)".*/\1/p' | head -n 1
}

# ask_engine PATH CLI_FORMAT: prints the engine's response, using curl, the installed bundle's Node or the `docker` CLI.
ask_engine() {
  engine_at=${DOCKER_HOST:-unix:///var/run/docker.sock}
  engine_path=$1
  engine_format=$2
  case $engine_at in
    unix://*)
      set -- --unix-socket "${engine_at#unix://}" "http://engine/$engine_path"
      [ -S "$2" ] || return 0
      ;;
    *) set -- "http://${engine_at#*://}/$engine_path" ;;
  esac
  if have curl; then curl -qfsS --noproxy '*' --max-time 10 "$@" 2>/dev/null || true
  elif [ "$1" = --unix-socket ] && [ -x "${home-}/lib/node" ]; then
    timeout 10 "$home/lib/node" -e '
      const [socketPath, path] = process.argv.slice(1);
      require("node:http").get({ socketPath, path }, (answer) => answer.pipe(process.stdout));
    ' "$2" "/$engine_path" 2>/dev/null || true
  elif have docker; then
    timeout 10 docker "$engine_path" --format "$engine_format" 2>/dev/null || true
  fi
}

find_engine_shortfall() {
  install_engine=0
  found=$(engine_version)
  if [ -n "$found" ]; then
    ! older_than "$found" "$min_engine" || short 'container engine' "$found" "$min_engine"
    if [ "$no_engine" = 0 ] && ask_engine info '{{json .}}' | grep -q '"DockerRootDir" *: *"/var/snap/'; then
      short 'container engine' 'the Docker snap, which cannot mount storage' \
        "$min_engine from a package (back up its volumes, run \`snap remove docker\`, and try again)"
    fi
  elif [ "$no_engine" = 1 ]; then
    say 'no container engine is running; continuing without one (--no-engine)'
  elif have dockerd; then
    install_engine=start
  elif ! can_install; then
    short 'container engine' none "$min_engine (automatic installation requires apt-get, dnf, yum, zypper or pacman)"
  elif engine_packages_available; then
    install_engine=1
  elif have apt-get; then
    short 'container engine' 'none (no package repository is reachable)' "$min_engine"
  else
    short 'container engine' "none ($(package_manager) cannot download $engine_package)" \
      "$min_engine (check the package repositories, or see https://docs.docker.com/engine/install/)"
  fi
}

apt_quiet() {
  DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 -o Acquire::Retries=0 \
    -o Acquire::http::Timeout=10 -o Acquire::https::Timeout=10 "$@" </dev/null
}

# Whether the engine's packages can be installed. The only reliable test is to download them.
engine_packages_available() {
  say 'no container engine found: checking whether one can be installed'
  if ! have apt-get; then
    for engine_package in $(engine_candidates); do
      if download_packages "$engine_package" >/dev/null 2>&1; then return 0; fi
    done
    return 1
  fi
  if download_engine; then return 0; fi
  apt_quiet update >/dev/null 2>&1 || true
  download_engine
}

# Prints the names that Docker's package may have on a system without apt. RHEL and its rebuilds have no such package:
# `docker` installs Podman there, and docker-ce exists only if the administrator has added Docker's repository.
engine_candidates() {
  case $(package_manager) in
    dnf | yum) if grep -qs '^ID=.*amzn' /etc/os-release; then echo docker; else echo moby-engine docker-ce; fi ;;
    *) echo docker ;;
  esac
}

download_engine() {
  # shellcheck disable=SC2046
  apt_quiet install -y --no-install-recommends --download-only $(wanted_for_engine) >/dev/null 2>&1
}

# Prints the packages for the engine and its tools. The `docker` CLI is a separate package after Debian 12. It is
# included because users expect it and the README's sample uses it.
wanted_for_engine() {
  printf 'docker.io iptables '
  # docker.io only recommends these. Without them it trusts no registry, and silently runs containers without AppArmor.
  have update-ca-certificates || printf 'ca-certificates '
  have apparmor_parser || ! grep -qs Y /sys/module/apparmor/parameters/enabled || printf 'apparmor '
  have docker || ! apt-cache show docker-cli >/dev/null 2>&1 || printf 'docker-cli '
  missing_packages apt-get
}

# added_by PACKAGE...: prints the packages that apt would newly install. Packages that it would only upgrade were
# already here, so they must not be removed later.
added_by() { apt_quiet -s install --no-install-recommends "$@" | awk '/^Inst / && $3 !~ /^\[/ { printf "%s ", $2 }'; }

ensure_engine() {
  case $install_engine in
    0) return 0 ;;
    1) install_engine_packages ;;
    start) on_failure stop_engine ;;
  esac
  [ -n "$(engine_version)" ] || start_engine
}

install_engine_packages() {
  engine_packages=
  forward_policy=$(iptables -S FORWARD 2>/dev/null | awk '$1 == "-P" { print $3 }') || forward_policy=
  had_docker_data=0
  [ ! -e /var/lib/docker ] || had_docker_data=1
  had_engine_config=0
  [ ! -e /etc/docker/daemon.json ] || had_engine_config=1
  on_failure undo_engine
  # shellcheck disable=SC2086
  if have apt-get; then
    wanted=$(wanted_for_engine)
    engine_packages=$(added_by $wanted)
    say "installing a container engine:" $engine_packages
    # Debian's package starts the engine, so the configuration must exist first.
    configure_engine
    apt_quiet install -y --no-install-recommends $wanted >"$work/packages.log" 2>&1 || fail_engine_install
  else
    say "installing a container engine: $engine_package"
    engine_packages=$(install_and_list "$engine_package") || fail_engine_install
    configure_engine
  fi
  printf '%s\n' "$engine_packages" >"$prefix/engine-packages"
}

fail_engine_install() {
  tail -n 5 "$work/packages.log" >&2
  fail 1 'the container engine could not be installed; see the output above'
}

# Keeps containers running while the engine is restarted or upgraded. Some Fedora releases already pass this option as a
# flag, and dockerd does not start if it is in both places.
configure_engine() {
  if [ -e /etc/docker/daemon.json ] || grep -qs '^[^#]*--live-restore' /etc/sysconfig/docker; then return 0; fi
  mkdir -p /etc/docker
  printf '{ "live-restore": true }\n' >/etc/docker/daemon.json
}

undo_engine() {
  remove_engine "$engine_packages"
  [ -z "$forward_policy" ] || iptables -P FORWARD "$forward_policy" 2>/dev/null
}

# remove_engine PACKAGES: removes an engine that this installer installed. Never call it for any other.
remove_engine() {
  stop_engine
  # shellcheck disable=SC2086
  remove_packages $1
  [ "${had_engine_config-0}" = 1 ] || rm -f /etc/docker/daemon.json
  [ "${had_docker_data-0}" = 1 ] || [ -n "$(mounts_below /var/lib/docker/volumes)" ] || rm -rf /var/lib/docker /var/lib/containerd
  rmdir /etc/docker 2>/dev/null
  ip link delete docker0 2>/dev/null
  for table in nat filter; do
    # Delete the rules that jump to the engine's chains before deleting the chains.
    iptables -t "$table" -S 2>/dev/null | grep -E -- '^-A .*(DOCKER|docker0)' | sed 's/^-A/-D/' |
      while read -r rule; do
        # shellcheck disable=SC2086
        iptables -t "$table" $rule 2>/dev/null
      done
    for chain in $(iptables -t "$table" -S 2>/dev/null | awk '$1 == "-N" && $2 ~ /^DOCKER/ { print $2 }'); do
      iptables -t "$table" -F "$chain" 2>/dev/null
      iptables -t "$table" -X "$chain" 2>/dev/null
    done
  done
  return 0
}

stop_engine() {
  if [ -d /run/systemd/system ]; then systemctl stop docker docker.socket containerd 2>/dev/null
  elif [ -s /var/run/docker.pid ]; then stop_process "$(cat /var/run/docker.pid)" dockerd; fi
  return 0
}

start_engine() {
  say 'starting the container engine'
  if [ -d /run/systemd/system ]; then
    systemctl enable --now docker >/dev/null 2>&1 || true
  elif have rc-service && [ -e /etc/init.d/docker ]; then
    rc-update add docker default >/dev/null 2>&1 || true
    rc-service docker start >/dev/null 2>&1 || true
  else
    setsid dockerd >>/var/log/dockerd.log 2>&1 </dev/null &
    say 'no service manager found: the container engine was started in the background (log: /var/log/dockerd.log); make sure that dockerd starts at boot'
  fi
  wait_until 60 'the container engine' engine_answers
}

engine_answers() { [ -n "$(engine_version)" ]; }

# wait_until SECONDS WHAT COMMAND...: runs COMMAND once a second until it succeeds, printing progress every ten seconds.
wait_until() {
  wait_left=$1
  wait_what=$2
  shift 2
  until "$@"; do
    [ "$wait_left" -gt 0 ] || fail 1 "timed out waiting for $wait_what"
    [ $((wait_left % 10)) -ne 0 ] || say "waiting for $wait_what"
    wait_left=$((wait_left - 1))
    sleep 1
  done
}

# ---- supporting tools --------------------------------------------------------------------------------------------

# iptables routes service names and addresses. nft implements the firewall and blocks a service whose lease to run on
# this host has ended, conntrack resets its clients' connections, and rsync replicates storage. A test checks that the
# lists match daemon/system/packages.ts.
host_programs='iptables ip nft conntrack rsync'
program_packages=

package_manager() {
  for manager in apt-get dnf yum zypper pacman emerge; do
    if have "$manager"; then echo "$manager"; return 0; fi
  done
}

# package_of PROGRAM MANAGER
package_of() {
  case $1:$2 in
    nft:*) echo nftables ;;
    ip:dnf | ip:yum) echo iproute ;;
    ip:*) echo iproute2 ;;
    conntrack:apt-get) echo conntrack ;;
    conntrack:*) echo conntrack-tools ;;
    libatomic:apt-get | libatomic:zypper) echo libatomic1 ;;
    *) echo "$1" ;;
  esac
}

missing_packages() {
  for program in $host_programs; do
    have "$program" || printf '%s ' "$(package_of "$program" "$1")"
  done
}

ensure_programs() {
  [ "$no_engine" = 0 ] || return 0
  manager=$(package_manager)
  ensure_host_programs
  ensure_btrfs
}

# btrfs-progs is installed separately, because some distributions do not have that package.
ensure_btrfs() {
  ! have btrfs || return 0
  if can_install && install_programs btrfs-progs; then return 0; fi
  say 'btrfs-progs is not installed, so storage on this host is replicated with rsync, which is slower'
}

# Installs missing tools. The host works with fewer features without them, so a failure is only reported, here and by
# `trellis doctor`.
ensure_host_programs() {
  missing=$(missing_packages "$manager")
  [ -n "$missing" ] || return 0
  # shellcheck disable=SC2086
  if can_install && install_programs $missing; then return 0; fi
  say "missing on this host: ${missing% }. Exclusive services and storage replication need them; run \`trellis doctor\` for installation instructions"
}

install_programs() {
  say "installing tools that services need: $*"
  if ! have apt-get; then
    install_status=0
    added_packages=$(install_and_list "$@") || install_status=1
    if [ -n "$added_packages" ]; then
      [ -n "$program_packages" ] || on_failure undo_programs
      program_packages=$program_packages$added_packages
      printf '%s\n' "$added_packages" >>"$prefix/program-packages"
    fi
    return "$install_status"
  fi
  added_packages=$(added_by "$@" 2>/dev/null)
  if [ -z "$added_packages" ]; then
    apt_quiet update >/dev/null 2>&1 || true
    added_packages=$(added_by "$@" 2>/dev/null)
  fi
  [ -n "$added_packages" ] || return 1
  [ -n "$program_packages" ] || on_failure undo_programs
  program_packages=$program_packages$added_packages
  apt_quiet install -y --no-install-recommends "$@" >"$work/packages.log" 2>&1 || return 1
  printf '%s\n' "$added_packages" >>"$prefix/program-packages"
}

undo_programs() {
  # shellcheck disable=SC2086
  remove_packages $program_packages
}

# ---- package managers --------------------------------------------------------------------------------------------

can_install() {
  case $(package_manager) in '' | emerge) return 1 ;; esac
}

# Installs packages without apt. pacman's database is not refreshed, because Arch does not support partial upgrades.
install_packages() {
  case $(package_manager) in
    zypper) zypper --non-interactive install --no-recommends "$@" ;;
    pacman) pacman -S --noconfirm --needed "$@" ;;
    *) "$(package_manager)" install -y "$@" ;;
  esac </dev/null
}

download_packages() {
  if [ "$(package_manager)" = zypper ]; then install_packages --download-only "$@"
  else install_packages --downloadonly "$@"; fi
}

# rpm lists imported signing keys as packages named gpg-pubkey.
installed_packages() {
  if [ "$(package_manager)" = pacman ]; then pacman -Qq
  else rpm -qa --qf '%{NAME}\n' | grep -vx gpg-pubkey; fi
}

# install_and_list PACKAGE...: installs packages without apt, and prints those that are new, even if it fails halfway.
install_and_list() {
  installed_packages >"$work/packages.before" 2>"$work/packages.log" || return 1
  list_status=0
  install_packages "$@" >"$work/packages.log" 2>&1 || list_status=1
  installed_packages | grep -vxFf "$work/packages.before" | tr '\n' ' '
  return "$list_status"
}

# Unlike dnf and zypper, rpm removes only the packages that it is given.
remove_command() {
  case $(package_manager) in
    apt-get) echo apt-get purge ;;
    pacman) echo pacman -R --noconfirm ;;
    *) echo rpm -e ;;
  esac
}

remove_packages() {
  [ $# -gt 0 ] || return 0
  if have apt-get; then apt_quiet purge -y "$@"; else $(remove_command) "$@" </dev/null; fi >/dev/null 2>&1 ||
    say "some packages could not be removed; to see why, run: $(remove_command) $*"
}
