/** Lets a site take over ports, such as 80, that its own service publishes on the load balancer hosts. */
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import type { Service, ServicePort } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { inSameProject } from '../../../crdt/projects/ownership.ts';
import { listenPorts, resolveSites, balancersOf, type ResolvedSite } from '../schema/resolve.ts';
import { hostTakenBy } from '../plan/site-warnings.ts';

export function portsToTake(
  one: ResolvedSite,
  service: Service,
  hosts: readonly PlanHost[],
): readonly ServicePort[] {
  const balancers = balancersOf(one, hosts);
  return service.ports.filter((port) =>
    listenPorts(one).some(
      (number) => hostTakenBy({ ...service, ports: [port] }, number, balancers) !== undefined,
    ),
  );
}

/** Builds the writes that unpublish ports. The service keeps listening on them inside its container. */
export function unpublishPuts(service: Service, ports: readonly ServicePort[]): readonly LeafPut[] {
  return ports
    .flatMap(({ name, expose }) => [
      pointerOf('ports', name, 'host'),
      ...(expose === 'public' ? [pointerOf('ports', name, 'expose')] : []),
      ...(service.publish?.[name] === undefined ? [] : [pointerOf('publish', name)]),
    ])
    .map((pointer) => ({ object: service.id, pointer, value: null }));
}

/**
 * Removes from a file the published ports that a site defined elsewhere has taken over, so that applying the file does
 * not take them back from the site.
 */
export function withoutTakenPorts(file: DesiredFile, inputs: PlanInputs | undefined): DesiredFile {
  if (inputs?.sites === undefined) return file;
  const sites = Map.groupBy(resolveSites(inputs), ({ site }) => site.service);
  const services = file.services.map((declared) => {
    const { ports = [], publish = {} } = declared;
    const published = ports.map(
      (port) => ({ protocol: 'tcp', expose: 'members', ...port }) as const,
    );
    const taken = new Set(
      (sites.get(declared.name) ?? []).flatMap((one) => {
        if (one.service === null || inSameProject(one.service, one.site)) return [];
        const service = { ...one.service, ports: published, publish };
        return portsToTake(one, service, inputs.hosts).map(({ name }) => name);
      }),
    );
    if (taken.size === 0) return declared;
    return {
      ...declared,
      ports: ports.map((port) => {
        const { host: _host, expose: _expose, ...unpublished } = port;
        return taken.has(port.name) ? unpublished : port;
      }),
      publish: Object.fromEntries(Object.entries(publish).filter(([name]) => !taken.has(name))),
    };
  });
  return { ...file, services };
}
