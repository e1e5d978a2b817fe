/** Derives a systemd-networkd `.network` file with a static IPv4 address from an existing one. No side effects. */

/** Contains only validated IP addresses. */
export interface StaticSettings {
  /** With its prefix length. */
  readonly address: string;
  readonly gateway: string | undefined;
  /** If empty, the existing DNS servers are kept. */
  readonly dns: readonly string[];
}

/**
 * Returns the settings of `original` for one interface. `settings` replace its IPv4 addresses, IPv4 default route and
 * DNS servers. Everything else, such as IPv6, VLANs and the MTU, is kept.
 */
export function networkFile(original: string, link: string, settings?: StaticSettings): string {
  const sections = original
    .replaceAll(/^\s*[#;].*$/gm, '')
    .replaceAll('\\\n', ' ')
    .replaceAll(/^\s+|[ \t]+$/gm, '')
    .replaceAll(/^(\w+) *= */gm, '$1=')
    .split(/^(?=\[)/m)
    .filter((section) => !section.startsWith('[Match]'));
  const body = settings === undefined ? sections : withSettings(sections, settings);
  return `[Match]\nName=${link}\n${body.join('').trim()}\n`;
}

function withSettings(sections: readonly string[], settings: StaticSettings): readonly string[] {
  const { address, gateway, dns } = settings;
  const dhcp = [...sections.join('').matchAll(/^DHCP=(.*)/gm)].at(-1)?.[1] ?? 'no';
  const added = [
    '[Network]',
    `DHCP=${/^(yes|true|on|1|both|(ip)?v6)$/.test(dhcp) ? 'ipv6' : 'no'}`,
    `Address=${address}`,
    ...(gateway === undefined ? [] : [`Gateway=${gateway}`]),
    ...dns.map((server) => `DNS=${server}`),
  ];
  const kept = sections.map((section) => {
    if (section.startsWith('[Address]') && /^Address=[^:\n]+$/m.test(section)) return '';
    const isDefaultRoute = !/^Destination=(?!0\.0\.0\.0\/0)/m.test(section);
    if (section.startsWith('[Route]') && isDefaultRoute && !/^Table=/m.test(section))
      return /^Gateway=([\d.]+|_dhcp4?)$/m.test(section) ? '' : section;
    if (!section.startsWith('[Network]')) return section;
    const rest = section.replaceAll(/^(DHCP=.*|(Address|Gateway)=[^:\n]*)$\n?/gm, '');
    return dns.length === 0 ? rest : rest.replaceAll(/^DNS=.*\n?/gm, '');
  });
  return [...kept, `\n${added.join('\n')}`];
}
