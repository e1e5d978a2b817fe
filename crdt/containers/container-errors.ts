/**
 * Detects contradictory container settings, such as custom networks combined with another container's network, an
 * address outside its subnet, or two services with the same address. The same rules check desired-state files and the
 * result of merging concurrent configuration changes.
 */
import { compareText } from '../codec.ts';
import type { ContainerSettings } from './container-settings.ts';
import type { Service } from '../objects.ts';
import { joinedIn, joiningFields } from './shared-namespaces.ts';
import { ipv4Number } from '../addresses/networks.ts';

export interface ContainerError {
  readonly service: string;
  readonly field: string;
  readonly words: string;
}

type Report = (field: string, words: string) => void;

/** Whether a service has any network or namespace setting that must be checked for contradictions. */
export function hasCheckedSettings(service: ContainerSettings): boolean {
  return concerned.some((field) => service[field] !== undefined);
}

const concerned = [...joiningFields, 'utsMode', 'internal', 'addresses', 'subnets'] as const;

/**
 * Returns the contradictory container settings of the services, sorted by service and field. `isElsewhere` reports
 * whether a service that is not in `services` exists anyway.
 */
export function containerErrors(
  services: readonly Service[],
  isElsewhere: (name: string) => boolean = () => false,
): readonly ContainerError[] {
  const byName = new Map(services.map((service) => [service.name, service]));
  const faults: ContainerError[] = [];
  for (const service of services.filter(hasCheckedSettings)) {
    const report: Report = (field, words) => faults.push({ field, words, service: service.name });
    checkModes(service, report);
    checkAddresses(service, report);
    for (const field of joiningFields) {
      const words = joinError(service, field, { byName, isElsewhere });
      if (words !== null) report(field, words);
    }
  }
  return [...faults, ...disagreements(services)].toSorted(
    (a, b) => compareText(a.service, b.service) || compareText(a.field, b.field),
  );
}

function checkModes(service: Service, report: Report): void {
  const { networkMode, utsMode, internal, networks = {}, ports, health } = service;
  if (utsMode !== undefined && service.hostname !== undefined)
    report('hostname', "cannot be set with `utsMode: host`, which uses the host's name");
  if (internal === true && Object.keys(networks).length === 0)
    report('internal', 'requires `networks` so that the service can reach other services');
  if (networkMode === undefined) return;
  const other = joinedIn(networkMode);
  const place = other === null ? `\`networkMode: ${networkMode}\`` : `the network of ${other}`;
  for (const field of ['networks', 'addresses', 'subnets', 'internal'] as const)
    if (service[field] !== undefined)
      report(field, 'cannot be combined with `networkMode`; remove one of them');
  for (const field of ['hostname', 'dns', 'dnsSearch', 'dnsOptions', 'extraHosts'] as const)
    if (other !== null && service[field] !== undefined)
      report(field, `is inherited from ${other}, whose network this service shares; set it there`);
  for (const { name, container, host } of ports) {
    if (networkMode === 'host' && host !== container)
      report(
        'ports',
        `port ${name} cannot be remapped with ${place}, where the process listens directly on host port ${container}; write \`host: ${container}\``,
      );
    if (networkMode !== 'host' && host !== undefined)
      report(
        'ports',
        other === null
          ? `ports cannot be published with ${place}`
          : `publish port ${host} on service ${other} instead`,
      );
  }
  if (networkMode === 'none' && health !== undefined && health.kind !== 'exec')
    report(
      'health',
      `cannot connect to the container, which has ${place}; use an \`exec\` health check`,
    );
}

function checkAddresses(
  { addresses = {}, subnets = {}, networks = {} }: Service,
  report: Report,
): void {
  const unlisted = (network: string): string =>
    `refers to network ${network}, which is not listed in \`networks\``;
  for (const network of Object.keys(subnets))
    if (networks[network] === undefined) report('subnets', unlisted(network));
  for (const [network, address] of Object.entries(addresses)) {
    const range = subnets[network];
    if (networks[network] === undefined) report('addresses', unlisted(network));
    else if (range === undefined)
      report('addresses', `${address} requires a subnet for ${network} in \`subnets\``);
    else if (!isInside(address, range))
      report('addresses', `${address} is outside ${range}, the subnet of ${network}`);
  }
}

/** Validates a setting that joins another service's namespace. Both services must run on the same host. */
function joinError(
  service: Service,
  field: (typeof joiningFields)[number],
  known: { byName: ReadonlyMap<string, Service>; isElsewhere: (name: string) => boolean },
): string | null {
  const name = joinedIn(service[field]);
  if (name === null) return null;
  if (name === service.name) return 'refers to the service itself';
  const other = known.byName.get(name);
  if (other === undefined)
    return known.isElsewhere(name) ? null : `there is no service named ${name}`;
  const mode = other[field];
  if (joinedIn(mode) !== null)
    return `${name} itself has \`${field}: ${mode}\`; use that value here too, instead of referring to ${name}`;
  if (mode === 'host' || mode === 'none')
    return `${name} has \`${field}: ${mode}\`; use the same value here`;
  if (field === 'ipcMode' && mode !== 'shareable')
    return `${name} must have \`ipcMode: shareable\``;
  if (service.follows !== undefined && service.follows === other.follows) return null;
  return `${name} could run on a different host; set \`follows\` to the same storage in both services`;
}

/** Reports conflicting subnets and duplicate addresses among services that share a network. */
function disagreements(services: readonly Service[]): ContainerError[] {
  const ranges = new Map<string, { readonly service: string; readonly range: string }>();
  const owners = new Map<string, string>();
  const faults: ContainerError[] = [];
  for (const { name, subnets = {}, addresses = {} } of services.toSorted((a, b) =>
    compareText(a.name, b.name),
  )) {
    for (const [network, range] of Object.entries(subnets)) {
      const first = ranges.get(network) ?? { service: name, range };
      ranges.set(network, first);
      if (first.range === range) continue;
      const words = `${range} differs from the subnet that service ${first.service} sets for network ${network}: ${first.range}`;
      faults.push({ service: name, field: 'subnets', words });
    }
    for (const [network, address] of Object.entries(addresses)) {
      const key = `${network} ${address}`;
      const owner = owners.get(key) ?? name;
      owners.set(key, owner);
      if (owner === name) continue;
      const words = `${address} is already used by ${owner}`;
      faults.push({ service: name, field: 'addresses', words });
    }
  }
  return faults;
}

/** Whether an IPv4 address is in a subnet. Always false for other addresses. */
function isInside(address: string, range: string): boolean {
  const [base = '', bits = '32'] = range.split('/');
  const [a, b] = [ipv4Number(address), ipv4Number(base)];
  const size = 2 ** (32 - Number(bits));
  return a !== null && b !== null && Math.floor(a / size) === Math.floor(b / size);
}
