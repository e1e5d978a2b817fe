/** Finds the secrets that a plan gives to each role. All functions in this module are pure. */
import type { SecretRef } from '../../../crdt/files/secrets.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { previousVersionsOf } from '../rollout/rollout-records.ts';
import { givenToHosts } from './render-files.ts';
import { isReplicaHost } from '../../../crdt/replica-hosts.ts';

/** Lists a plan's services, followed by the previous versions that a rollout or rollback may still run. */
export function allServiceVersions({ services, changes = [] }: PlanInputs): readonly Service[] {
  const roles = new Map(services.map(({ id, role }) => [id, role]));
  const previous = changes.flatMap(previousVersionsOf).map(({ former }) => former);
  // A previous version runs on the hosts of the service's current role.
  return [...services, ...previous.map((one) => ({ ...one, role: roles.get(one.id) ?? one.role }))];
}

type SecretUse = Pick<Service, 'role' | 'follows'> & {
  readonly given?: { readonly secrets?: readonly SecretRef[] | undefined } | undefined;
};

const usesOf = memoized((inputs: PlanInputs): readonly SecretUse[] => {
  const ofFiles = (inputs.configFiles ?? []).flatMap(({ name, role = '' }) => {
    const given = givenToHosts(inputs).get(name);
    return given === undefined || 'lack' in given ? [] : { role, given };
  });
  return [...allServiceVersions(inputs), ...ofFiles];
});

export const secretsByRole = memoized(
  (inputs: PlanInputs): ReadonlyMap<string, readonly SecretRef[]> => {
    const uses = Map.groupBy(usesOf(inputs), ({ role }) => role);
    return new Map(
      [...uses].map(([role, all]) => [role, all.flatMap(({ given }) => given?.secrets ?? [])]),
    );
  },
);

export function rolesOfHost({ hosts }: PlanInputs, host: HostId): readonly string[] {
  return hosts.find(({ id }) => id === host)?.roles ?? [];
}

/** Lists the secrets of the services and files of a host's roles. The host may have had any of them. */
export function secretsOfRoles(inputs: PlanInputs, host: HostId): readonly SecretRef[] {
  return rolesOfHost(inputs, host).flatMap((role) => secretsByRole(inputs).get(role) ?? []);
}

/** Lists the secrets of a host's files and of every service that could fail over to it, so that failover never waits. */
export function secretsOfHost(inputs: PlanInputs, host: HostId): readonly SecretRef[] {
  const elsewhere = new Set(
    (inputs.storage ?? []).flatMap(({ id, name }) => (isReplicaHost(inputs, id, host) ? [] : name)),
  );
  if (elsewhere.size === 0) return secretsOfRoles(inputs, host);
  const roles = rolesOfHost(inputs, host);
  return usesOf(inputs)
    .filter(({ role, follows = '' }) => roles.includes(role) && !elsewhere.has(follows))
    .flatMap(({ given }) => given?.secrets ?? []);
}
