/** The restic commands behind backups, retention, checks and lists. */
import { stat } from 'node:fs/promises';
import { fieldsOf, numberOr, textOr } from '../../../crdt/facts/fact-fields.ts';
import { defaultRetention } from '../../../crdt/kinds/backup.ts';
import type { Retention } from '../../../crdt/objects.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { findProgram } from '../../shared/find-program.ts';
import { isOlder } from '../../../daemon/system/packages.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import type { BackupResult, BackupRow, InitResult, PasswordTest } from '../answers.ts';
import {
  backupDataOf,
  formatDataVersion,
  parseDataVersion,
  type DataVersion,
} from '../data-version.ts';
import { failure, problemOf } from './errors.ts';
import { incompleteCode, type Restic, type ResticOptions } from './restic.ts';

/** restic itself shows no more than 10 digits of a repository's ID. */
const idChars = 16;

export interface Origin {
  readonly clusterId: string;
  readonly env: string;
}

interface Snapshot {
  readonly id: string;
  readonly time: string;
  readonly tags: readonly string[];
}

/** Returns the tags that all backups of a storage share, or those of the cluster's own backup if `storage` is null. */
function tagsOf({ clusterId, env }: Origin, storage: string | null): string {
  const subject = storage === null ? 'cluster-backup' : `storage=${storage}`;
  return `trellis,${subject},cluster=${clusterId},env=${env}`;
}

/** All hosts use one name, so that restic finds the previous backup whichever host made it. */
function backupArgs(origin: Origin, storage: string | null): readonly string[] {
  const host = `trellis-${origin.clusterId.slice(0, 8)}`;
  return ['backup', '--json', '--cleanup-cache', '--host', host, '--tag', tagsOf(origin, storage)];
}

function messageIn(line: string): Readonly<Record<string, unknown>> {
  return line.startsWith('{') && line.endsWith('}') ? fieldsOf(JSON.parse(line)) : {};
}

export async function backUp(
  restic: Restic,
  origin: Origin,
  subject: { readonly storage: string; readonly directory: string; readonly data: DataVersion },
  options: ResticOptions,
): Promise<Pick<BackupResult, 'id' | 'files' | 'bytes' | 'addedBytes'>> {
  const { storage, directory, data } = subject;
  let summary: Readonly<Record<string, unknown>> = {};
  const onLine = (line: string): void => {
    const message = messageIn(line);
    if (message['message_type'] === 'summary') summary = message;
    const [done, all] = [numberOr(message['bytes_done']), numberOr(message['total_bytes'])];
    if (done > 0) options.progress?.(`read ${formatBytes(done)} of ${formatBytes(all)}`);
  };
  // restic does not record the owner and mode of the directory itself.
  const { uid, gid, mode } = await stat(directory);
  const root = `root=${uid}:${gid}:${(mode & 0o7777).toString(8)}`;
  const { code, stderr } = await restic.runAllowing(
    [incompleteCode],
    [...backupArgs(origin, storage), '--tag', `${root},data=${formatDataVersion(data)}`, '.'],
    { ...options, onLine, cwd: { path: directory, as: `${origin.env}/${storage}` } },
  );
  const id = textOr(summary['snapshot_id']).slice(0, 8);
  if (id === '') throw failure('other', 'restic reported no snapshot', 'try again');
  // A service may delete files from a live directory. Error number 2 is ENOENT.
  const unread = stderr
    .split('\n')
    .filter(
      (line) => line.includes('"message_type":"error"') && !/"Err":2\b|no such file/.test(line),
    );
  if (code === incompleteCode && unread.length > 0) {
    // Without its tags, the snapshot is never taken for the latest backup and displaces no complete one.
    await restic.run(['tag', '--set', 'trellis-incomplete', id], options);
    const file = JSON.stringify(textOr(messageIn(unread[0]!)['item']).slice(-150));
    throw failure('other', `restic could not read ${file}`, "check the host's disk");
  }
  return {
    id,
    files: numberOr(summary['total_files_processed']),
    bytes: numberOr(summary['total_bytes_processed']),
    addedBytes: numberOr(summary['data_added']),
  };
}

export async function storeClusterBackup(restic: Restic, origin: Origin, options: ResticOptions) {
  const args = [...backupArgs(origin, null), '--stdin', '--stdin-filename', 'cluster.backup'];
  await restic.run(args, options);
}

interface Expiry {
  readonly storage: string | null;
  readonly keep?: Retention | undefined;
  /** Whether a backup with the storage's name may be removed. By default, all may. */
  readonly isOwn?: (backup: BackupRow) => boolean;
}

/** Removes the backups that `keep` does not cover, and returns their number. It does not wait for locks. */
export async function expire(
  restic: Restic,
  origin: Origin,
  { storage, keep = {}, isOwn = () => true }: Expiry,
  options: ResticOptions,
): Promise<number> {
  const rules = Object.entries(Object.keys(keep).length === 0 ? defaultRetention : keep);
  const preview = ['forget', '--dry-run', '--no-lock', '--json', '--group-by='];
  const kept = rules.map(([rule, n]) => `--keep-${rule}=${n}`);
  const output = await restic.run([...preview, '--tag', tagsOf(origin, storage), ...kept], options);
  const line = output.split('\n').find((one) => one.startsWith('[{')) ?? '[]';
  const [group] = JSON.parse(line) as { remove: readonly Snapshot[] | null }[];
  const expired = (group?.remove ?? []).filter((one) => rowsOf(restic, origin, one).some(isOwn));
  if (expired.length === 0) return 0;
  const ids = expired.map(({ id }) => id);
  await restic.run(['forget', '--prune', ...ids], { ...options, lockWaitMs: 0 });
  return ids.length;
}

