/** Collects the state of the cluster, and writes it to a backup file. */
import { createReadStream, statSync } from 'node:fs';
import { carriedBlobs } from '../../crdt/containers/carried-blobs.ts';
import type { LeafSource } from '../../crdt/document/leaf-source.ts';
import { pointerOf, type LeafPut } from '../../crdt/document/leaves.ts';
import { blobsOf } from '../../crdt/files/model.ts';
import { isAtOrBelow } from '../../crdt/files/names.ts';
import { isHeld } from '../../crdt/held-hosts.ts';
import { hex, type Hash } from '../../crdt/ids.ts';
import { firstLevel } from '../../crdt/levels.ts';
import { firstOf } from '../../crdt/listed.ts';
import { ClusterError, reasonOf, refuse } from '../../daemon/base/errors.ts';
import { referencedBlobs } from '../docker/images/manifest.ts';
import { vaultKey } from '../secrets/service.ts';
import type { BackupAnswer } from './answers.ts';
import { writeArchive } from './archive.ts';
import { countsOf, type Contents } from './contents.ts';
import { awaitedHosts } from './restored-hosts.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { envDoc, type NodeApi } from '../../daemon/node-api.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import { isoTime } from '../../daemon/base/format-time.ts';
import { ensureBlob } from '../../daemon/member/blob-replicas.ts';
import { totpRequirement } from '../../daemon/trust/second-factor.ts';
import type { RosterAccess } from '../../daemon/trust/roster-access.ts';
import { imageOf } from '../../crdt/stored-images.ts';

/** Settings that describe the hosts or the operation of this cluster, and would be wrong in another. */
const localSettings = [
  '/acks',
  '/approvals',
  '/frozen',
  '/hosts',
  '/lb/adopted',
  '/machines',
  '/needs',
  '/picks',
  '/reboots/acks',
  '/restored',
  '/upgrade',
  '/voters',
];
const imageSettings = ['/images', '/exposed', '/pushed'];

export interface BackupOptions {
  readonly file: string;
  readonly images: boolean;
  /** Set if the backup displaces earlier ones, which may have the last copy of a lost secret. */
  readonly isRotated?: true;
}

export async function createBackup(
  context: HostContext,
  { file, images, isRotated }: BackupOptions,
  signal: AbortSignal,
): Promise<BackupAnswer> {
  const { member, blobs, clock } = context;
  const { node, roster } = member;
  const vault = context.find(vaultKey)!;
  // Everything is read before the first `await`, so that the backup shows one moment.
  const view = node.envView();
  const { values, lost } = vault.exportValues();
  if (isRotated && lost.length > 0)
    refuse(
      `no vault host has the value of ${firstOf(lost)}, so the earlier backups are not replaced`,
      `run \`trellis secret put ${lost[0]}\`, or remove the secret`,
    );
  const readers = vault.readers();
  const state: Omit<Contents, 'blobs'> = {
    cluster: node.clusterName,
    env: node.env,
    level: view.needs ?? firstLevel,
    createdMs: clock.wallMs(),
    fields: fieldsOf(node.reader(envDoc(node)), images),
    totpRequirement: totpRequirement(node.reader('cluster')),
    operators: operatorsOf(roster),
    hosts: [...envMembers(node), ...awaitedHosts(node)]
      .filter(({ meta }) => !isHeld(meta))
      .map(({ name, roles, meta }) => ({ name, roles: [...roles], meta })),
    secrets: [...values],
    omitted: omissions(node, images, lost),
  };
  const roots = [
    ...[...view.services.values()].flatMap(carriedBlobs),
    ...blobsOf(view.configFiles.values()),
    ...(images ? [...view.images.values()].map(({ manifest }) => manifest) : []),
  ];
  for (const hash of new Set(roots))
    await ensureBlob(blobs, hash, signal).catch((error: unknown) => {
      const reason = `cannot back up an uploaded file or image: ${reasonOf(error)}`;
      throw new ClusterError('CONFLICT', { reason, todo: 'or apply its project again' }, error);
    });
  const pathOf = (hash: string): string => blobs.path(hash as Hash) ?? '';
  const sizes = [...referencedBlobs(blobs, roots)].map((hash) => ({
    hash,
    sizeBytes: statSync(pathOf(hash)).size,
  }));
  const operators = readers.operators.flatMap(({ name, publicKey, sealed }) =>
    sealed === undefined ? [] : { name, publicKey, sealed },
  );
  const backup = {
    header: { cluster: node.clusterName, clusterId: node.clusterId, operators },
    recipients: readers.keys,
    contents: { ...state, blobs: sizes },
    readBlob: (hash: string) => createReadStream(pathOf(hash)),
  };
  const read = await writeArchive(file, backup, signal);
  return {
    file,
    sizeBytes: statSync(file).size,
    createdAt: isoTime(read.createdMs),
    counts: countsOf(read),
    operators: operators.map(({ name }) => name).toSorted(),
    omitted: read.omitted,
  };
}

