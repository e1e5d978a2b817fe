/** Generates the rules about which containers on a host may reach which service. All functions in this module are pure. */
import { compareText } from '../../../crdt/codec.ts';
import type { Service } from '../../../crdt/objects.ts';
import { everyPort, somePort } from '../../../crdt/projects/isolation.ts';
import { definedFields } from '../../../daemon/base/defined.ts';
import type { DesiredFirewall } from '../schema/desired.ts';
import {
  addressOfService,
  isChosen,
  isRestricted,
  numberedPorts,
  restrictedAddresses,
  type FirewallInputs,
} from './firewall-inputs.ts';

export function containerRules(input: FirewallInputs): Pick<DesiredFirewall, 'inside'> {
  const { inputs, isolation, settings } = input;
  const isolated = inputs.services.filter((service) => isolation.covers(service));
  if (isolated.length === 0 && !['declared', 'closed'].includes(settings.policy)) return {};
  const planned = new Set(inputs.services.map(({ name }) => name));
  const own = input.instances
    .filter(({ host, serviceName }) => host === input.self && planned.has(serviceName))
    .map(({ serviceName, slot }) => [`${serviceName}-${slot}`, serviceName] as const)
    .toSorted(([a], [b]) => compareText(a, b));
  const here = new Set(own.map(([, service]) => service));
  const callersHere = (service: Service, port: string): readonly string[] =>
    isolation.callersOf(service, port).filter((name) => here.has(name));
  const callees = numberedPorts(inputs)
    .filter(({ service }) => isRestricted(input, service))
    .map((one) => ({
      service: one.service.name,
      portName: one.port.name,
      protocol: one.port.protocol,
      ...(isChosen(one) ? {} : { number: one.number }),
      container: one.port.container,
      ...definedFields({ address: addressOfService(input, one.service) }),
      callers: callersHere(one.service, one.port.name),
    }));
  const otherPorts = restrictedAddresses(input).map(({ service, address }) => ({
    service: service.name,
    address,
    callers: callersHere(service, everyPort),
  }));
  const containers = isolated
    .filter(({ name }) => here.has(name))
    .map((service) => [service.name, callersHere(service, somePort)] as const);
  return {
    inside: {
      instances: Object.fromEntries(own),
      callees,
      otherPorts,
      ...(isolated.length > 0 && { isolated: Object.fromEntries(containers) }),
    },
  };
}
