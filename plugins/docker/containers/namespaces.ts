/**
 * Builds the Docker options for a container's network, PID, IPC and UTS namespaces, each of which is its own, the
 * host's or another container's. No side effects.
 */
import type { ContainerCreateOptions, EndpointSettings, HostConfig } from 'dockerode';
import { hasOwnAddress, joinedIn } from '../../../crdt/containers/shared-namespaces.ts';
import type { DesiredInstance } from '../../api.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

/** A Docker network that connects containers on this host only, and uses Docker's built-in DNS. */
export interface SharedNetwork {
  /** The network's name in the engine. */
  readonly name: string;
  /** The DNS names under which other containers on the network reach the instance. */
  readonly aliases: readonly string[];
  /** The instance's aliases that the engine must not resolve on this network. */
  readonly hiddenAliases?: readonly string[];
  /** The instance's static address on the network. If omitted, the engine assigns one. */
  readonly address?: string;
  /** The subnet that the network must use. If omitted, a free one is chosen. */
  readonly range?: string;
}

export interface NetworkPlace {
  /** The Trellis bridge network, on which every container has a fixed address for forwarding rules. */
  readonly network: string;
  readonly address: string;
  /** The networks that the container shares with others in its project. */
  readonly shared?: readonly SharedNetwork[];
  /** The IDs of the containers whose namespaces it shares, by service. */
  readonly joined?: ReadonlyMap<string, string>;
}

type NetworkOptions = Pick<
  ContainerCreateOptions,
  'Hostname' | 'ExposedPorts' | 'NetworkingConfig'
> & { readonly HostConfig: HostConfig };

/** Builds a container's network options. `bindings` lists the ports that the engine must publish. */
export function networkOptions(
  { ports, settings = {}, sandbox }: Pick<DesiredInstance, 'ports' | 'settings' | 'sandbox'>,
  place: NetworkPlace,
  { hostname, bindings }: { hostname: string; bindings: HostConfig['PortBindings'] },
): NetworkOptions {
  const { networkMode, utsMode } = settings;
  const others = definedFields({
    PidMode: modeOf(settings.pidMode, place),
    IpcMode: modeOf(settings.ipcMode, place),
    UTSMode: utsMode,
  });
  // A container on the host's network uses the host's name unless a hostname is configured.
  const isNamed =
    utsMode === undefined && (networkMode !== 'host' || settings.hostname !== undefined);
  // The hostname, address and ports come from the other container, and the engine rejects them if they are set here.
  if (joinedIn(networkMode) !== null)
    return { HostConfig: { ...others, NetworkMode: modeOf(networkMode, place) } };
  const exposed = ports.map((port) => [`${port.container}/${port.protocol}`, {}] as const);
  const common = {
    ...(isNamed && { Hostname: hostname }),
    ExposedPorts: Object.fromEntries(exposed),
  };
  if (networkMode !== undefined)
    return { ...common, HostConfig: { ...others, NetworkMode: networkMode } };
  const [first] = place.shared ?? [];
  if (!hasOwnAddress(settings) && first !== undefined) {
    const own = first.hiddenAliases?.includes(hostname) === true ? [] : [hostname];
    const aliases = [...new Set([...first.aliases, ...own])];
    return {
      ...common,
      HostConfig: { ...others, NetworkMode: first.name },
      NetworkingConfig: { EndpointsConfig: { [first.name]: endpointOf({ ...first, aliases }) } },
    };
  }
  return {
    ...common,
    HostConfig: { ...others, NetworkMode: place.network, PortBindings: bindings },
    NetworkingConfig: {
      EndpointsConfig: {
        [place.network]: {
          IPAMConfig: { IPv4Address: place.address },
          ...(sandbox && { Aliases: [...sandbox.aliases] }),
        },
      },
    },
  };
}

export function endpointOf({ aliases, address }: SharedNetwork): EndpointSettings {
  return {
    Aliases: [...aliases],
    ...(address === undefined ? {} : { IPAMConfig: { IPv4Address: address } }),
  };
}

/** Converts a namespace mode to the engine's, which refers to another service by the ID of its container. */
function modeOf(mode: string | undefined, { joined }: NetworkPlace): string | undefined {
  const service = joinedIn(mode);
  if (service === null) return mode;
  const id = joined?.get(service);
  if (id === undefined) throw new Error(`cannot find the container of service ${service}`);
  return `container:${id}`;
}
