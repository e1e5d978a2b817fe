/** Decides which values each host needs and may receive. */
import { refTo, versionPattern, type SecretRef } from '../../../crdt/files/secrets.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { entryIdOf } from './entry.ts';
import { signOnKeysOf } from '../../oidc/service.ts';
import { credentialsOfHost } from '../credentials.ts';
import type { CommittedPlan, NodeApi } from '../../../daemon/node-api.ts';
import { secretsByRole, secretsOfHost } from '../../../daemon/plan/files/host-secrets.ts';

/** Lists the secrets that a host needs for the committed plan and for logins, including those that have no value yet. */
export function secretsFor(node: NodeApi, host: HostId): readonly SecretRef[] {
  const committed = node.committedPlan();
  const keys = signOnKeysOf(node, host).map(refTo);
  if (committed?.isAccepted !== true) return keys;
  const credentials = credentialsOfHost(node.envView(), committed.inputs, host);
  return [...secretsOfHost(committed.inputs, host), ...credentials.map(refTo), ...keys];
}

export function entriesFor(node: NodeApi, host: HostId): ReadonlyMap<string, SecretRef> {
  const withValue = secretsFor(node, host).filter(({ version }) => version !== '');
  return new Map(withValue.map((secret) => [entryIdOf(secret), secret]));
}

/** The versions that the vault must keep, with the name of each secret and whether any use of it is volatile. */
export type Versions = ReadonlyMap<string, Pick<SecretRef, 'name' | 'isVolatile'>>;

const known = new WeakMap<EnvView, { plan: CommittedPlan | null; versions: Versions }>();

export function versionsInUse(node: NodeApi): Versions {
  const [view, plan] = [node.envView(), node.committedPlan()];
  const cached = known.get(view);
  if (cached?.plan === plan) return cached.versions;
  const declared = [...view.secrets.values(), ...(plan?.inputs.secrets ?? [])];
  const losers = view.secrets.size === 0 ? [] : node.conflicts();
  const all = [
    ...declared.flatMap((one) => [refTo(one), { ...refTo(one), version: one.previous ?? '' }]),
    ...(plan === null ? [] : [...secretsByRole(plan.inputs).values()].flat()),
    // Keep both sides of a conflict, because an operator may choose either.
    ...losers.flatMap(({ object, values }) =>
      declared
        .filter(({ id }) => id === object)
        .flatMap((one) => values.map(({ value }) => ({ ...refTo(one), version: String(value) }))),
    ),
  ].filter(({ version }) => versionPattern.test(version));
  const volatile = new Set(all.flatMap(({ name, isVolatile }) => (isVolatile ? name : [])));
  // A secret becomes persistent again once the plan says so too, even if previous versions of services do not.
  for (const [name, both] of Map.groupBy(declared, (one) => one.name))
    if (both.length === 2 && both.every(({ isVolatile }) => !isVolatile)) volatile.delete(name);
  const versions: Versions = new Map(
    all.map(({ name, version }) => [
      version,
      { name, ...(volatile.has(name) && { isVolatile: true }) },
    ]),
  );
  known.set(view, { plan, versions });
  return versions;
}
