/** Converts a service's `secrets`, and the `configs` that contain secret variables, to mounts of stored secrets. */
import type { FileNode } from '../../file/file-tree.ts';
import { mountError } from '../../files/names.ts';
import { secretBytesMax, secretNameError, type SecretMount } from '../../files/secrets.ts';
import type { FilePermissions } from '../project-files.ts';
import type { ServiceReading } from '../reading.ts';
import type { DeclaredFile } from '../top-files.ts';
import type { ProjectSecrets } from './project-secrets.ts';
import { secretMountsOf } from './uses.ts';

export interface WantedFile {
  readonly at: FileNode;
  readonly section: 'secrets' | 'configs';
  readonly name: string;
  readonly target: string;
  readonly rights: FilePermissions;
}

interface Contents {
  /** Null if the stored value is kept. */
  readonly bytes: Uint8Array | null;
  readonly rights: FilePermissions;
}

/** The file mode that Docker gives secrets and configs when the Compose file sets none. */
export const readableByAll = 0o444;

/** Returns null if the entry is not a stored secret, and must be uploaded like any other file. */
export function secretMountOf(service: ServiceReading, wanted: WantedFile): SecretMount | null {
  const { vault, markedConfigs } = service.project;
  const { at, section, name } = wanted;
  const declared = service.project[section].get(name);
  if (vault === null || declared === undefined) return null;
  if (declared.external !== undefined)
    return section === 'secrets' ? externalMount(service, vault, wanted, declared.external) : null;
  const own = section === 'secrets' ? name : `configs.${name}`;
  vault.choices.recordNames([own, name]);
  const choice = vault.choices.choiceFor([own, name]);
  const secret = vault.names.assign(`${section} ${name}`, own);
  const text = 'text' in declared.from ? declared.from.text : '';
  const variable = vault.markers.get(text)?.name;
  const stored = `${service.project.name}.${variable}`;
  const mayKeep = vault.isStored(secret) && vault.options.protectsStored !== true;
  if (variable !== undefined && vault.isStored(stored) && (!mayKeep || stored === secret)) {
    vault.keep(stored);
    return externalMount(service, vault, wanted, stored);
  }
  if (vault.markers.areIn(text)) reportUnfilled(service, wanted, mayKeep);
  const isLikely = section === 'secrets' || markedConfigs.has(name) || vault.isStored(secret);
  const contents = isLikely || choice === 'secret' ? contentsOf(service, declared, secret) : null;
  // A value that only the cluster has cannot be uploaded, whatever the user chose.
  if (contents === null || (choice === 'plain' && contents.bytes !== null)) return null;
  const rights = { ...contents.rights, ...wanted.rights };
  const reason =
    (contents.bytes?.length ?? 0) > secretBytesMax
      ? `it is larger than ${secretBytesMax >> 10} kB`
      : mountFault(wanted.target, rights);
  if (reason === null) {
    vault.values.set(secret, contents.bytes);
    return mountOf(secret, wanted.target, rights);
  }
  const words = `refers to ${name}, which cannot be stored as a secret because ${reason}`;
  if (contents.bytes === null) service.error(at, section, words);
  else
    service.warn(
      at,
      section,
      vault.withPlainHint(`${words}; it is uploaded as a file that every host can read`, name),
    );
  return null;
}

/** Reports an entry that uses a variable whose value only the cluster has. */
function reportUnfilled(service: ServiceReading, wanted: WantedFile, mayKeep: boolean): void {
  const { at, section, name } = wanted;
  const words = `refers to ${name}, which uses a stored secret that cannot be inserted into a file`;
  const secret = `${service.project.name}.${name}`;
  const todo = `store the whole file with \`trellis secret put ${secret}\`, and mount it under \`secrets\` with \`{ external: true, name: ${secret} }\``;
  if (mayKeep) service.warn(at, section, `${words}; the stored file is kept, without any edits`);
  else service.error(at, section, `${words}; ${todo}`);
}

function externalMount(
  service: ServiceReading,
  vault: ProjectSecrets,
  { at, section, name, target, rights }: WantedFile,
  secret: string,
): SecretMount {
  const nameFault = secretNameError(secret);
  const reason = nameFault === null ? mountFault(target, rights) : `its name ${nameFault}`;
  if (reason !== null)
    service.error(at, section, `refers to ${name}, which cannot be mounted because ${reason}`);
  // A secret that `trellis secret put` created must outlive the project.
  if (vault.options.stored[secret] === service.project.name) vault.keep(secret);
  return mountOf(secret, target, rights);
}

/** Returns null if the contents are unavailable, which is reported when the file is uploaded. */
function contentsOf(
  service: ServiceReading,
  { from }: DeclaredFile,
  secret: string,
): Contents | null {
  const { files, vault } = service.project;
  const applied = vault!.isStored(secret) ? vault!.options.keepFrom : undefined;
  const isMissing = (bytes: Uint8Array | null): boolean =>
    applied !== undefined && (bytes?.length ?? 0) === 0;
  if ('fault' in from) return isMissing(null) ? { bytes: null, rights: {} } : null;
  if ('text' in from) {
    const bytes = vault!.bytesOf(from.text);
    return { bytes: isMissing(bytes) ? null : bytes, rights: {} };
  }
  const bytes = files.kind(from.path) === 'file' ? (files.bytes?.(from.path) ?? null) : null;
  if (!isMissing(bytes))
    return bytes && { bytes, rights: files.rights?.(from.path) ?? { mode: 0o644 } };
  const mounts = [applied?.[service.service] ?? {}, ...Object.values(applied ?? {})];
  const before = mounts.flatMap(secretMountsOf).find((mount) => mount.secret === secret);
  return { bytes: null, rights: before === undefined ? {} : rightsOf(before) };
}

function mountFault(
  target: string,
  { mode = 0, uid = 0, gid = 0 }: FilePermissions,
): string | null {
  const fault = mountError(target.replace(/\/$/, '//'));
  if (fault !== null) return `its path ${fault}`;
  if (Math.max(uid, gid) >= 1e9) return 'the ID of its owner has more than 9 digits';
  return mode > 0o777 ? 'its mode has the setuid, setgid or sticky bit' : null;
}

function mountOf(secret: string, file: string, rights: FilePermissions): SecretMount {
  const { mode = readableByAll, uid = 0, gid = 0 } = rights;
  return {
    secret,
    file,
    ...(uid + gid > 0 && { owner: `${uid}:${gid}` }),
    ...(mode !== readableByAll && { mode: mode.toString(8).padStart(4, '0') }),
  };
}

export function rightsOf({ owner = '', mode }: SecretMount): FilePermissions {
  const [uid = 0, gid = 0] = owner.split(':').map((id) => Number(id) || 0);
  return {
    ...(uid > 0 && { uid }),
    ...(gid > 0 && { gid }),
    ...(mode !== undefined && { mode: Number.parseInt(mode, 8) }),
  };
}
