# Sets up the service that starts the daemon now and at every boot. Source it after install-common.sh.

# ---- the service -------------------------------------------------------------------------------------------------

systemd_units='trellis-shutdown.service trellis.service trellis-containers.service trellis-guard.service
trellis-firewall.service trellis-forwarding.service trellis-secrets.service trellis-guard.slice'
# Written by install-upgrade.sh.
rollback_unit=trellis-rollback.service

service_kind() {
  if [ -d /run/systemd/system ] && have systemctl; then echo systemd
  elif have openrc-run && have rc-service; then echo openrc
  else echo none; fi
}

# Installs and starts the daemon's service. Reads daemon_flags.
start_service() {
  had_state=1
  [ -e "$state" ] || had_state=0
  had_etc=1
  [ -e "$etc" ] || had_etc=0
  had_service=0
  if [ -e "$units/trellis.service" ] || [ -e /etc/init.d/trellis ]; then had_service=1; fi
  on_failure undo_service
  mkdir -p "$etc"
  [ -z "$daemon_flags" ] || save_daemon_flags
  link_for_sudo
  # Like the journal, the log is not for every user.
  [ "$(service_kind)" = systemd ] || { : >>"$log" && chmod 600 "$log"; }
  case $(service_kind) in
    systemd)
      mkdir "$work/units"
      for unit in $systemd_units; do [ ! -e "$units/$unit" ] || cp "$units/$unit" "$work/units/"; done
      install_systemd_units
      systemctl start --no-block trellis-guard.service trellis-containers.service trellis.service trellis-shutdown.service
      ;;
    openrc)
      write_openrc_script
      rc-update add trellis default >/dev/null
      rc-service trellis start >/dev/null
      ;;
    none) start_detached ;;
  esac
  wait_until 30 'the daemon' daemon_answers_or_died
  # The daemon answers before it has loaded the cluster's state.
  [ "$(service_kind)" != systemd ] || wait_until 600 'the daemon to start' systemctl is-active --quiet trellis.service
}

# On RHEL and SUSE, sudo does not search /usr/local/bin.
link_for_sudo() {
  grep -hs '^Defaults.*secure_path' /etc/sudoers /usr/etc/sudoers | grep -qv /usr/local/bin || return 0
  [ -e "$sudo_link" ] || ln -s "$link" "$sudo_link" || say "with sudo, use the full path $link"
}

# Writes and enables the units without starting or stopping any.
install_systemd_units() {
  label_builds
  write_systemd_units
  for unit in $systemd_units; do
    case $unit in *.service) set -- "$@" "$unit" ;; esac
  done
  systemctl enable --quiet --no-reload "$@"
  systemctl daemon-reload
}

daemon_answers_or_died() {
  daemon_answers && return 0
  if [ -s "$run/daemon.pid" ] && [ ! -d "/proc/$(cat "$run/daemon.pid")" ]; then
    tail -n 3 "$log" >&2
    fail 1 'the daemon exited immediately; see the output above'
  fi
  return 1
}

daemon_answers() { "$link" info --json >/dev/null 2>&1; }

start_detached() {
  mkdir -p "$run"
  chmod 700 "$run"
  # shellcheck disable=SC2086
  setsid "$link" daemon $daemon_flags >>"$log" 2>&1 </dev/null &
  printf '%s\n' "$!" >"$run/daemon.pid"
  say "no service manager found: the daemon was started in the background (log: $log)"
  say "at boot, run this before the container engine starts: sh $state/plugins/firewall/restore.sh; sh $state/plugins/names/restore.sh; $link daemon --restore-secrets; and this afterwards: $link daemon $daemon_flags"
}

undo_service() {
  # After a failed upgrade, restore the existing service. It starts the previous release, because the `trellis` symlink
  # points to that release again.
  if [ "$had_service" = 1 ]; then
    [ ! -d "$work/units" ] || restore_systemd_units
    return 0
  fi
  stop_service
  [ "$had_state" = 1 ] || rm -rf "$state"
  [ "$had_etc" = 1 ] || rm -rf "$etc"
  rm -rf "$run"
}

# Restores the saved units, because the previous release may not work with the new ones.
restore_systemd_units() {
  for unit in $systemd_units; do
    if [ -e "$work/units/$unit" ]; then cp "$work/units/$unit" "$units/"; else remove_systemd_unit "$unit"; fi
  done
  systemctl daemon-reload
}

