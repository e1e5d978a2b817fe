/** The files of each version: which hosts keep them, their package index, and checking them. */
import { existsSync, readFileSync } from 'node:fs';
import type { Blobs } from '../../api.ts';
import type { Hash } from '../../../crdt/ids.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { type SystemVersion, metalRecords, versionName } from '../records.ts';
import { provisionersOf } from '../netboot/machines.ts';
import type { MirrorRow, PackageChange } from '../answers.ts';
import { latestSystemUpdate } from '../service.ts';
import type { HostView } from '../../../crdt/model.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { recoveryRole } from '../../../daemon/member/blob-replicas.ts';

export interface MirroredPackage {
  readonly name: string;
  readonly version: string;
  readonly hash: Hash;
}

/** Parses an apt index or dpkg's status file, leaving out removed packages. */
export function readPackages(path: string): readonly MirroredPackage[] {
  return readFileSync(path, 'utf8')
    .split('\n\n')
    .flatMap((stanza) => {
      const field = (name: string): string =>
        new RegExp(`^${name}: (.+)$`, 'm').exec(stanza)?.[1] ?? '';
      if (field('Package') === '' || /config-files|not-installed/.test(field('Status'))) return [];
      return { name: field('Package'), version: field('Version'), hash: field('SHA256') as Hash };
    });
}

export async function installedPackages(
  blobs: Blobs,
  { files }: SystemVersion,
): Promise<readonly MirroredPackage[]> {
  return readPackages(await blobs.fetch(files.installed, {}));
}

export function packageChanges(
  before: readonly MirroredPackage[],
  after: readonly MirroredPackage[],
): readonly PackageChange[] {
  const was = new Map(before.map(({ name, version }) => [name, version]));
  const is = new Map(after.map(({ name, version }) => [name, version]));
  return [...new Set([...was.keys(), ...is.keys()])]
    .toSorted()
    .map((name) => ({ name, from: was.get(name) ?? '', to: is.get(name) ?? '' }))
    .filter(({ from, to }) => from !== to);
}

/** The provisioners, the recovery hosts and the host that built a version keep all of its files. */
export function mirrorHosts(node: NodeApi, { builder }: SystemVersion): readonly HostView[] {
  const ids = new Set([builder, ...provisionersOf(node).map(({ host }) => host.id)]);
  return envMembers(node).filter(({ id, roles }) => ids.has(id) || roles.includes(recoveryRole));
}

export function mirroredVersions(node: NodeApi): readonly SystemVersion[] {
  return metalRecords(node.envView()).versions.filter((one) =>
    mirrorHosts(node, one).some(({ id }) => id === node.self.host),
  );
}

/** Yields the boot files and the index, and then, if the index is present by now, the packages. */
export function* filesOfVersion(
  blobs: Blobs,
  { files }: SystemVersion,
): Iterable<{ readonly name: string; readonly hash: Hash }> {
  yield* Object.entries(files).map(([name, hash]) => ({ name, hash }));
  const index = blobs.path(files.Packages);
  if (index !== null && existsSync(index)) yield* readPackages(index);
}

export function systemBlobs(node: NodeApi, blobs: Blobs): readonly Hash[] {
  const updating = Object.values(latestSystemUpdate(node)?.version.files ?? {});
  // A former provisioner may have the only copy, so it keeps its files. Other hosts never fetch iPXE.
  const versions = metalRecords(node.envView()).versions.filter(({ files }) =>
    blobs.has(files['snponly.efi']),
  );
  return [
    ...updating,
    ...versions.flatMap((one) => [...filesOfVersion(blobs, one)].map(({ hash }) => hash)),
  ];
}

/** Fetches the files that this host lacks. With `isThorough`, it also reads those that it has, and replaces damaged ones. */
export async function completeMirror(
  { blobs, member }: HostContext,
  options: { readonly isThorough: boolean; readonly signal: AbortSignal },
): Promise<readonly MirrorRow[]> {
  const rows: MirrorRow[] = [];
  for (const version of mirroredVersions(member.node)) {
    const row = {
      host: selfHost(member.node).name,
      version: versionName(version),
      files: 0,
      repaired: [] as string[],
      missing: [] as string[],
    };
    for (const { name, hash } of filesOfVersion(blobs, version)) {
      row.files++;
      if (blobs.has(hash) && (!options.isThorough || (await blobs.verify(hash).catch(() => false))))
        continue;
      await blobs.fetch(hash, options).then(
        () => row.repaired.push(name),
        () => row.missing.push(name),
      );
    }
    rows.push(row);
  }
  return rows;
}
