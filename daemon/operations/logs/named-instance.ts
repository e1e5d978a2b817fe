/** Accepts an instance name in place of a service name, because users copy names such as 'site-0' from `trellis ps`. */
import type { NodeApi } from '../../node-api.ts';
import { instancesOf } from '../hosts/host-rows.ts';
import { serviceNamed } from '../services/named-service.ts';

interface Asked {
  readonly service?: string | undefined;
  readonly instance?: string | undefined;
}

/**
 * If `service` is really an instance name, returns the request with that instance and its service. A service with that
 * name takes precedence.
 */
export function withNamedInstance<T extends Asked>(node: NodeApi, asked: T): T {
  const name = asked.service;
  if (name === undefined || asked.instance !== undefined) return asked;
  if (node.envView().services.has(serviceNamed(node, name))) return asked;
  const all = node.hosts().flatMap((host) => instancesOf(node, host).instances);
  const service = all.find(({ instance }) => instance === name)?.service;
  return service === undefined ? asked : { ...asked, service, instance: name };
}
