/** firewalld has its own nftables table, which rejects packets that iptables rules accept. */

/** Returns shell lines that add an interface to a zone until firewalld stops, unless it already has a zone. */
export function zoneScript(name: string, zone: 'trusted' | 'docker'): string {
  return `if zones=$(nft -t list table inet firewalld 2>/dev/null) && ! echo "$zones" | grep -q '"${name}"'; then
  firewall-cmd -q --zone=${zone} --add-interface=${name} || echo 'could not add ${name} to a firewalld zone' >&2
fi`;
}