export async function check(restic: Restic, readPercent: number, options: ResticOptions) {
  const read = readPercent === 100 ? '--read-data' : `--read-data-subset=${readPercent}%`;
  const onLine = (line: string): void => {
    const [, percent, unit] = /^\[.*\] +(\d+)\.\d+% .* (packs|snapshots)/.exec(line) ?? [];
    if (percent !== undefined) options.progress?.(`checked ${percent}% of the ${unit}`);
  };
  await restic.run(['check', read], { ...options, onLine });
}

/** Lists the backups, newest first. */
export async function list(
  restic: Restic,
  origin: Origin,
  options: ResticOptions,
): Promise<readonly BackupRow[]> {
  const output = await restic.run(['snapshots', '--json', '--no-lock', '--tag=trellis'], options);
  const snapshots = JSON.parse(output) as readonly Snapshot[] | null;
  const rows = (snapshots ?? []).flatMap((one) => rowsOf(restic, origin, one));
  return rows.toSorted((a, b) => b.at.localeCompare(a.at));
}

/** Returns no row for a snapshot that is not a backup. */
function rowsOf(
  restic: Restic,
  origin: Origin,
  { id, time, tags }: Snapshot,
): readonly BackupRow[] {
  // Anyone who has the password can write tags.
  const tag = (name: string): string | null =>
    tags.find((one) => new RegExp(`^${name}=[\\w:-]{1,96}$`).test(one))?.split('=')[1] ?? null;
  const [storage, cluster, env] = [tag('storage'), tag('cluster') ?? '', tag('env') ?? ''];
  if (storage === null && !tags.includes('cluster-backup')) return [];
  const isOwn = cluster === origin.clusterId && env === origin.env;
  const [repository, at] = [restic.repository.name, new Date(time).toISOString()];
  const root = tag('root');
  const row = { id: id.slice(0, 8), repository, storage, at, cluster, env, isOwn, root };
  const data = parseDataVersion(tag('data') ?? '');
  return [data === null ? row : { ...row, data: backupDataOf(data) }];
}

/** Takes no lock, so that a full or read-only repository works too. If a prune removes needed data, restic fails. */
export async function restoreTo(restic: Restic, id: string, dir: string, options: ResticOptions) {
  const version = (await findProgram('restic'))?.version ?? '0';
  // restic removes the attributes that a backup lacks, which SELinux forbids for its label.
  const labels = isOlder(version, '0.18') ? [] : ['--exclude-xattr', 'security.selinux'];
  await restic.run(['restore', '--no-lock', ...labels, id, '--target', dir], options);
}

function open(restic: Restic, options: ResticOptions): Promise<string> {
  return restic.run(['cat', 'config', '--no-lock'], { timeoutMs: 120_000, ...options });
}

/** Returns the first digits of the repository's ID, or null if the location has no repository. */
export async function identify(restic: Restic, options: ResticOptions): Promise<string | null> {
  try {
    const config = await open(restic, options);
    const id = /"id": *"([0-9a-f]{64})"/.exec(config)?.[1];
    if (id === undefined) throw failure('other', 'restic reported no repository ID', 'try again');
    return id.slice(0, idChars);
  } catch (error) {
    if (problemOf(error) === 'missing' || problemOf(error) === 'unmounted') return null;
    throw error;
  }
}

/** Creates a repository, or opens it if it exists. One that is full or read-only can still be restored from. */
export async function initialize(
  restic: Restic,
  options: ResticOptions,
): Promise<Omit<InitResult, 'host'>> {
  if ((await identify(restic, options)) === null) {
    options.progress?.('creating the repository');
    await restic.run(['init'], options);
    return { isNew: true, warnings: [] };
  }
  // Taking a lock writes to the repository.
  const warnings = await restic.run(['cat', 'config'], { ...options, lockWaitMs: 0 }).then(
    () => [],
    (error: unknown) => [`the repository can be read but not written: ${reasonOf(error)}`],
  );
  return { isNew: false, warnings };
}

export async function testPassword(restic: Restic, options: ResticOptions): Promise<PasswordTest> {
  try {
    await open(restic, options);
    return 'accepted';
  } catch (error) {
    if (problemOf(error) === 'password') return 'rejected';
    if (problemOf(error) === 'missing') return 'absent';
    throw error;
  }
}

/** Adds a password and tests it. The previous ones keep working, so that no undo or restore ends at a dead one. */
export async function addKey(
  restic: Restic,
  password: string,
  options: ResticOptions,
): Promise<void> {
  await restic.run(['key', 'add'], { ...options, input: Buffer.from(`${password}\n`) });
  await open(restic.withPassword(password), options);
}
