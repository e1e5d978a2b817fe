/**
 * Handles ports that a service does not list, but that its image exposes or a site names. They are reachable only at
 * the service's IP address. Hosts do not publish them, and no warning is raised if nothing listens on them, because many
 * images expose more ports than they use.
 */
import { parseAuthUrl } from '../addresses/auth-url.ts';
import { memoized } from '../memoized.ts';
import type { Service, ServicePort, ImageEntry } from '../objects.ts';
import { hostServiceOf } from './host-services.ts';

/** The first feature level at which a site can name a port that its service does not declare. */
export const sitePortsLevel = 9;

export interface SiteBackend {
  readonly service: string;
  readonly port?: string | undefined;
  readonly forwardAuth?: string | undefined;
}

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
 * Returns the ports that a service does not list, but that its image exposes or one of `sites` names by number. They get
 * the names that Compose ports would get, such as 'p80', so that a port keeps its cluster-internal port number if it is
 * listed later.
 */
export function unlistedPortsOf(
  service: Pick<Service, 'name' | 'image' | 'ports' | 'networkMode'>,
  image: Pick<ImageEntry, 'ports'> | undefined,
  sites?: readonly SiteBackend[],
): readonly ServicePort[] {
  const named = sites && takesSitePorts(service) ? portsOfSites(sites).get(service.name) : [];
  return [...new Set([...(image?.ports ?? []), ...(named ?? [])])].flatMap(
    (text): ServicePort[] => {
      const container = Number.parseInt(text, 10);
      const protocol = text.endsWith('/udp') ? 'udp' : 'tcp';
      const name = `p${container}${protocol === 'tcp' ? '' : '-udp'}`;
      const isKnown = service.ports.some(
        (port) =>
          port.name === name || (port.container === container && port.protocol === protocol),
      );
      return isKnown ? [] : [{ name, container, protocol, expose: 'members' }];
    },
  );
}

/** The ports of a service without a network of its own are those of a whole machine, which no site may open. */
export function takesSitePorts({
  image,
  networkMode,
}: Pick<Service, 'image' | 'networkMode'>): boolean {
  return networkMode !== 'host' && hostServiceOf(image) === null;
}

/** Returns the ports, such as '80/tcp', that sites name by number, sorted for each service. */
const portsOfSites = memoized((sites: readonly SiteBackend[]): ReadonlyMap<string, string[]> => {
  const backends = sites.flatMap((site): SiteBackend[] => [
    site,
    parseAuthUrl(site.forwardAuth) ?? site,
  ]);
  return new Map(
    [...Map.groupBy(backends, ({ service }) => service)].map(([service, all]) => [
      service,
      all
        .map(({ port }) => `${port}/tcp`)
        .filter(isImagePort)
        .toSorted(),
    ]),
  );
});

function isImagePort(value: unknown): value is string {
  if (typeof value !== 'string' || !/^[1-9]\d{0,4}\/(tcp|udp)$/.test(value)) return false;
  return Number.parseInt(value, 10) <= 65_535;
}