remove_systemd_unit() {
  systemctl disable --quiet --now "$1" 2>/dev/null
  systemctl reset-failed "$1" 2>/dev/null
  rm -f "${units:?}/$1"
}

# Stops the load balancer. It runs independently of the daemon, so it is still up if the host could not leave the
# cluster.
stop_balancer() {
  rm -f "$state/plugins/balancer/start.sh"
  if [ -e "$units/trellis-lb.service" ]; then
    systemctl disable --quiet --now trellis-lb.service
    rm -f "$units/trellis-lb.service" "$units/trellis-lb.service.d/trellis-log.conf" /etc/needrestart/conf.d/trellis-lb.conf
    systemctl daemon-reload
  fi
  balancer=$(cat "$run/lb/haproxy.pid" 2>/dev/null)
  if [ -n "$balancer" ] && grep -qaF "$run/lb/" "/proc/$balancer/cmdline" 2>/dev/null; then kill "$balancer"; fi
  [ ! -e "$state/plugins/balancer/unit-switched-off" ] || systemctl enable --quiet --now haproxy.service
}

# Stops the private network, the IPv6 proxies, keepalived and the DNS, boot, time, mail and iSCSI servers, which are
# also independent of the daemon.
stop_servers() {
  rm -rf "$run-netboot" "$state/plugins/metal/start.sh" "$state/plugins/address/start.sh" "$state/plugins/block/start.sh" "$state/plugins/names/ipv6/start.sh" "$state"/plugins/servers/*/start.sh
  [ ! -e "$state/plugins/network/remove.sh" ] || sh "$state/plugins/network/remove.sh" || true
  for server in network/wireguard-go ipv6/ipv6 address/keepalived dns/dnsmasq netboot/dnsmasq time/chronyd mail/exim iscsi/tgtd; do
    unit=trellis-${server%/*}
    if [ -e "$units/$unit.service" ]; then
      remove_systemd_unit "$unit.service"
      rm -f "/etc/needrestart/conf.d/$unit.conf"
      systemctl daemon-reload
      if [ "$unit" = trellis-time ] && systemctl is-enabled --quiet chronyd; then systemctl start chronyd; fi
    elif [ -s "$run/$server.pid" ]; then stop_process "$(cat "$run/$server.pid")" "${server#*/}"; fi
  done
  [ -e "$state/plugins/servers/used" ] || return 0
  for client in systemd-resolved:systemd/resolved.conf.d/trellis.conf systemd-timesyncd:systemd/timesyncd.conf.d/trellis.conf chrony:chrony/sources.d/trellis.sources; do
    if rm "/etc/${client#*:}" 2>/dev/null; then systemctl try-restart "${client%:*}" || true; fi
  done
}

