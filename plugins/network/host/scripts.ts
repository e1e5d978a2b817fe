/** Generates the files from which the tunnel is set up, both by the daemon and at boot without it. No side effects. */
import type { Peer } from '../mesh.ts';
import { aliasBlockOf, probePort, tunnelPort } from '../../../crdt/addresses/tunnel-address.ts';
import { zoneScript } from '../../shared/firewalld-zone.ts';
import { keepDomainLine } from '../../../daemon/system/selinux.ts';
import { routeProtocol } from './routes.ts';

export interface TunnelConfig {
  readonly address: string;
  readonly mtu: number;
  /** `allowed` has the networks that are sent to a peer, sorted and separated by commas. */
  readonly peers: readonly (Omit<Peer, 'id' | 'relay'> & { readonly allowed: string })[];
}

export const keepaliveSeconds = 25;

export function networksOf(address: string): readonly string[] {
  return [`${address}/32`, aliasBlockOf(address)];
}

export function wireguardConfig(privateKey: string, { peers }: TunnelConfig): string {
  const sections = peers.flatMap(({ key, endpoint, allowed }) => [
    `\n[Peer]\nPublicKey = ${key}\nPersistentKeepalive = ${keepaliveSeconds}`,
    ...(endpoint === null ? [] : [`Endpoint = ${endpoint}`]),
    ...(allowed === '' ? [] : [`AllowedIPs = ${allowed}`]),
  ]);
  return [
    `[Interface]\nPrivateKey = ${privateKey}\nListenPort = ${tunnelPort}`,
    ...sections,
    '',
  ].join('\n');
}

function rules(name: string): string {
  return `rule filter FORWARD -i ${name} -o ${name} -j ACCEPT
rule filter INPUT -i ${name} -p udp --dport ${probePort} -j ACCEPT
rule mangle FORWARD -o ${name} -p tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu
# Tailscale marks its packets. It must not use this tunnel, which may itself run over Tailscale. Some kernels lack the match.
rule mangle OUTPUT -o ${name} -p udp -m mark --mark 0x80000/0xff0000 -j DROP || true`;
}

export function restoreScript(name: string, { address, mtu, peers }: TunnelConfig): string {
  const networks = peers.flatMap((peer) => networksOf(peer.address));
  const mark = `proto ${routeProtocol}`;
  return `#!/bin/sh
# Written by Trellis: sets up the private network. Safe to run again.
set -eu
${keepDomainLine}
cd "$(dirname "$0")"

# Without these routes, traffic would take the default route unencrypted whenever the interface is missing.
ip -batch - <<END
${[aliasBlockOf(address), ...networks].map((one) => `route replace unreachable ${one} ${mark} metric 9999`).join('\n')}
END

if ! ip link show ${name} >/dev/null 2>&1; then
  if [ -e start.sh ]; then
    # start.sh runs wireguard-go and then this script. Under systemd it has its own unit.
    [ "\${1-}" != boot ] || [ -d /run/systemd/system ] || setsid sh "$PWD/start.sh" /run/trellis/network </dev/null >/dev/null 2>&1 &
    exit 0
  fi
  ip link add ${name} type wireguard
fi

exec 9<.
flock 9
ip -batch - <<END
address replace ${address}/32 dev ${name}
link set ${name} mtu ${mtu} up
${networks.map((one) => `route replace ${one} dev ${name} src ${address} ${mark}`).join('\n')}
END
# Security modules allow wg to open files only in /etc/wireguard.
[ "$(wg show ${name} listen-port)" = ${tunnelPort} ] || cat wireguard.conf | wg setconf ${name} /dev/stdin

forwarding=/proc/sys/net/ipv4/conf/${name}/forwarding
[ ! -w $forwarding ] || echo 1 >$forwarding
rule() {
  table=$1
  shift
  iptables -w 5 -t "$table" -C "$@" 2>/dev/null || iptables -w 5 -t "$table" -I "$@"
}
${rules(name)}
${zoneScript(name, 'trusted')}
`;
}

export function removeScript(name: string): string {
  return `#!/bin/sh
# Written by Trellis: removes the private network from this host.
cd "$(dirname "$0")" || exit
rm -f restore.sh start.sh wireguard.conf
rule() {
  table=$1
  shift
  iptables -w 5 -t "$table" -D "$@" 2>/dev/null
}
${rules(name)}
! nft -t list table inet firewalld >/dev/null 2>&1 || firewall-cmd -q --zone=trusted --remove-interface=${name}
ip link delete ${name} 2>/dev/null
ip route flush proto ${routeProtocol} && rm remove.sh
`;
}

export function userspaceScript(name: string): string {
  return `#!/bin/sh
# Written by Trellis: starts WireGuard on a kernel that lacks it.
mkdir -p -m 700 "$1"
echo $$ >"$1/wireguard-go.pid"
(
  until wg show ${name} listen-port >/dev/null 2>&1; do
    kill -0 $$ || exit
    sleep 0.1
  done
  sh "$(dirname "$0")/restore.sh"
) &
WG_PROCESS_FOREGROUND=1 exec wireguard-go ${name}
`;
}
