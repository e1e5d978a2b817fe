/**
 * Handles writable bind mounts of single files next to a Compose file. Such a file is uploaded to the cluster and then
 * copied into the project's storage, so that changes made by containers persist.
 */
import type { FileNode, Place } from '../file/file-tree.ts';
import { parseStoragePart } from '../containers/mount-text.ts';
import { itemsOf, textIn, scalarText } from './nodes.ts';
import { unlessEmpty, withoutUndefined } from './reading.ts';
import type { ComposeMount, DesiredFields, Named, Project, ServiceReading } from './reading.ts';

/**
 * The directory in a project's storage that contains individually mounted files. They are not put into mounted
 * directories, because a directory only receives its initial contents if it is empty.
 */
export const singleFiles = 'single';

/** Maps the container path of each writable file to its path in the storage. */
export function writtenFiles({ keeps = {} }: DesiredFields): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(keeps as Readonly<Record<string, string>>).flatMap(([target, text]) => {
      const part = parseStoragePart(text);
      return part === null || part.isReadOnly ? [] : [[target, part.part] as const];
    }),
  );
}

/**
 * Decides which read-only mounts of files and directories use the copy in the project's storage: only those that
 * another service of the project writes to, so that the reader sees the changes. All others mount the uploaded original.
 */
export function withWriters(services: readonly Named[]): readonly Named[] {
  const parts = services
    .flatMap(([, { keeps, mounts }]) => [...entriesOf(keeps), ...entriesOf(mounts)])
    .flatMap(([, text]) => parseStoragePart(text) ?? []);
  const written = new Set(parts.filter(({ isReadOnly }) => !isReadOnly).map(({ part }) => part));
  return services.map(([name, fields]): Named => {
    const shared = entriesOf(fields['keeps']).filter(([, text]) =>
      written.has(parseStoragePart(text)?.part ?? ''),
    );
    const directories = new Map(shared.filter(([, text]) => text.startsWith('files/')));
    const files = (entries: Entries): unknown =>
      unlessEmpty(Object.fromEntries(entries.filter(([target]) => !directories.has(target))));
    const mounts = unlessEmpty(
      Object.fromEntries([...entriesOf(fields['mounts']), ...directories]),
    );
    const carries = files(entriesOf(fields['carries']));
    return [name, withoutUndefined({ ...fields, mounts, carries, keeps: files(shared) })];
  });
}

/** Returns a project's mounts, with the read-only directories that `withWriters` has moved to the storage. */
export function withSharedDirectories(project: Project, named: readonly Named[]): ComposeMount[] {
  const fields = new Map(named);
  return project.mounts.map((mount) => {
    const { mounts } = fields.get(project.services.get(mount.service) ?? '') ?? {};
    const isStored = entriesOf(mounts).some(([target]) => target === mount.target);
    return mount.kind === 'upload' && isStored ? { ...mount, kind: 'directory' } : mount;
  });
}

type Entries = readonly (readonly [target: string, text: string])[];

function entriesOf(field: unknown = {}): Entries {
  return Object.entries(field as Readonly<Record<string, string>>);
}

/**
 * Makes single-file mounts read-only, with a warning, for a service that can run on hosts without the project's
 * storage.
 */
export function withoutWriting(service: ServiceReading, fields: DesiredFields): DesiredFields {
  for (const target of writtenFiles(fields).keys())
    service.warn(
      mountAt(service, target),
      'volumes',
      `${target} is not writable in the container because the service can run on several hosts; mount it with \`:ro\` if it is only read`,
    );
  const { keeps: _written, ...others } = fields;
  return others;
}

function mountAt(service: ServiceReading, target: string): Place {
  const isIt = (item: FileNode): boolean => {
    const place = scalarText(item)?.split(':')[1] ?? textIn(item, 'target') ?? '';
    return place.replace(/(?<=.)\/+$/, '') === target;
  };
  return itemsOf(service.node('volumes')).find(isIt) ?? service.at('volumes');
}
