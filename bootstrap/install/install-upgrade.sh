#!/bin/sh
# Switches a systemd host to another build for `trellis upgrade`, and back if that build fails. The daemon always runs
# the copy in the build that is being replaced, because a broken build cannot roll itself back.
#
#   install-upgrade.sh switch NAME SECONDS   switch to the build in directory NAME, and observe it for SECONDS
#   install-upgrade.sh revert                switch back unless that succeeded; systemd runs this after `switch`
#   install-upgrade.sh boot                  the same after a reboot, before the daemon starts
#
# The files in $work are the interface to the daemons of both builds, so later releases must keep them:
#   armed     exists until the switch has succeeded or was reverted
#   failure   the reason why the switch was reverted
#   $health   written repeatedly by the new daemon: `daemon` if only the daemon is healthy, `ok` if the new guard is
#             too, `cancel` to request a rollback, or otherwise the problem
set -eu

here=$(cd "$(dirname "$0")" && pwd)
for part in common service; do
  # shellcheck source=/dev/null
  . "$here/install-$part.sh"
done

old=${here%/share}
work=$prefix/.upgrade
health=$run/upgrade-health
factor=$(sed -n 's/^TRELLIS_TIMEOUT_FACTOR=["'\'']*\([1-9][0-9]*\).*/\1/p' "$etc/daemon.env" 2>/dev/null | tail -n 1)
limit_seconds=$((60 * ${factor:-1}))

give_up() {
  printf '%s\n' "$*" >"$work/failure"
  fail 1 "$*"
}

main_pid() { systemctl show --property MainPID --value "$1"; }

# runs_from UNIT DIR: whether the unit's process belongs to the build in DIR.
runs_from() { [ "$(readlink "/proc/$(main_pid "$1")/exe" 2>/dev/null)" = "$2/lib/node" ]; }

# The units that plugins write are not part of a build. Each runs a script named start.sh.
own_units() {
  for path in "$units"/trellis*.service "$units"/trellis*.slice; do
    case ${path##*/} in
      "$rollback_unit" | *'*'*) ;;
      *) grep -q '^ExecStart=.*/start\.sh' "$path" || echo "${path##*/}" ;;
    esac
  done
}

arm() {
  rm -rf "$work"
  mkdir -p "$work/units"
  for unit in $(own_units); do cp "$units/$unit" "$work/units/"; done
  cat >"$units/$rollback_unit" <<UNIT
[Unit]
Description=Trellis rollback of an interrupted upgrade
RequiresMountsFor=$prefix
Before=trellis.service trellis-guard.service trellis-secrets.service
ConditionPathExists=$work/armed

[Service]
Type=oneshot
ExecStart=/bin/sh $here/install-upgrade.sh boot

[Install]
WantedBy=multi-user.target
UNIT
  systemctl enable --quiet --no-reload "$rollback_unit"
  sync "$work"/units/* "$work/units" "$units/$rollback_unit" "$units" "$units/multi-user.target.wants"
  printf '%s\n' "${old##*/}" >"$work/armed"
  sync "$work/armed" "$work" "$prefix"
}

point_link_at() {
  ln -sfn "$1/bin/trellis" "$link.new"
  mv -f "$link.new" "$link"
  sync "${link%/*}"
}

# exited UNIT WORD: gives up, quoting the last error that the unit has logged during this switch.
exited() {
  journalctl --sync || :
  error=$(journalctl --quiet --output cat --since "@$started" "_SYSTEMD_UNIT=$1.service" | grep -i error | tail -n 1 | cut -c 1-300)
  give_up "the new $2 exited${error:+: $error}"
}

# await_health PATTERN: waits for a fresh report that matches, and gives up as soon as a new process exits.
await_health() {
  rm -f "$health"
  deadline=$(($(uptime_seconds) + limit_seconds))
  while :; do
    sleep 0.2
    [ -d "/proc/$daemon_pid" ] || exited trellis daemon
    [ -z "$guard_pid" ] || [ -d "/proc/$guard_pid" ] || exited trellis-guard guard
    report=$(cat "$health" 2>/dev/null) || report=
    [ "$report" != cancel ] || give_up 'the upgrade was canceled'
    # shellcheck disable=SC2254
    case $report in ok | $1) return 0 ;; daemon) report='the new guard is not ready' ;; esac
    [ "$(uptime_seconds)" -lt "$deadline" ] ||
      give_up "the health check did not pass within $limit_seconds s: ${report:-the new daemon does not respond}"
  done
}

uptime_seconds() { cut -d . -f 1 /proc/uptime; }

switch_build() {
  home=$prefix/$1
  started=$(date +%s)
  guard_pid=
  label_builds
  arm
  point_link_at "$home"
  timeout "$limit_seconds" sh "$home/share/install.sh" units || give_up 'the new build could not install its systemd units'
  if ! runs_from trellis "$home"; then
    timeout "$limit_seconds" systemctl restart trellis || {
      [ $? != 124 ] || give_up "the new daemon did not start within $limit_seconds s"
      exited trellis daemon
    }
  fi
  daemon_pid=$(main_pid trellis)
  await_health daemon
  timeout "$limit_seconds" "$link" info --json >/dev/null || give_up 'the new `trellis` command cannot reach the daemon'
  timeout "$limit_seconds" systemctl restart trellis-guard || give_up 'the guard could not be restarted'
  guard_pid=$(main_pid trellis-guard)
  await_health ok
  observed_until=$(($(uptime_seconds) + $2))
  while [ "$(uptime_seconds)" -lt "$observed_until" ]; do
    sleep 1
    await_health ok
  done
  (cd "$units" && own_units | xargs sync . multi-user.target.wants)
  # One rename both disarms the rollback and records the previous build.
  if [ "$home" = "$old" ]; then rm "$work/armed"; else mv "$work/armed" "$previous_file"; fi
  sync "$work" "$prefix"
  drop_unused_builds
}

# restore_old REASON: restores the link and the units. REASON applies unless the switch has recorded one.
restore_old() {
  [ -e "$work/armed" ] || exit 0
  set +e
  [ -s "$work/failure" ] || printf '%s\n' "$1" >"$work/failure"
  say "rolling back to ${old##*/}: $(cat "$work/failure")"
  point_link_at "$old" || exit 1
  for unit in $(own_units); do
    [ -e "$work/units/$unit" ] || { systemctl disable --quiet --no-reload "$unit"; rm -f "${units:?}/$unit"; }
  done
  cp "$work"/units/* "$units/"
  (cd "$units" && own_units | xargs sync . "$work/failure")
  systemctl daemon-reload
  rm "$work/armed"
  sync "$work"
}

case ${1-} in
  switch) switch_build "$2" "$3" ;;
  revert)
    restore_old 'the switch was interrupted'
    for unit in trellis-guard trellis; do
      runs_from "$unit" "$old" || timeout 30 systemctl restart "$unit" ||
        runs_from "$unit" "$old" || systemctl kill --kill-who main --signal KILL "$unit"
    done
    ;;
  boot)
    restore_old 'the host rebooted during the switch'
    # A unit file that was only partly written has kept systemd from scheduling these.
    systemctl start --no-block trellis-guard trellis
    ;;
  *) fail 2 'this script is run by `trellis upgrade`' ;;
esac
