/**
 * Detects contradictory container settings, such as custom networks combined with another container's network, an
 * address outside its subnet, or two services with the same address. The same rules check desired-state files and the
 * result of merging concurrent configuration changes.
 */
import { compareText } from '../codec.ts';
import type { ContainerSettings } from './container-settings.ts';
import type { Service } from '../objects.ts';
import { joinedIn, joiningFields } from './shared-namespaces.ts';

export interface ContainerError {
  /** The name of the service. */
  readonly service: string;
  /** The field name as written in a file. */
  readonly field: string;
  readonly words: string;
}

type FieldError = Omit<ContainerError, 'service'>;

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
  const own = services
    .filter(hasCheckedSettings)
    .flatMap((service) =>
      [
        ...modeErrors(service),
        ...addressErrors(service),
        ...joiningFields.flatMap((field) => joinErrors(service, field, { byName, isElsewhere })),
      ].map((fault) => ({ ...fault, service: service.name })),
    );
  return [...own, ...disagreements(services)].toSorted(
    (a, b) => compareText(a.service, b.service) || compareText(a.field, b.field),
  );
}

/** Reports network settings that conflict with the service's `networkMode`, `utsMode` or `internal`. */
function modeErrors(service: Service): FieldError[] {
  const { networkMode, utsMode, internal, networks = {}, ports, health } = service;
  const faults: FieldError[] = [];
  if (utsMode !== undefined && service.hostname !== undefined)
    faults.push({
      field: 'hostname',
      words: "cannot be set with `utsMode: host`, which uses the host's name",
    });
  if (internal === true && Object.keys(networks).length === 0)
    faults.push({
      field: 'internal',
      words: 'requires `networks` so that the service can reach other services',
    });
  if (networkMode === undefined) return faults;
  const other = joinedIn(networkMode);
  const place = other === null ? `\`networkMode: ${networkMode}\`` : `the network of ${other}`;
  for (const field of ['networks', 'addresses', 'subnets', 'internal'] as const)
    if (service[field] !== undefined)
      faults.push({ field, words: 'cannot be combined with `networkMode`; remove one of them' });
  for (const field of ['hostname', 'dns', 'dnsSearch', 'dnsOptions', 'extraHosts'] as const)
    if (other !== null && service[field] !== undefined)
      faults.push({
        field,
        words: `is inherited from ${other}, whose network this service shares; set it there`,
      });
  for (const { name, container, host } of ports) {
    if (networkMode === 'host' && host !== container)
      faults.push({
        field: 'ports',
        words: `port ${name} cannot be remapped with ${place}, where the process listens directly on host port ${container}; write \`host: ${container}\``,
      });
    if (networkMode !== 'host' && host !== undefined)
      faults.push({
        field: 'ports',
        words:
          other === null
            ? `ports cannot be published with ${place}`
            : `publish port ${host} on service ${other} instead`,
      });
  }
  if (networkMode === 'none' && health !== undefined && health.kind !== 'exec')
    faults.push({
      field: 'health',
      words: `cannot connect to the container, which has ${place}; use an \`exec\` health check`,
    });
  return faults;
}

function addressErrors({ addresses = {}, subnets = {}, networks = {} }: Service): FieldError[] {
  const unknown = (field: string, network: string): FieldError => ({
    field,
    words: `refers to network ${network}, which is not listed in \`networks\``,
  });
  const ranges = Object.keys(subnets).filter((network) => networks[network] === undefined);
  return [
    ...ranges.map((network) => unknown('subnets', network)),
    ...Object.entries(addresses).flatMap(([network, address]): FieldError[] => {
      if (networks[network] === undefined) return [unknown('addresses', network)];
      const range = subnets[network];
      if (range === undefined)
        return [
          {
            field: 'addresses',
            words: `${address} requires a subnet for ${network} in \`subnets\``,
          },
        ];
      return isInside(address, range)
        ? []
        : [
            {
              field: 'addresses',
              words: `${address} is outside ${range}, the subnet of ${network}`,
            },
          ];
    }),
  ];
}

/** Validates a setting that joins another service's namespace. Both services must run on the same host. */
function joinErrors(
  service: Service,
  field: (typeof joiningFields)[number],
  known: { byName: ReadonlyMap<string, Service>; isElsewhere: (name: string) => boolean },
): FieldError[] {
  const name = joinedIn(service[field]);
  if (name === null) return [];
  const other = known.byName.get(name);
  if (name === service.name) return [{ field, words: 'refers to the service itself' }];
  if (other === undefined)
    return known.isElsewhere(name) ? [] : [{ field, words: `there is no service named ${name}` }];
  const mode = other[field];
  if (joinedIn(mode) !== null)
    return [
      {
        field,
        words: `${name} itself has \`${field}: ${mode}\`; use that value here too, instead of referring to ${name}`,
      },
    ];
  if (mode === 'host' || mode === 'none')
    return [{ field, words: `${name} has \`${field}: ${mode}\`; use the same value here` }];
  if (field === 'ipcMode' && mode !== 'shareable')
    return [{ field, words: `${name} must have \`ipcMode: shareable\`` }];
  const isTogether = service.follows !== undefined && service.follows === other.follows;
  return isTogether
    ? []
    : [
        {
          field,
          words: `${name} could run on a different host; set \`follows\` to the same storage in both services`,
        },
      ];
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
      faults.push({
        service: name,
        field: 'addresses',
        words: `${address} is already used by ${owner}`,
      });
    }
  }
  return faults;
}

/** Whether an IPv4 address is in a subnet. Always false for other addresses. */
function isInside(address: string, range: string): boolean {
  const [base = '', bits = '32'] = range.split('/');
  const [a, b] = [numberOf(address), numberOf(base)];
  const size = 2 ** (32 - Number(bits));
  return a !== null && b !== null && Math.floor(a / size) === Math.floor(b / size);
}

function numberOf(address: string): number | null {
  const parts = address.split('.').map(Number);
  const isGood = parts.length === 4 && parts.every((part) => part >= 0 && part <= 255);
  return isGood ? parts.reduce((sum, part) => sum * 256 + part, 0) : null;
}
