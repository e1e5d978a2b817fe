/** Decides at which address this host reaches the services of another host. */
import { sharesMachine, hostTopic } from '../../crdt/facts/host-fact.ts';
import {
  noTunnel,
  reaches,
  sendsThroughTunnel,
  tunnelTopic,
  type TunnelFact,
} from '../../crdt/facts/tunnel-fact.ts';
import type { HostView } from '../../crdt/model.ts';
import type { PlanningOptions } from './planning-options.ts';
import type { DesiredView } from '../../plugins/api.ts';
import type { HostPath } from './render/render-input.ts';

type Sources = Pick<PlanningOptions, 'self' | 'hosts' | 'envView' | 'factOf'>;

/** The lookup returns null while there is no usable address. With encryption on, it never falls back to plain text. */
export function hostPaths(options: Sources): (host: HostView) => HostPath | null {
  const plain = ({ address }: HostView): HostPath | null =>
    address === null ? null : { hostAddress: address };
  const self = options.hosts().find(({ id }) => id === options.self);
  if (self === undefined || !sendsThroughTunnel(options.envView().encryption)) return plain;
  const hostFact = ({ node }: HostView) => options.factOf?.(hostTopic, node)?.value;
  const [own, ownHost] = [tunnelOf(options, self), hostFact(self)];
  return (host) => {
    // Containers and forwarding rules use only IPv4.
    if (host.id === self.id && host.address?.includes(':') === true && own.address !== null)
      return { hostAddress: own.address };
    if (host.id === self.id || sharesMachine(ownHost, hostFact(host))) return plain(host);
    const theirs = tunnelOf(options, host);
    const { address } = theirs;
    if (address === null || own.address === null || address === own.address) return null;
    // If only one direction is blocked, only the receiving end notices.
    const isWorking = reaches(own, host.id) && reaches(theirs, self.id);
    return { hostAddress: address, tunnel: isWorking ? 'working' : 'broken' };
  };
}

export function desiredTunnel(options: Sources, self: HostView): Pick<DesiredView, 'tunnel'> {
  const { encryption: stage = 'off' } = options.envView();
  const { address } = tunnelOf(options, self);
  if (stage === 'off' || address === null) return {};
  const pairs = options
    .hosts()
    .map((host) => [tunnelOf(options, host).address ?? '', host.address] as const);
  return {
    tunnel: { stage, address, advertised: Object.fromEntries(pairs.filter(([own]) => own !== '')) },
  };
}

function tunnelOf(options: Sources, { node }: HostView): TunnelFact {
  return options.factOf?.(tunnelTopic, node)?.value ?? noTunnel;
}
