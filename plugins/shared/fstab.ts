/** Manages the /etc/fstab entries of pools and storage paths, so that they are mounted at boot without the daemon. */
import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { readText, writeFileAtomic } from '../../daemon/system/atomic-file.ts';
import { oneAtATime } from '../../daemon/base/one-at-a-time.ts';
import { runSlow } from './run-slow.ts';

interface FstabEntry {
  readonly source: string;
  readonly type: string;
  readonly options: string;
}

/** Marks the entries that Trellis manages. `mount` ignores options that start with `x-`. */
const marker = 'x-trellis';
/**
 * With these options, a failed mount does not stop the boot, and systemd mounts before services start and unmounts
 * after they stop.
 */
const bootOptions = `nofail,x-systemd.before=local-fs.target,${marker}`;

const serialized = oneAtATime();

/** Returns the path of fstab. Tests that run several hosts in one process override it. */
function fstabPath(): string {
  return process.env['TRELLIS_FSTAB'] ?? '/etc/fstab';
}

/** Sets the fstab entry for a mount point, or removes it if `entry` is null. Other lines are unchanged. */
export async function setFstabEntry(point: string, entry: FstabEntry | null): Promise<void> {
  await serialized(async () => {
    const file = existsSync(fstabPath()) ? await realpath(fstabPath()) : fstabPath();
    const before = (await readText(file)) ?? '';
    const after = withFstabEntry(before, point, entry);
    if (after === before) return;
    await writeFileAtomic(file, after, 0o644);
    // Reload systemd, or a stale mount unit would mount a removed entry again.
    if (existsSync('/run/systemd/system')) await runSlow('systemctl', 'daemon-reload');
  });
}

/** Returns the updated fstab text. A new entry is appended, so that it comes after the file systems that it depends on. */
export function withFstabEntry(text: string, point: string, entry: FstabEntry | null): string {
  const lines = text === '' ? [] : text.replace(/\n$/, '').split('\n');
  const wanted =
    entry === null
      ? null
      : `${escape(entry.source)} ${escape(point)} ${entry.type} ${entry.options},${bootOptions} 0 0`;
  const isOurs = (line: string): boolean => pointOf(line) === escape(point);
  if (wanted === null ? !lines.some(isOurs) : lines.includes(wanted)) return text;
  return [...lines.filter((line) => !isOurs(line)), ...(wanted === null ? [] : [wanted])]
    .map((line) => `${line}\n`)
    .join('');
}

/** Returns the still-escaped mount point of a Trellis entry, or null for any other line. */
function pointOf(line: string): string | null {
  const [source = '', point = '', , options = ''] = line.trim().split(/[ \t]+/);
  return !source.startsWith('#') && options.split(',').includes(marker) ? point : null;
}

function escape(field: string): string {
  return field.replace(/[ \t\n\r\\]/g, (c) => `\\${c.charCodeAt(0).toString(8).padStart(3, '0')}`);
}
