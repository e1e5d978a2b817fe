/** Replaces `host: auto` in a file with a port from `ports.range`. */
import { isPrivateAddress, publicAddressesOf } from '../../../crdt/addresses/public-address.ts';
import { freeNumber, isInRange } from '../../../crdt/addresses/numbers.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { autoPort } from '../../../crdt/kinds/ports.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { membersOf } from '../mesh.ts';
import { formatPortRange } from '../schema.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

/** A port keeps its number for as long as that is in the range. */
export function allocatePorts(file: DesiredFile, node: NodeApi): DesiredFile {
  if (!file.services.some(({ ports }) => ports?.some(({ host }) => host === autoPort))) return file;
  const { portRange, services, sites } = node.envView();
  const taken = new Set([
    ...[...services.values(), ...file.services].flatMap(({ ports = [] }) =>
      ports.map(({ host }) => host),
    ),
    ...[...sites.values(), ...(file.sites ?? [])].map(({ name }) =>
      Number(/:(\d+)/.exec(name)?.[1]),
    ),
  ]);
  const hasPublicAddress = membersOf(node).some(
    (host) =>
      publicAddressesOf(host).length > 0 ||
      [host.address ?? [], host.fact?.addresses ?? []].flat().some((one) => !isPrivateAddress(one)),
  );
  const allocate = (service: string, port: string): number => {
    const but = `port ${port} of service ${service} has \`host: auto\`, but`;
    if (portRange === undefined)
      refuse(`${but} there is no port range`, 'run `trellis env set ports.range 30000-30999`');
    const current = services.get(service)?.ports.find(({ name }) => name === port)?.host;
    if (isInRange(portRange, current)) return current;
    if (!hasPublicAddress)
      refuse(
        `${but} no host has a public address`,
        'run `trellis host set HOST public-address=ADDRESS`',
      );
    const number = freeNumber(`${service}/${port}`, taken, portRange);
    if (number === null)
      refuse(
        `${but} all of ${formatPortRange(portRange)} is in use`,
        'widen it with `trellis env set ports.range`',
      );
    taken.add(number);
    return number;
  };
  return {
    ...file,
    services: file.services.map((service) => ({
      ...service,
      ...(service.ports && {
        ports: service.ports.map((port) =>
          port.host === autoPort ? { ...port, host: allocate(service.name, port.name) } : port,
        ),
      }),
    })),
  };
}
