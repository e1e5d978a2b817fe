/**
 * Reads a service's `secrets` and `configs`. They are mounted at `/run/secrets/NAME` and `/NAME` unless a target is
 * given. Those that are not stored as secrets are uploaded like other local files.
 */
import { join, type FileNode } from '../file/file-tree.ts';
import { entriesOf, entryOf, itemsOf, nodeAt, scalarText, textIn } from './nodes.ts';
import { extensionKey } from './parse-file.ts';
import { unlessEmpty, type DesiredFields, type ServiceReading } from './reading.ts';
import type { FilePermissions, Packed, ProjectFiles } from './project-files.ts';
import { modeOf } from './file-modes.ts';
import type { DeclaredFile } from './top-files.ts';
import { readableByAll, secretMountOf, type WantedFile } from './secrets/mounts.ts';
import type { SecretMount } from '../files/secrets.ts';
import { compareText } from '../codec.ts';

const directories = { secrets: '/run/secrets', configs: '' } as const;
type Section = keyof typeof directories;

export function carriedFilesOf(service: ServiceReading): DesiredFields {
  const mounts = new Map<string, SecretMount>();
  const carries = (['secrets', 'configs'] as const).flatMap((section) =>
    itemsOf(service.node(section)).flatMap((item): [string, string][] => {
      const wanted = wantedFile(service, section, item);
      if (wanted === null) return [];
      const mount = secretMountOf(service, wanted);
      if (mount !== null) mounts.set(wanted.target, mount);
      const hash = mount === null ? packed(service, wanted) : null;
      return hash === null ? [] : [[wanted.target, hash]];
    }),
  );
  const all = { ...exportedIn(service, 'carries'), ...Object.fromEntries(carries) };
  const keeps = exportedIn(service, 'keeps');
  return {
    carries: unlessEmpty(all),
    keeps: unlessEmpty(keeps),
    secrets: unlessEmpty([...mounts.values()].toSorted((a, b) => compareText(a.secret, b.secret))),
  };
}

/**
 * Reads `x-trellis.carries` or `x-trellis.keeps` from an exported Compose file. `carries` has the hashes of mounted
 * files that are already stored in the cluster, and `keeps` lists those that containers may write to.
 */
function exportedIn(
  service: ServiceReading,
  field: 'carries' | 'keeps',
): Readonly<Record<string, string>> {
  const reported = entriesOf(nodeAt(service.node(extensionKey), field));
  return Object.fromEntries(reported.map(({ key, value }) => [key, scalarText(value) ?? '']));
}

/** Parses one entry of `secrets` or `configs`. Returns null after reporting an error. */
function wantedFile(service: ServiceReading, section: Section, item: FileNode): WantedFile | null {
  const known = ['source', 'target', 'uid', 'gid', 'mode'];
  if (item.kind === 'map') service.fieldsIn(item, section, known);
  const of = (key: string): string | undefined => textIn(item, key);
  const name = scalarText(item) ?? of('source') ?? '';
  if (name === '') {
    const words = 'must refer to an entry in the top-level section of the same name';
    return service.error(item, section, words) ?? null;
  }
  const place = of('target') ?? name;
  const rights: Record<string, number> = {};
  for (const key of ['uid', 'gid', 'mode'] as const) {
    const text = of(key);
    if (text === undefined) continue;
    const value = key === 'mode' ? modeOf(text) : /^\d{1,9}$/.test(text) ? Number(text) : null;
    if (value === null)
      service.error(
        entryOf(item, key)?.at ?? item,
        join(section, key),
        key === 'mode' ? 'must be a file mode such as 0440' : 'must be a number',
      );
    else rights[key] = value;
  }
  const target = place.startsWith('/') ? place : `${directories[section]}/${place}`;
  return { at: item, section, name, target, rights };
}

/** Archives a secret or config for upload to the cluster. Returns its hash, or null after reporting an error. */
function packed(service: ServiceReading, { at, section, name, rights }: WantedFile): string | null {
  const declared = service.project[section].get(name);
  if (declared === undefined) {
    const words = `refers to ${name}, which is not declared in the top-level \`${section}\` section`;
    return service.error(at, section, words) ?? null;
  }
  const made = contentOf(service.project.files, declared, rights);
  if ('hash' in made) return made.hash;
  service.project.errors.add(declared.at, join(section, name), made.refusal);
  return null;
}

function contentOf(files: ProjectFiles, { from }: DeclaredFile, rights: FilePermissions): Packed {
  if ('fault' in from) return { refusal: from.fault };
  if ('text' in from) return files.packText(from.text, { mode: readableByAll, ...rights });
  if (files.kind(from.path) !== 'file') return { refusal: `${from.path}: no such file` };
  const made = files.pack(from.path, rights);
  return 'hash' in made ? made : { refusal: `${from.path} ${made.refusal}` };
}
