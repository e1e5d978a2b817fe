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
  say 'if the cluster has other hosts, run this on one of them: trellis host remove NAME'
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

case $1 in
  remove)
    rm -rf /var/cache/trellis
    [ ! -d /run/systemd/system ] || systemctl --system daemon-reload >/dev/null || true
    ;;
  # A step that fails must not prevent the others, or leave the package half purged.
  purge) purge || true ;;
esac
