/** Finds the secrets that a host or operator could read, so that they can be changed after a removal. */
import { pointerOf } from '../../../crdt/document/leaves.ts';
import { shortVersion, type Secret } from '../../../crdt/files/secrets.ts';
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { OperationHooks } from '../../../daemon/operations/operation-hooks.ts';
import { secretsFor } from '../vault/needs.ts';
import { hostStatuses } from '../vault/status.ts';
import { vaultHosts } from '../service.ts';
import { automationSecret } from '../../tokens/service.ts';
import { repositoryPasswords } from './repository-passwords.ts';
import { envDoc, type NodeApi } from '../../../daemon/node-api.ts';
import { findHost } from '../../../daemon/operations/find-host.ts';
import { secretsOfRoles } from '../../../daemon/plan/files/host-secrets.ts';

export interface ExposedSecret extends Secret {
  /** Whether it is the password of a present or removed backup repository, which must not simply be replaced. */
  readonly isPassword: boolean;
}

function withValues(node: NodeApi): readonly ExposedSecret[] {
  const passwords = repositoryPasswords(node);
  return [...node.envView().secrets.values()]
    .filter(({ version }) => version !== undefined)
    .map((secret) => ({ ...secret, isPassword: passwords.has(secret.name) }))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

function readableBy(context: OperationContext, { id }: HostView): readonly ExposedSecret[] {
  const node = nodeOf(context);
  const hasVault =
    vaultHosts(node, context.leases)?.some((host) => host.id === id) === true ||
    hostStatuses(node).some(
      ({ host, isVault, stored }) => host.id === id && (isVault || stored > 0),
    );
  const inputs = node.committedPlan()?.inputs;
  // The host may have been a standby of any project of its roles.
  const earlier = inputs === undefined ? [] : secretsOfRoles(inputs, id);
  const names = new Set([...secretsFor(node, id), ...earlier].map(({ name }) => name));
  return withValues(node).filter(({ name }) => hasVault || names.has(name));
}

/** The setting that lists the versions that a removed host could read. Its roles are deleted with the host. */
function recordPointer(host: string): string {
  return pointerOf('seenBy', host);
}

/** Returns the secrets that still have a value that a removed host could read, or null if there is no record of it. */
function recordedFor(node: NodeApi, host: string): readonly ExposedSecret[] | null {
  const record = node.reader(envDoc(node)).leaf('settings', recordPointer(host));
  if (!Array.isArray(record)) return null;
  const versions = new Set<unknown>(record);
  return withValues(node).filter(({ version = '' }) => versions.has(shortVersion(version)));
}

/** A removed host takes precedence over a new one with the same name. Throws NOT_FOUND or CONFLICT. */
export function secretsSeenBy(context: OperationContext, host: string): readonly ExposedSecret[] {
  const node = nodeOf(context);
  const recorded = recordedFor(node, host);
  if (recorded !== null) return recorded;
  const isMember = node.hosts().some(({ name, liveness }) => name === host && liveness !== 'left');
  if (!isMember && node.formerHosts().some(({ name }) => name === host))
    throw new ClusterError('CONFLICT', {
      reason: `no secrets are recorded for ${host}, because it had none or left the cluster with \`trellis leave\``,
      todo: 'name the secrets to renew; `trellis secret ls` lists them',
    });
  return readableBy(context, findHost(node, host));
}

/** Returns how to replace the token of an automation, or null for any other secret. */
export function tokenAdvice(secret: string): string | null {
  const prefix = automationSecret('token', '');
  if (!secret.startsWith(prefix)) return null;
  return `run \`trellis token rm ${secret.slice(prefix.length)}\`, and then repeat the project's \`git add\` or \`image auto-update\``;
}

/** Tells the operator how to change the secrets. `renewArguments` selects the generated ones. */
export function exposureWarnings(
  reader: string,
  secrets: readonly ExposedSecret[],
  renewArguments?: string,
): readonly string[] {
  const specialAdvice = ({ name, isPassword }: ExposedSecret): string | null =>
    isPassword
      ? `it is the password of a backup repository; change it with \`trellis secret put ${name} --add-key\`, and then remove the old one with \`restic key remove\``
      : tokenAdvice(name);
  const plain = secrets.filter((secret) => specialAdvice(secret) === null);
  const generated = plain.flatMap(({ name, generate }) => (generate === undefined ? [] : name));
  const others = plain.flatMap(({ name, generate }) => (generate === undefined ? name : []));
  const warning = (names: readonly string[], todo: string | null): readonly string[] =>
    names.length === 0 || todo === null
      ? []
      : [
          `${reader} could read ${names.length === 1 ? 'secret' : 'secrets'} ${listed(names, names.length)}: ${todo}`,
        ];
  const put =
    others.length === 1
      ? `\`trellis secret put ${others[0]}\``
      : '`trellis secret put NAME` for each';
  return [
    ...warning(generated, `run \`trellis secret renew ${renewArguments ?? generated.join(' ')}\``),
    ...warning(others, `revoke the old value where it was issued, and run ${put}`),
    ...secrets.flatMap((secret) => warning([secret.name], specialAdvice(secret))),
  ];
}

export const exposureHooks: OperationHooks = {
  beforeHostRemoval: (context, host) => {
    const node = nodeOf(context);
    const { name } = host;
    const secrets = readableBy(context, host);
    if (secrets.length === 0) return { puts: [], warnings: [] };
    // Keep what an earlier host with this name could read.
    const all = [...secrets, ...(recordedFor(node, name) ?? [])];
    const value = [...new Set(all.map(({ version = '' }) => shortVersion(version)))];
    return {
      puts: [{ object: 'settings', pointer: recordPointer(name), value }],
      warnings: exposureWarnings(name, secrets, `--seen-by ${name}`),
    };
  },
};

/** Warns of the secrets that a removed operator could read. */
export function operatorExposure(node: NodeApi, operator: string): readonly string[] {
  return exposureWarnings(operator, withValues(node));
}