# Stops the daemon and removes its service definitions. Containers keep running.
stop_service() {
  case $(service_kind) in
    systemd)
      for unit in $systemd_units; do remove_systemd_unit "$unit"; done
      # Stop trellis.slice, which systemd creates implicitly, and remove the slices of services that run under a lease.
      systemctl stop trellis.slice 2>/dev/null
      rm -f /run/systemd/system/trellis\\x2dx\\x2d*.slice
      systemctl daemon-reload
      ;;
    openrc)
      rc-service trellis stop >/dev/null 2>&1
      rc-update del trellis >/dev/null 2>&1
      rm -f /etc/init.d/trellis
      ;;
  esac
  if [ -s "$run/daemon.pid" ]; then stop_process "$(cat "$run/daemon.pid")" trellis; fi
  # The guard process is restarted by a supervisor, so stop the supervisor first.
  if [ -s "$run/guard/keeper.pid" ]; then stop_process "$(cat "$run/guard/keeper.pid")" trellis-keeper; fi
  if [ -s "$run/guard/guard.pid" ]; then stop_process "$(cat "$run/guard/guard.pid")" guard; fi
  if have nft; then
    nft list tables 2>/dev/null | while read -r _ family table; do
      case $table in trellis_*) nft delete table "$family" "$table" ;; esac
    done
  fi
  for secrets in "$run"/secrets/*; do [ ! -d "$secrets" ] || umount -l "$secrets" 2>/dev/null; done
  # Remove the nft history file that earlier Trellis releases left behind.
  ! grep -qs trellis_x_ /.nft.history || rm -f /.nft.history
  [ "$(readlink "$sudo_link")" != "$link" ] || rm "$sudo_link"
  rm -f "$log"
  return 0
}

# stop_process PID WORD: stops the process if its command line contains WORD, and kills it after ten seconds.
stop_process() {
  tr '\0' ' ' 2>/dev/null <"/proc/$1/cmdline" | grep -q -- "$2" || return 0
  kill "$1" 2>/dev/null
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    [ -d "/proc/$1" ] || return 0
    sleep 1
  done
  kill -9 "$1" 2>/dev/null
  return 0
}

write_systemd_units() {
  cat >"$units/trellis.service" <<'UNIT'
[Unit]
Description=Trellis cluster daemon
After=network-online.target docker.service
Wants=network-online.target
# Keep restarting however quickly the daemon fails (a port in use, a full disk), until the cause is fixed.
StartLimitIntervalSec=0

[Service]
Type=notify
NotifyAccess=all
TimeoutStartSec=10min
EnvironmentFile=-/etc/trellis/daemon.env
ExecStart=/usr/local/bin/trellis daemon $TRELLIS_DAEMON_FLAGS
Restart=always
RestartSec=1
# Logins are stored here. They survive a daemon restart but not a reboot.
RuntimeDirectory=trellis
RuntimeDirectoryMode=0700
RuntimeDirectoryPreserve=yes
TimeoutStopSec=10
LimitNOFILE=65536
OOMScoreAdjust=-900
# Secrets pass through the daemon's memory, which must not reach a disk.
MemorySwapMax=0
LimitCORE=0
# SECURITY.md explains why the file system is not restricted.
CapabilityBoundingSet=~CAP_AUDIT_CONTROL CAP_AUDIT_READ CAP_BLOCK_SUSPEND CAP_LEASE CAP_SYSLOG CAP_SYS_BOOT CAP_SYS_PACCT
CapabilityBoundingSet=~CAP_SYS_RAWIO CAP_SYS_TIME CAP_SYS_TTY_CONFIG CAP_WAKE_ALARM
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK
RestrictNamespaces=net mnt uts
RestrictRealtime=yes
LockPersonality=yes
SystemCallArchitectures=native
SystemCallFilter=~@clock @cpu-emulation @debug @obsolete @raw-io @reboot @swap
SystemCallErrorNumber=EPERM

[Install]
WantedBy=multi-user.target
UNIT
  # The guard process, which manages leases, has its own unit, so that restarting or stopping the daemon never stops it.
  # It also has its own slice, so that the load and limits of the daemon and the containers do not affect it.
  cat >"$units/trellis-guard.slice" <<'UNIT'
[Unit]
Description=Trellis lease guard
DefaultDependencies=no
Before=slices.target

[Slice]
CPUWeight=1000
UNIT
  cat >"$units/trellis-guard.service" <<'UNIT'
[Unit]
Description=Trellis lease guard
After=local-fs.target network.target
StartLimitIntervalSec=0

[Service]
Slice=trellis-guard.slice
EnvironmentFile=-/etc/trellis/guard.env
ExecStart=/usr/local/bin/trellis guard --state /var/lib/trellis/lease --run /run/trellis/guard $TRELLIS_GUARD_FLAGS
SyslogIdentifier=trellis-guard
Restart=always
RestartSec=50ms
KillMode=process
OOMScoreAdjust=-1000
Nice=-20
LimitNOFILE=65536
# During shutdown, the guard keeps running while another host needs its vote to stop containers.
TimeoutStopSec=15min
# The guard's lease state is stored here, so that a restarted guard can resume it.
RuntimeDirectory=trellis/guard
RuntimeDirectoryMode=0700
RuntimeDirectoryPreserve=yes

[Install]
WantedBy=multi-user.target
UNIT
  # Units stop in the reverse of their start order. A shutdown therefore hands over leases, stops the daemon, stops the remaining
  # containers, and only then stops the guard and the engine.
  cat >"$units/trellis-shutdown.service" <<'UNIT'
[Unit]
Description=Trellis lease handover at shutdown
After=network-online.target docker.service trellis-guard.service trellis-containers.service trellis.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=-/bin/sh -c 'test "$$(systemctl is-system-running)" != stopping || ! systemctl is-active --quiet trellis.service || exec /usr/local/bin/trellis lease yield --keep-parked'
TimeoutStopSec=15min

[Install]
WantedBy=multi-user.target
UNIT
  cat >"$units/trellis-containers.service" <<'UNIT'
[Unit]
Description=Trellis container stop at shutdown
After=network-online.target remote-fs.target docker.service trellis-guard.service
Before=trellis.service

[Service]
Type=oneshot
RemainAfterExit=yes
EnvironmentFile=-/etc/trellis/daemon.env
ExecStart=/bin/true
ExecStop=-/bin/sh -c 'test "$$(systemctl is-system-running)" != stopping || exec /usr/local/bin/trellis daemon --stop-containers'
SyslogIdentifier=trellis
TimeoutStopSec=15min

[Install]
WantedBy=multi-user.target
UNIT
  cat >"$units/trellis-firewall.service" <<'UNIT'
[Unit]
Description=Trellis firewall rule restore at boot
# Start after units that flush the packet filter and before the network is up, so that no port is briefly open.
DefaultDependencies=no
RequiresMountsFor=/var/lib/trellis
After=local-fs.target nftables.service netfilter-persistent.service ufw.service
Wants=network-pre.target
Before=network-pre.target
ConditionPathExists=/var/lib/trellis/plugins/firewall/restore.sh

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh /var/lib/trellis/plugins/firewall/restore.sh

[Install]
WantedBy=multi-user.target
UNIT
  cat >"$units/trellis-forwarding.service" <<'UNIT'
[Unit]
Description=Trellis service address restore at boot
# Start after units that set up or flush the packet filter, and before containers.
After=local-fs.target network-pre.target nftables.service netfilter-persistent.service firewalld.service ufw.service
Before=docker.service trellis.service
ConditionPathExists=/var/lib/trellis/plugins/names/restore.sh

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh /var/lib/trellis/plugins/names/restore.sh

[Install]
WantedBy=multi-user.target
UNIT
  cat >"$units/trellis-secrets.service" <<'UNIT'
[Unit]
Description=Trellis secret restore at boot
# The engine cannot start a container until the files that it mounts exist.
RequiresMountsFor=/var/lib/trellis
Before=docker.service trellis.service
ConditionDirectoryNotEmpty=/var/lib/trellis/plugins/secrets/mounts

[Service]
Type=oneshot
RemainAfterExit=yes
EnvironmentFile=-/etc/trellis/daemon.env
ExecStart=/usr/local/bin/trellis daemon --restore-secrets $TRELLIS_DAEMON_FLAGS
SyslogIdentifier=trellis
TimeoutStartSec=30

[Install]
WantedBy=multi-user.target
UNIT
}

write_openrc_script() {
  cat >/etc/init.d/trellis <<'UNIT'
#!/sbin/openrc-run
description="Trellis cluster daemon"
# Source this before setting `command_args`, because OpenRC reads the whole script before running any of it.
[ ! -r /etc/trellis/daemon.env ] || . /etc/trellis/daemon.env
supervisor=supervise-daemon
command=/usr/local/bin/trellis
command_args="daemon ${TRELLIS_DAEMON_FLAGS-}"
respawn_delay=1
output_log=/var/log/trellis.log
error_log=/var/log/trellis.log

depend() {
  need net
  after firewall docker
}

start_pre() {
  [ ! -r /var/lib/trellis/plugins/firewall/restore.sh ] || sh /var/lib/trellis/plugins/firewall/restore.sh
  [ ! -r /var/lib/trellis/plugins/names/restore.sh ] || sh /var/lib/trellis/plugins/names/restore.sh
}

stop_pre() {
  # When the machine shuts down, hand over exclusive services gracefully instead of waiting for a failover.
  [ "${RC_RUNLEVEL-}" != shutdown ] || timeout 90 /usr/local/bin/trellis lease yield --keep-parked || true
}
UNIT
  chmod 755 /etc/init.d/trellis
}

# Replaces the flags in daemon.env, and keeps its other variables.
save_daemon_flags() {
  other_lines=$(grep -sv '^TRELLIS_DAEMON_FLAGS=".*"$' "$etc/daemon.env" || :)
  printf '%s\n' ${other_lines:+"$other_lines"} "TRELLIS_DAEMON_FLAGS=\"$daemon_flags\"" >"$etc/daemon.env"
}