/** Returns the fields of each object that has not been deleted, and then the settings. */
export function fieldsOf(reader: LeafSource, hasImages: boolean): string[] {
  const putsOf = (object: LeafPut['object']): LeafPut[] =>
    [...reader.leaves(object)].map(([pointer, value]) => ({ object, pointer, value }));
  const objects = [...reader.objectIds()].flatMap((id) => {
    if (reader.leaf(id, '/deleted') === true) return [];
    const pointer = pointerOf(String(reader.leaf(id, '/kind')), String(reader.leaf(id, '/name')));
    const index = { object: 'names', pointer, value: reader.leaf('names', pointer) } as const;
    return [[...putsOf(id), index]];
  });
  const skipped = hasImages ? localSettings : [...localSettings, ...imageSettings];
  const settings = putsOf('settings').filter(
    ({ pointer }) => !skipped.some((start) => isAtOrBelow(pointer, start)),
  );
  return [...objects, settings].map((puts) => JSON.stringify(puts));
}

function omissions(node: NodeApi, hasImages: boolean, lost: readonly string[]): string[] {
  const view = node.envView();
  const used = [...view.services.values()].flatMap(
    (one) => imageOf(one, view.images)?.reference ?? [],
  );
  const line = (what: string, names: Iterable<string>, more: string): string[] => {
    const all = [...new Set(names)].toSorted();
    return all.length === 0 ? [] : [`${what} (${firstOf(all)}): ${more}`];
  };
  return [
    'the data of storage and volumes, the history, and certificates from ACME',
    ...line(
      'stored images',
      hasImages ? [] : used,
      'hosts will pull them from their registries, unless the backup is made with --images',
    ),
    ...line(
      'uploaded certificates',
      Object.keys(view.siteSettings?.certificates ?? {}),
      'upload them again with `trellis cert put`',
    ),
    ...line(
      'the values of per-host secrets',
      [...view.secrets.values()].flatMap(({ name, isPerHost }) => (isPerHost ? name : [])),
      'new hosts get new values',
    ),
    ...line('values that no vault host has', lost, 'set them with `trellis secret put`'),
    ...line(
      'other environments',
      node.environments().filter((env) => env !== node.env),
      'back up each on one of its hosts',
    ),
  ];
}

function operatorsOf(roster: RosterAccess): Contents['operators'] {
  return roster.operators().map(({ name, publicKey, sealed, totp, isToken, expiresAt, group }) => {
    const rights = roster
      .rightsOf(hex(publicKey))
      .map(({ env, ...right }) => (env === null ? right : { ...right, env }));
    if (!isToken) return { name, publicKey, sealed, rights, ...(totp && { totp }) };
    return {
      name,
      publicKey,
      rights,
      isToken,
      ...(expiresAt && { expiresAt }),
      ...(group && { group }),
    };
  });
}
