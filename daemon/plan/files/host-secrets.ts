/** Finds the secrets that a plan gives to each role. All functions in this module are pure. */
import type { SecretRef } from '../../../crdt/files/secrets.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { previousVersionsOf } from '../rollout/rollout-records.ts';
import { givenToHosts } from './render-files.ts';

/** Lists a plan's services, followed by the previous versions that a rollout or rollback may still run. */
export function allServiceVersions({ services, changes = [] }: PlanInputs): readonly Service[] {
  const roles = new Map(services.map(({ id, role }) => [id, role]));
  const previous = changes.flatMap(previousVersionsOf).map(({ former }) => former);
  // A previous version runs on the hosts of the service's current role.
  return [...services, ...previous.map((one) => ({ ...one, role: roles.get(one.id) ?? one.role }))];
}

export const secretsByRole = memoized(
  (inputs: PlanInputs): ReadonlyMap<string, readonly SecretRef[]> => {
    const ofFiles = (inputs.configFiles ?? []).flatMap(({ name, role = '' }) => {
      const given = givenToHosts(inputs).get(name);
      return given === undefined || 'lack' in given ? [] : { role, given };
    });
    const uses = Map.groupBy([...allServiceVersions(inputs), ...ofFiles], ({ role }) => role);
    return new Map(
      [...uses].map(([role, all]) => [role, all.flatMap(({ given }) => given?.secrets ?? [])]),
    );
  },
);

export function rolesOfHost({ hosts }: PlanInputs, host: HostId): readonly string[] {
  return hosts.find(({ id }) => id === host)?.roles ?? [];
}

/** Lists the secrets of a host's services and files. It includes all services of its roles, so that failover never waits. */
export function secretsOfHost(inputs: PlanInputs, host: HostId): readonly SecretRef[] {
  return rolesOfHost(inputs, host).flatMap((role) => secretsByRole(inputs).get(role) ?? []);
}
