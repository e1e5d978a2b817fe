/**
 * Warns about secrets and configs that a service's user cannot read, since they keep the owner and mode of their source
 * file.
 */
import { itemsOf, textIn, scalarText } from './nodes.ts';
import type { FilePermissions } from './project-files.ts';
import type { ServiceReading } from './reading.ts';

/**
 * Warns if a service's user cannot read one of its secrets or configs. Only numeric user IDs are checked, because user
 * names are defined inside the image.
 */
export function warnOfUnreadable(service: ServiceReading): void {
  const [, uid, gid] = /^(\d+)(?::(\d+))?$/.exec(service.text('user') ?? '') ?? [];
  if (uid === undefined || Number(uid) === 0) return;
  const groups = [gid, ...(service.texts('group_add') ?? [])].map(Number);
  const { files, secrets, configs } = service.project;
  for (const [section, all] of Object.entries({ secrets, configs }))
    for (const item of itemsOf(service.node(section))) {
      const name = scalarText(item) ?? textIn(item, 'source') ?? '';
      const from = all.get(name)?.from;
      // Assume that explicit permissions in the Compose file are intentional.
      const isExplicit = ['uid', 'gid', 'mode'].some((key) => textIn(item, key) !== undefined);
      if (from === undefined || !('path' in from) || isExplicit) continue;
      const rights = files.rights?.(from.path) ?? null;
      if (rights === null || mayRead(rights, Number(uid), groups)) continue;
      const mode = rights.mode.toString(8);
      service.warn(
        item,
        section,
        `refers to ${name}, which user ${uid} cannot read: ${from.path} has mode ${mode} and a different owner; run \`chmod o+r\` on it, or write \`{ source: ${name}, uid: "${uid}" }\``,
      );
    }
}

export function mayRead(
  { mode, uid, gid }: Required<FilePermissions>,
  user: number,
  groups: readonly number[],
): boolean {
  if (uid === user) return (mode & 0o400) !== 0;
  return (mode & (groups.includes(gid) ? 0o040 : 0o004)) !== 0;
}
