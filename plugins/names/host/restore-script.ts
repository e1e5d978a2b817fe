/**
 * Generates a script and rules that restore service names and ports after a reboot without the daemon. Containers
 * restart automatically with the same addresses, so the last rules are still correct for local instances. Other hosts
 * are only used for services that do not run here, because this host may be isolated. No side effects.
 */
import { keepDomainLine } from '../../../daemon/system/selinux.ts';
import type { RuleSet } from './rules.ts';

export const restoreScriptName = 'restore.sh';
export const restoreRulesName = 'restore.rules';
/** The file with the service addresses, in `ip -batch` format. */
export const restoreRoutesName = 'restore.routes';

/** Generates the POSIX shell script. It may run any number of times, before or after the engine starts. */
export function restoreScript(parts: {
  rules: RuleSet;
  program: string;
  virtualAddress: string;
  /** The bridges over which ports on 127.0.0.1 are forwarded to containers. */
  loopbackBridges: readonly string[];
}): string {
  const { rules, program, virtualAddress, loopbackBridges } = parts;
  const lines = [
    ...rules.jumps.map(({ table, from, to }) =>
      from === 'FORWARD' ? `before_engine ${to}` : `jump ${table} ${from} ${to}`,
    ),
    // Redirect with `exec`. Otherwise the background subshell would keep the script's output open, and the caller would
    // block until Docker has created the bridge.
    ...loopbackBridges.map((name) => `(exec </dev/null >/dev/null 2>&1; loopback ${name}) &`),
  ];
  return `#!/bin/sh
# Written by the trellis daemon: brings service names and ports back at boot without it. Safe to run again.
set -eu
${keepDomainLine}
here=$(CDPATH= cd -- "$(dirname -- "$0")" && pwd)

# jump TABLE FROM TO: once, ahead of the others; chains that this host does not have (DOCKER-USER) are left out.
jump() {
  ${program} -w 5 -t "$1" -S "$2" >/dev/null 2>&1 || return 0
  ${program} -w 5 -t "$1" -C "$2" -j "$3" 2>/dev/null || ${program} -w 5 -t "$1" -I "$2" 1 -j "$3"
}

# before_engine TO: where there is a DOCKER-USER already, what the operator wrote there comes first.
before_engine() {
  ${program} -w 5 -C FORWARD -j DOCKER-USER 2>/dev/null || jump filter FORWARD "$1"
}

# loopback BRIDGE: lets ports of 127.0.0.1 lead to containers, as soon as the engine has made their bridge.
loopback() {
  setting=/proc/sys/net/ipv4/conf/$1/route_localnet
  tries=600
  while [ ! -e "$setting" ] && [ $((tries -= 1)) -gt 0 ]; do sleep 1; done
  echo 1 > "$setting"
}

# The firewall first: no port is to be open for a moment. Without it, services are still worth being reached.
[ ! -r "$here/../firewall/restore.sh" ] || sh "$here/../firewall/restore.sh" || echo 'the firewall rules were not loaded' >&2
[ ! -r "$here/../network/restore.sh" ] || sh "$here/../network/restore.sh" boot || echo 'the private network was not restored' >&2

ip -4 addr show dev lo | grep -q ' ${virtualAddress}/32 ' || ip addr add ${virtualAddress}/32 dev lo scope host
${program}-restore --noflush -w 5 < "$here/${restoreRulesName}"
${lines.join('\n')}
# Last: should one address be refused, all else is there.
[ ! -s "$here/${restoreRoutesName}" ] || ip -force -batch "$here/${restoreRoutesName}"
`;
}
