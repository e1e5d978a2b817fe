/**
 * Maintains service names in /etc/hosts, in one marked block per daemon. All other lines are preserved byte for byte.
 *
 * If the file does not end with a line break, the block adds one and notes that in its first line, so that removing the
 * block also removes the break.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { DesiredView } from '../../api.ts';
import { constants, existsSync } from 'node:fs';
import { chown, open, readFile, realpath, stat } from 'node:fs/promises';
import { selinuxDir } from '../../../daemon/system/selinux.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import { writeDurably } from '../../../daemon/system/atomic-file.ts';
import { orNull, isCode } from '../../../daemon/base/system-calls.ts';

/** The maximum number of names. A longer file would slow down every lookup on the host. */
const namesMax = 5_000;

/** Renders the block with its markers, or '' if there are no names. */
export function renderHostsBlock(
  view: Pick<DesiredView, 'hostId' | 'virtualAddress' | 'routes' | 'siteNames' | 'names'>,
): string {
  const names = [...new Set(view.routes.map((route) => route.name))]
    .filter(isHostName)
    .toSorted()
    .slice(0, namesMax);
  const sites = (view.siteNames ?? []).filter(({ name }) => isHostName(name)).slice(0, namesMax);
  const lines = [
    ...names.map((name) => `${view.virtualAddress} ${name}`),
    ...(view.names ?? [])
      .filter(({ name }) => isHostName(name))
      .map(({ name, address }) => `${address} ${name}`),
    ...sites.map(({ name, address }) => `${address} ${name}${siteMark}`),
  ];
  if (lines.length === 0) return '';
  return [beginOf(view.hostId), ...lines, endOf(view.hostId), ''].join('\n');
}

/** Replaces this host's block in `text`, appends it if it is missing, or removes it if `block` is ''. */
export function replaceHostsBlock(text: string, hostId: HostId, block: string): string {
  const found = findBlock(text, hostId);
  const marked = block.replace(beginOf(hostId), beginOf(hostId) + breakMark);
  if (found === null) {
    if (block === '') return text;
    const needsBreak = text !== '' && !text.endsWith('\n');
    return needsBreak ? `${text}\n${marked}` : text + block;
  }
  const { before, after, hasBreak } = found;
  if (block === '') return (hasBreak && after === '' ? before.slice(0, -1) : before) + after;
  return before + (hasBreak ? marked : block) + after;
}

function isHostName(name: string): boolean {
  return (
    name.length <= 253 &&
    /^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)+$/.test(name)
  );
}

function findBlock(
  text: string,
  hostId: HostId,
): { before: string; after: string; hasBreak: boolean } | null {
  const begin = beginOf(hostId);
  const start = text === '' ? -1 : `\n${text}`.indexOf(`\n${begin}`);
  if (start < 0) return null;
  const firstLine = text.slice(start, lineEnd(text, start)).trimEnd();
  const hasBreak = firstLine === begin + breakMark;
  let end = lineEnd(text, start);
  // Treat only lines that Trellis could have written as part of the block, so that other lines are not removed if the
  // end marker is missing.
  while (end < text.length) {
    const next = lineEnd(text, end);
    const line = text.slice(end, next).trimEnd();
    if (line === endOf(hostId) || isOurLine(line)) end = next;
    if (!isOurLine(line)) break;
  }
  return { before: text.slice(0, start), after: text.slice(end), hasBreak };
}

/** Marks a site's line as written by Trellis, in case the block's end marker is lost. */
const siteMark = ' # site of trellis';
const breakMark = ' (with the line break before)';

function isOurLine(line: string): boolean {
  if (line.endsWith(siteMark)) return true;
  const [address = '', name = '', ...rest] = line.split(' ');
  const isOurs = address.startsWith('169.254.') || /^[^.]+\.host\./.test(name);
  return rest.length === 0 && isOurs && name.endsWith('.internal');
}

/** Returns the index just after the line that begins at `start`, including its line break. */
function lineEnd(text: string, start: number): number {
  const at = text.indexOf('\n', start);
  return at < 0 ? text.length : at + 1;
}

function beginOf(hostId: HostId): string {
  return `# begin trellis ${hostId.slice(0, 8)}: written by the daemon, do not edit`;
}

function endOf(hostId: HostId): string {
  return `# end trellis ${hostId.slice(0, 8)}`;
}

/** Other programs may write /etc/hosts in any encoding. Latin-1 preserves every byte, and the Trellis lines are ASCII. */
const sharedEncoding = 'latin1';

/** Reads a shared file in the encoding that `replaceShared` writes, or returns null if it does not exist. */
export function readShared(path: string): Promise<string | null> {
  return orNull(readFile(path, sharedEncoding));
}

/**
 * Replaces a shared file, keeping its mode, owner and label, atomically if possible. In a container, /etc/hosts is a bind
 * mount that cannot be renamed over (EBUSY), so it is rewritten in place.
 */
export async function replaceShared(path: string, text: string): Promise<void> {
  // Replace the target of a symbolic link, not the link itself.
  const real = (await orNull(realpath(path))) ?? path;
  const old = await stat(real).catch(() => null);
  const mode = (old?.mode ?? 0o644) & 0o7777;
  const bytes = Buffer.from(text, sharedEncoding);
  try {
    await writeDurably(real, bytes, mode, async (temporary) => {
      if (old) await chown(temporary, old.uid, old.gid);
      if (existsSync(`${selinuxDir}/enforce`))
        await runTool('chcon', ['--reference', real, temporary]);
    });
  } catch (error) {
    if (old === null || !isCode(error, 'EBUSY', 'EXDEV', 'EACCES', 'EPERM', 'EROFS')) throw error;
    await using file = await open(real, constants.O_WRONLY);
    await file.write(bytes, 0, bytes.length, 0);
    await file.truncate(bytes.length);
    await file.sync();
  }
}
