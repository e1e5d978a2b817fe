#!/bin/sh
set -e

@INSTALLER@

# Removes what `trellis leave` would have removed. The programs are gone by now. Volumes and storage are kept.
remove_services() {
  host=$(cut -d ' ' -f 1 "$state/host.id")
  if containers=$(docker ps -aq --filter 'name=^/?trellis-' --filter "label=trellis.host=$host"); then
    for container in $containers; do docker stop "$container" && docker rm "$container"; done >/dev/null
    docker network prune --force --filter "label=trellis.host=$host" >/dev/null
  else
    say "could not list the containers; remove those with the label trellis.host=$host yourself"
  fi
  remove_chains "TRELLIS-[A-Z0-9]*-$(printf %.8s "$host")"
  remove_names
  say 'if the cluster has other hosts, run this on one of them: trellis host remove NAME'
}

# Removes the service names and their addresses. /etc/hosts may be a mount point, so it is rewritten in place.
remove_names() {
  mark="trellis $(printf %.8s "$host")"
  if grep -q "^# end $mark" /etc/hosts; then
    sed "/^# begin $mark/,/^# end $mark/d" /etc/hosts >"$state/hosts" && cat "$state/hosts" >/etc/hosts
  fi
  address=$(sed -n 's/.*"virtualAddress": *"\([0-9.]*\)".*/\1/p' "$state/plugins/names/applied.json")
  [ -n "$address" ] || return 0
  ip route flush table local dev lo src "$address"
  ip address flush dev lo to "$address/32"
}

# remove_chains PATTERN: deletes the matching iptables chains, after their rules and the jumps to them.
remove_chains() {
  for table in nat filter; do
    rules=$(iptables -w -t "$table" -S 2>/dev/null)
    {
      printf '%s\n' "$rules" | sed -n "s/^-A \(.* -j $1\)\$/-D \1/p"
      printf '%s\n' "$rules" | sed -n "s/^-N \($1\)\$/-F \1/p"
      printf '%s\n' "$rules" | sed -n "s/^-N \($1\)\$/-X \1/p"
    } | xargs -r -L 1 iptables -w -t "$table"
  done
}

purge() {
  if [ -d "$prefix" ]; then
    # A bundle was installed after the package was removed. The state and the enabled units are now the bundle's.
    find /var/lib/systemd/deb-systemd-helper-enabled -name 'trellis*' -delete
    say "$state is kept, because the installation in $prefix uses it"
    return 0
  fi
  deb-systemd-helper purge @UNITS@ >/dev/null
  [ ! -e "$state/cluster.json" ] || remove_services
  stop_service
  stop_servers
  stop_balancer
  rm -rf --one-file-system "$state" "$run" "$etc"
}

# The check that `prerm` ran counts only if the package was removed just now, as by the same apt command.
refuse_data_loss() {
  [ -e "$state/cluster.json" ] && [ ! -d "$prefix" ] || return 0
  [ -z "$(find "$state" -maxdepth 1 -name safe-to-purge -mmin -10)" ] || return 0
  if [ -e "$state/safe-to-purge" ] || [ ! -e "$state/sole-copies.txt" ]; then
    say 'this host is still a member of its cluster, and may have the only copy of some data'
  else
    cat "$state/sole-copies.txt" >&2
  fi
  [ "${TRELLIS_FORCE_PURGE-}" = 1 ] ||
    fail 1 "$state was not purged; install the package again and run \`trellis leave\`, or go ahead anyway with: TRELLIS_FORCE_PURGE=1 apt purge trellis"
}

case $1 in
  remove)
    rm -rf /var/cache/trellis
    [ ! -d /run/systemd/system ] || systemctl --system daemon-reload >/dev/null || true
    ;;
  purge)
    [ -d "$prefix" ] || refuse_mounts "$state" "$etc"
    refuse_data_loss
    # A step that fails must not prevent the others, or leave the package half purged.
    purge || true
    ;;
esac
