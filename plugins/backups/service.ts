/** What the backups plugin offers to other plugins and to `restore/`. */
import type { HostId } from '../../crdt/ids.ts';
import type { HostView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import type { PluginKey } from '../api.ts';
import { type PasswordTest, type BackupRow } from './answers.ts';
import { parseCredentials, parsePassword } from './credentials.ts';
import { callWithSecrets } from './operations/forward.ts';
import type { Restic, ResticOptions } from './restic/restic.ts';
import { secretsOf, type RepositorySpec } from './schema/kind.ts';
import { parseLocation, unverifiedHost, type Location } from './schema/location.ts';
import { lackingLast } from './tasks/identity.ts';
import { identityOf, tasksOf, backupHosts, taskStates } from './tasks/status.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { type Storage } from '../../crdt/objects.ts';
import { refuse } from '../../daemon/base/errors.ts';

export const backupsKey: PluginKey<Backups> = 'backup-repositories';

export interface Backups {
  /** Returns restic for a repository of the committed plan. Rejects if this host finds none or another one there. */
  open(repository: string, options: ResticOptions): Promise<Restic>;
  /** Stores the cluster's backup, and removes old ones of this cluster. Call it on a vault host, which has every secret. */
  storeClusterBackup(repository: string, file: Uint8Array, signal: AbortSignal): Promise<void>;
}

/** Names the secrets of the repositories that the storage of a host's roles is backed up to. */
export function repositorySecretsOf(inputs: PlanInputs, host: HostId): readonly string[] {
  const { repositories = [], storage = [], hosts } = inputs;
  if (repositories.length === 0) return [];
  const roles = hosts.find(({ id }) => id === host)?.roles ?? [];
  const used = new Set(
    storage.map(({ role, backup }) => roles.includes(role) && backup?.repository),
  );
  return repositories.filter(({ name }) => used.has(name)).flatMap(secretsOf);
}

/** Returns the first of the hosts that is not known to lack a repository, or else the first. */
export function hostWithRepository(
  node: NodeApi,
  name: string,
  hosts: readonly HostView[],
): HostView | undefined {
  const task = tasksOf(node).find(({ repository }) => repository.name === name);
  return task ? lackingLast(identityOf(node, task.repository), hosts)[0] : hosts[0];
}

/** Returns the hosts of the repositories whose servers do not have to prove their identity. */
export function unverifiedRepositoryHosts(
  repositories: readonly RepositorySpec[],
): readonly string[] {
  return repositories.flatMap((one) => unverifiedHost(one) ?? []);
}

export function repositoriesUsing(
  repositories: Iterable<RepositorySpec>,
  secret: string,
): readonly RepositorySpec[] {
  return [...repositories].filter((one) => secretsOf(one).includes(secret));
}

/** Returns why a value does not suit a repository that uses the secret, or null. */
export function repositorySecretError(
  { name, url, passwordSecret }: RepositorySpec,
  secret: string,
  text: string,
): string | null {
  const { kind } = parseLocation(url) as Location;
  const parsed = secret === passwordSecret ? parsePassword(text) : parseCredentials(kind, text);
  return 'env' in parsed ? null : `repository ${name} uses secret ${secret}, so ${parsed.fault}`;
}

export interface PasswordRequest {
  readonly repository: string;
  /** The password, or the version under which the vault has it. */
  readonly password: { readonly secretValue: string } | { readonly version: string };
  readonly mayRead: (host: HostView) => boolean;
}

export function testRepositoryPassword(
  context: OperationContext,
  { repository, password, mayRead }: PasswordRequest,
): Promise<PasswordTest> {
  const call = callOf('repository/test-password', { name: repository, ...password });
  return callWithSecrets(context, call, mayRead);
}

export function addRepositoryKey(
  context: OperationContext,
  { repository, password, mayRead }: PasswordRequest,
): Promise<null> {
  if (!('secretValue' in password)) throw new Error('a new key needs the password itself');
  const call = callOf('repository/add-key', { name: repository, ...password });
  return callWithSecrets(context, call, mayRead);
}

export interface OpenBackup {
  readonly row: BackupRow;
  readonly bytes: number;
  writeTo(directory: string, signal: AbortSignal): Promise<void>;
}

/** Finds a backup of a storage in the storage's own repository. `from` is an ID or `latest`. */
export async function openBackup(
  { backups, node }: { readonly backups: Backups; readonly node: NodeApi },
  storage: Storage,
  from: string,
  options: ResticOptions,
): Promise<OpenBackup> {
  const { name, backup } = storage;
  if (backup === undefined)
    refuse(`${name} has no backups`, 'add a `backup` section to its `x-trellis` settings');
  const [{ list }, { chooseBackup }, { backupBytes, writeBackup }] = await Promise.all([
    import('./restic/actions.ts'),
    import('./restore/target.ts'),
    import('./restore/contents.ts'),
  ]);
  const restic = await backups.open(backup.repository, options);
  const row = chooseBackup(
    { backups: await list(restic, node, options), unreadable: [] },
    name,
    from,
  );
  return {
    row,
    bytes: await backupBytes(restic, row.id, options),
    writeTo: (directory, signal) => writeBackup(restic, row, directory, { ...options, signal }),
  };
}

/** Returns when a storage's last good backup was made, or 0, and the hosts that can read it, best first. */
export function lastBackupOf(
  node: NodeApi,
  storage: Storage,
  nowMs: number,
): { readonly atMs: number; readonly hosts: readonly HostView[] } {
  const state = taskStates(node, nowMs).find(
    ({ task }) => task.kind === 'backup' && task.storage.id === storage.id,
  );
  if (state === undefined) return { atMs: 0, hosts: [] };
  const identity = identityOf(node, state.task.repository);
  return { atMs: state.goodMs, hosts: backupHosts(node, storage, identity) };
}
