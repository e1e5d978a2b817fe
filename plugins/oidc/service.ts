/** Tells the secrets plugin which hosts log people in. */
import type { HostId } from '../../crdt/ids.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { isRented } from '../../crdt/rented-hosts.ts';
import { isWitness } from '../../crdt/witness-hosts.ts';
import { oidcSecretPrefix } from './schema.ts';

/** Any host may serve the web UI. Witnesses and rented hosts are less trusted, and get no keys. */
export function signsForPeople(host: Parameters<typeof isWitness>[0]): boolean {
  return !isWitness(host) && !isRented(host);
}

export function oidcSecretsOf(
  { secrets }: EnvView,
  { hosts }: PlanInputs,
  host: HostId,
): readonly string[] {
  if (!hosts.some((one) => one.id === host && signsForPeople(one))) return [];
  return [...secrets.keys()].filter((name) => name.startsWith(oidcSecretPrefix));
}
