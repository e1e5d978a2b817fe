/**
 * Protects the passwords of backup repositories. The vault keeps only two values of a secret, and backups cannot be
 * read without their password, so a password is replaced only by one that opens every repository that uses it.
 */
import type { Edit, LeafPut } from '../../../crdt/document/leaves.ts';
import type { Secret } from '../../../crdt/files/secrets.ts';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import {
  addRepositoryKey,
  repositorySecretsOf,
  testRepositoryPassword,
  type PasswordRequest,
} from '../../backups/service.ts';
import { withheldReason } from '../../reboots/service.ts';
import { vaultHosts } from '../service.ts';
import { envDoc, type NodeApi } from '../../../daemon/node-api.ts';
import { viewAfter } from '../../../daemon/operations/planning/plan-after.ts';

export interface PasswordOptions {
  /** Adds the new password to the repositories that it does not open. */
  readonly addKey?: boolean;
  /** Skips the test. */
  readonly force?: boolean;
}

export interface PasswordChange {
  readonly secret: Pick<Secret, 'name' | 'version'>;
  readonly next: PasswordRequest['password'];
  /** The fields that make the change. */
  readonly puts: readonly LeafPut[];
}

/** The fields that `guardPasswords` lets pass. */
const approved = new WeakSet<LeafPut>();

/** Names the deployed repositories whose password is in a secret. */
function repositoriesLockedBy(node: NodeApi, secret: string): readonly string[] {
  const { repositories = [] } = node.committedPlan()?.inputs ?? {};
  return repositories.flatMap(({ name, passwordSecret }) =>
    passwordSecret === secret ? name : [],
  );
}

/** Names the repositories, including removed ones, by the secret that has their password. */
export function repositoryPasswords(node: NodeApi): ReadonlyMap<string, string> {
  const reader = node.reader(envDoc(node));
  const ids = [...reader.objectIds()].filter((id) => reader.leaf(id, '/kind') === 'repository');
  return new Map(
    ids.map((id) => [String(reader.leaf(id, '/passwordSecret')), String(reader.leaf(id, '/name'))]),
  );
}

/**
 * Throws CONFLICT unless the changes keep all repositories readable. Returns a function that adds the missing keys,
 * which must succeed before the changes are written.
 */
export async function approvePasswords(
  context: OperationContext,
  changes: readonly PasswordChange[],
  { addKey = false, force = false }: PasswordOptions,
): Promise<() => Promise<void>> {
  const missingKeys: { readonly repository: string; readonly change: PasswordChange }[] = [];
  // Such callers can only make a dry run, with which they must not guess passwords.
  if (context.caller.session === null || context.isViewer === true) return () => Promise.resolve();
  for (const change of changes) {
    const { name, version } = change.secret;
    const isTested = version !== undefined && !force;
    for (const repository of isTested ? repositoriesLockedBy(nodeOf(context), name) : []) {
      if (!(await isRejected(context, repository, change))) continue;
      if (!addKey)
        throw new ClusterError('CONFLICT', {
          reason: `secret ${name} is the password of repository ${repository}, which the new value does not open`,
          todo: `to change the repository's password, run \`trellis secret put ${name} --add-key\``,
        });
      missingKeys.push({ repository, change });
    }
    for (const put of change.puts) approved.add(put);
  }
  return async () => {
    for (const { repository, change } of missingKeys) {
      await addRepositoryKey(context, requestOf(context, repository, change));
      context.progress(
        `added the new password to repository ${repository}; keep a copy of it outside the cluster. The previous password works until you remove it with \`restic key remove\``,
      );
    }
  };
}

async function isRejected(
  context: OperationContext,
  repository: string,
  change: PasswordChange,
): Promise<boolean> {
  const { name } = change.secret;
  context.progress(`testing the new value of ${name} with repository ${repository}`);
  try {
    const result = await testRepositoryPassword(context, requestOf(context, repository, change));
    return result === 'rejected';
  } catch (error) {
    const reason = `secret ${name} is the password of repository ${repository}, and the new value cannot be tested: ${reasonOf(error)}`;
    const todo = `if you have a copy of the current password, run \`trellis secret put ${name} --force\``;
    throw new ClusterError('CONFLICT', { reason, todo }, error);
  }
}

/** Sends the new password only to hosts that would receive it anyway. */
function requestOf(
  context: OperationContext,
  repository: string,
  { secret, next }: PasswordChange,
): PasswordRequest {
  const node = nodeOf(context);
  const vault = new Set(vaultHosts(node, context.leases)?.map(({ id }) => id));
  const inputs = node.committedPlan()!.inputs;
  const mayRead: PasswordRequest['mayRead'] = ({ id }) =>
    (vault.has(id) || repositorySecretsOf(inputs, id).includes(secret.name)) &&
    withheldReason(node, id) === null;
  return { repository, password: next, mayRead };
}

/** Rejects any other edit that changes or removes a password, such as an undo, a rollback or a prune. */
export function guardPasswords(context: OperationContext, edit: Edit): Edit {
  const node = nodeOf(context);
  for (const repository of node.committedPlan()?.inputs.repositories ?? []) {
    const secret = node.envView().secrets.get(repository.passwordSecret);
    const puts = edit.puts.filter(({ object }) => object === secret?.id);
    if (secret?.version === undefined || puts.length === 0) continue;
    const { name } = secret;
    const after = viewAfter(node, edit.puts).secrets.get(name);
    if (after === undefined)
      throw new ClusterError('CONFLICT', {
        reason: `secret ${name} cannot be removed, because the backups in repository ${repository.name} cannot be read without it`,
        todo: 'remove the repository first, and keep a copy of its password',
      });
    if (after.version !== secret.version && !puts.some((put) => approved.has(put)))
      throw new ClusterError('CONFLICT', {
        reason: `this would change secret ${name}, which is the password of repository ${repository.name}`,
        todo: `change it first with \`trellis secret rollback ${name}\` or \`trellis secret put ${name}\`, which test the password`,
      });
  }
  return edit;
}
