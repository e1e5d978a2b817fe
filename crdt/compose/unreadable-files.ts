/**
 * Warns about secrets and configs that a service's user cannot read, since they keep the owner and mode of their source
 * file.
 */
import { itemsOf, textIn, scalarText } from './nodes.ts';
import type { FilePermissions, PrivateFile } from './project-files.ts';
import type { ServiceReading } from './reading.ts';
import { modeOf } from './file-modes.ts';
import { readableByAll } from './secrets/mounts.ts';

/**
 * Warns if a numeric `user` cannot read one of the service's secrets or configs. Other users are defined by the image,
 * so their files are recorded for `unreadableNotes`.
 */
export function warnOfUnreadable(service: ServiceReading): void {
  const { files, secrets, configs, images, checkedImages, privateFiles } = service.project;
  for (const [section, all] of Object.entries({ secrets, configs }))
    for (const item of itemsOf(service.node(section))) {
      const name = scalarText(item) ?? textIn(item, 'source') ?? '';
      const from = all.get(name)?.from;
      // Assume that an explicit owner or group in the Compose file is intentional.
      if (from === undefined || (textIn(item, 'uid') ?? textIn(item, 'gid')) !== undefined)
        continue;
      const path = 'path' in from ? from.path : null;
      const own = path === null ? { mode: readableByAll, uid: 0, gid: 0 } : files.rights?.(path);
      const explicit = modeOf(textIn(item, 'mode') ?? '');
      const rights = own && { ...own, mode: explicit ?? own.mode };
      if (!rights || (rights.mode & 0o004) !== 0) continue;
      const [user, groups] = [service.text('user') || undefined, service.texts('group_add') ?? []];
      if (/^\d+(:\d+)?$/.test(user ?? '') && path !== null && explicit === null) {
        const [uid = ''] = user!.split(':');
        if (isReadableBy(user!, { rights, groups })) continue;
        const words = `refers to ${name}, which user ${uid} cannot read: ${path} has mode ${rights.mode.toString(8)} and a different owner; run \`chmod o+r\` on it, or write \`{ source: ${name}, uid: "${uid}" }\``;
        service.warn(item, section, words);
        continue;
      }
      const image = images.get(service.name) ?? '';
      const isBuilt = service.node('build') !== undefined;
      if (user === undefined && !isBuilt) checkedImages.add(image);
      const file = { service: service.name, section, name, rights, image, isBuilt, user, groups };
      privateFiles.push(file);
    }
}

/** Names the files that their service may be unable to read. `imageUsers` has the `USER` of the known images. */
export function unreadableNotes(
  files: readonly PrivateFile[],
  imageUsers: Readonly<Record<string, string>> = {},
): readonly string[] {
  const users = new Map(Object.entries(imageUsers));
  return files.flatMap((file) => {
    const { service, section, name, rights, image } = file;
    const user = file.user ?? (file.isBuilt ? undefined : users.get(image));
    if (user !== undefined && isReadableBy(user, file)) return [];
    const owners = rights.uid === 0 ? 'root' : `root or user ID ${rights.uid}`;
    const runsAs = user === undefined ? 'its image has another USER' : `it runs as ${user}`;
    return `${service} gets "Permission denied" for ${name} unless it runs as ${owners}, because the file has mode ${rights.mode.toString(8)}; ${user === undefined ? 'if' : 'since'} ${runsAs}, write \`{ source: ${name}, mode: 0444 }\` in its \`${section}\`, which leaves the local file private`;
  });
}

/** Whether a user such as '1000:50' is known to have access. The ID of a name other than root is unknown. */
function isReadableBy(user: string, file: Pick<PrivateFile, 'rights' | 'groups'>): boolean {
  const [name = '', group] = user.split(':');
  if (name === 'root' || Number(name) === 0) return true;
  return mayRead(file.rights, Number(name), [group, ...file.groups].map(Number));
}

export function mayRead(
  { mode, uid, gid }: Required<FilePermissions>,
  user: number,
  groups: readonly number[],
): boolean {
  if (uid === user) return (mode & 0o400) !== 0;
  return (mode & (groups.includes(gid) ? 0o040 : 0o004)) !== 0;
}
