/**
 * Handles ports that an image exposes but its service does not list. They are reachable only at the service's IP
 * address. Hosts do not publish them, and no warning is raised if nothing listens on them, because many images expose
 * more ports than they use.
 */
import type { Service, ServicePort, ImageEntry } from '../objects.ts';

/**
 * The maximum number of exposed ports that are recorded per image; the lowest are kept. Some images, such as VoIP
 * relays, expose thousands.
 */
const imagePortsMax = 32;

/** Returns the valid ports, such as '5432/tcp', in a list, sorted by number. Other items are ignored. */
export function readImagePorts(value: unknown): readonly string[] {
  if (!Array.isArray(value)) return [];
  const ports = (value as readonly unknown[]).filter(isImagePort);
  return [...new Set(ports)]
    .toSorted((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10) || (a < b ? -1 : 1))
    .slice(0, imagePortsMax);
}

export function portsInConfig(config: Uint8Array): readonly string[] {
  const { config: parsed } = JSON.parse(new TextDecoder().decode(config)) as {
    config?: { ExposedPorts?: Readonly<Record<string, unknown>> | null } | null;
  };
  return readImagePorts(Object.keys(parsed?.ExposedPorts ?? {}));
}

/**
 * Returns the ports that an image exposes but its service does not list. They get the names that Compose ports would
 * get, such as 'p80', so that a port keeps its cluster-internal port number if it is listed later.
 */
export function imagePortsOf(
  service: Pick<Service, 'ports'>,
  image: Pick<ImageEntry, 'ports'> | undefined,
): readonly ServicePort[] {
  return (image?.ports ?? []).flatMap((text): ServicePort[] => {
    const container = Number.parseInt(text, 10);
    const protocol = text.endsWith('/udp') ? 'udp' : 'tcp';
    const name = `p${container}${protocol === 'tcp' ? '' : '-udp'}`;
    const isKnown = service.ports.some(
      (port) => port.name === name || (port.container === container && port.protocol === protocol),
    );
    return isKnown ? [] : [{ name, container, protocol, expose: 'members' }];
  });
}

function isImagePort(value: unknown): value is string {
  if (typeof value !== 'string' || !/^[1-9]\d{0,4}\/(tcp|udp)$/.test(value)) return false;
  return Number.parseInt(value, 10) <= 65_535;
}
