/** The explorer's database, which appends each write to one file. */
import { dataPath, logName, movedDataPath } from '../../explorer/projects.ts';
import { writeThrough } from './block/raid.ts';
import type { Inode } from './file-system.ts';
import type { Machine } from './machine.ts';

/** Appends a write, unless it is null. Returns the content of the file, or null if its disk does not respond. */
export function appendWrite(
  machine: Machine,
  mounted: ReadonlyMap<string, Inode>,
  write: string | null,
): string | null {
  const { files } = machine;
  const line = write === null ? '' : `${write}\n`;
  const place =
    mounted.get(`${dataPath}/${logName}`) ?? mounted.get(movedDataPath) ?? mounted.get(dataPath);
  // Without a mount, the database keeps nothing.
  if (place === undefined) return line;
  const append = (): void => {
    if (write === null) return;
    if (place.kind === 'directory') files.append(place, logName, line);
    else files.write(place, Buffer.concat([place.data, Buffer.from(line)]));
  };
  if (!writeThrough(machine, place, append)) return null;
  return (place.kind === 'directory' ? place.entries.get(logName) : place)?.data.toString() ?? '';
}

/** What a database does in a fork, so that a fork on production's data cannot go unnoticed. */
export function eraseWrites({ files }: Machine, mounted: ReadonlyMap<string, Inode>): void {
  for (const [target, place] of mounted) {
    const isLog = place.kind !== 'directory' && target.endsWith(`/${logName}`);
    const log = place.kind === 'directory' ? place.entries.get(logName) : isLog ? place : undefined;
    if (log !== undefined) files.write(log, Buffer.alloc(0));
  }
}
