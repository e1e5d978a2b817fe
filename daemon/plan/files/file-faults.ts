/** Files that some host could not make, found before a host tries. Pure. */
import { hasMeta } from '../../../crdt/files/model.ts';
import type { Given } from '../../../crdt/files/model.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { contentOf, ownerFault } from './fill-files.ts';
import { givenToHosts } from './render-files.ts';

/** Sentences for people, each with what is lacking. Every host that may run a service is asked about, since failover needs no plan. */
export function fileFaults(inputs: PlanInputs): readonly string[] {
  const { env, services, configFiles = [], lacking = [] } = inputs;
  const hostsOf = (role: string): readonly PlanHost[] =>
    inputs.hosts.filter(({ roles }) => roles.includes(role));
  const ofServices = services.flatMap(({ given, role, placement }) => {
    if (given === undefined) return [];
    const hosts = hostsOf(role).filter(({ meta }) => hasMeta(meta, placement.where));
    return [
      ...given.files.flatMap((file) => ownerFault(file) ?? []),
      ...faultsOn(hosts, given, env),
    ];
  });
  const ofHosts = configFiles.flatMap(({ name, path, role = '' }) => {
    const given = givenToHosts(inputs).get(name);
    if (given === undefined) return [];
    return 'lack' in given
      ? [`${path} stays as it is: ${given.lack}`]
      : faultsOn(hostsOf(role), given, env);
  });
  return [...new Set([...lacking, ...ofServices, ...ofHosts])];
}

/** Of each file the first host that fails: a template that runs into its limits takes its time on each. */
function faultsOn(hosts: readonly PlanHost[], given: Given, env: string): readonly string[] {
  return given.files.flatMap((file) => {
    for (const { name, meta } of hosts) {
      const content = contentOf(file, given, { env, name, meta });
      if ('fault' in content) return [content.fault];
    }
    return [];
  });
}
