/**
 * The inputs for generating one host's firewall, and the service ports that they define. All functions in this module
 * are pure.
 */
import { serviceAddressOf } from '../../../crdt/addresses/service-address.ts';
import { unlistedPortsOf } from '../../../crdt/containers/image-ports.ts';
import type { FirewallSettings } from '../schema/settings.ts';
import type { ClusterId } from '../../../crdt/ids.ts';
import type { Service, ServicePort } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import type { Isolation } from '../../../crdt/projects/isolation.ts';
import type { RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import type { DesiredTunnel } from '../../api.ts';
import { imageOf } from '../../../crdt/stored-images.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isRoutable } from '../../../daemon/plan/render/render-settings.ts';

export interface FirewallInputs extends Pick<RenderContext, 'self' | 'hosts' | 'listeners'> {
  readonly clusterId: ClusterId;
  readonly advertise: string;
  readonly settings: FirewallSettings;
  readonly inputs: PlanInputs;
  readonly isolation: Isolation;
  /** Each service's index into the list of service IP addresses; see `EnvView`. */
  readonly addresses: ReadonlyMap<string, number> | undefined;
  /** Instances that are running, planned or about to start. May contain duplicates. */
  readonly instances: readonly Pick<Placement, 'serviceName' | 'slot' | 'host'>[];
  readonly tunnel?: DesiredTunnel | undefined;
  /** The names of the services that are reachable on undeclared ports. */
  readonly withOtherPorts?: ReadonlySet<string>;
  readonly facts: RenderContext['facts'];
}

/** Whether only its callers may connect to a service. */
export function isRestricted({ settings, isolation }: FirewallInputs, service: Service): boolean {
  return ['declared', 'closed'].includes(settings.policy) || isolation.covers(service);
}

export function addressOfService(
  { clusterId, addresses }: FirewallInputs,
  { name }: Service,
): string | undefined {
  const place = addresses?.get(name);
  return place === undefined ? undefined : serviceAddressOf(clusterId, place);
}

/** Returns the restricted services whose whole address is filtered, not only their declared ports. */
export function restrictedAddresses(
  input: FirewallInputs,
): readonly { readonly service: Service; readonly address: string }[] {
  return input.inputs.services.flatMap((service) => {
    const address = addressOfService(input, service);
    const isFiltered =
      input.isolation.covers(service) ||
      (input.withOtherPorts?.has(service.name) === true && isRestricted(input, service));
    return isFiltered && address !== undefined ? { service, address } : [];
  });
}

export interface NumberedPort {
  readonly service: Service;
  readonly port: ServicePort;
  /** The port's key, in the form '<service>/<port>'. */
  readonly key: string;
  readonly number: number;
}

/**
 * Returns the service ports that have forwarding rules, including those that only an image or a site names, sorted
 * by port number.
 */
export const numberedPorts = memoized((inputs: PlanInputs): readonly NumberedPort[] => {
  const numbers = new Map(inputs.numbers);
  const ports = inputs.services.filter(isRoutable).flatMap((service) =>
    [
      ...service.ports,
      ...unlistedPortsOf(service, imageOf(service, inputs.images), inputs.sites),
    ].flatMap((port) => {
      const key = `${service.name}/${port.name}`;
      const number = numbers.get(key);
      return number === undefined ? [] : [{ service, port, key, number }];
    }),
  );
  return ports.toSorted((a, b) => a.number - b.number);
});

/**
 * Whether a service publishes a port under the same number that hosts use to reach it within the cluster. External
 * clients then use that number too, so the firewall must not restrict it to cluster members.
 */
export function isChosen({ service, port, number }: NumberedPort): boolean {
  const reach = service.publish?.[port.name];
  return port.host === number && (reach === undefined || reach === 'cluster');
}
