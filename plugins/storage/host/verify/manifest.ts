/**
 * Lists a directory tree with checksums, and finds the differences between two such manifests. A manifest is an unsorted
 * series of records that end with NUL:
 *
 * - `SHA256  ./PATH` for each file that could be read.
 * - `m TYPE MODE UID GID ./PATH//LINK` for each entry. A path never contains `//`.
 * - `t SIZE MTIME ./PATH` for each file, taken after its checksum.
 */
import { dirname } from 'node:path';
import { killedExit, startGroup } from '../programs.ts';

const manifestScript = `cd "$1" || exit 2
find . -ignore_readdir_race -type f -exec sha256sum -z {} +
code=$?
find . -ignore_readdir_race -mindepth 1 -printf 'm %y %m %U %G %p//%l\\0' -type f -printf 't %s %T@ %p\\0' || exit
exit $code`;
const differenceScript =
  'sort -z -T "$3" -o "$1" "$1" && sort -z -T "$3" -o "$2" "$2" && comm -z -3 "$1" "$2"';
/** The lowest I/O priority that cannot starve. `-t` continues if the kernel refuses it. */
const lowPriority = ['-n', '19', 'ionice', '-t', '-c', '2', '-n', '7'];
const errorCharsMax = 500;
/** Limits the memory for differences. It is twice the number of entries that a storage can have with rsync. */
const pathsMax = 400_000;

export interface ScriptResult {
  /** 0, or 1 if some files could not be read. Any other code means that the output is incomplete. */
  readonly exit: number;
  readonly why: string;
}

/** The paths whose records differ, by kind of record. */
export interface ManifestDifferences {
  /** Files that the primary could read, and whose checksum is different or missing on the standby. */
  readonly content: ReadonlySet<string>;
  /** Files that have a checksum only on the standby. */
  readonly unread: ReadonlySet<string>;
  /** Entries that exist on one side only, or have another type, mode, owner or link target. */
  readonly metadata: ReadonlySet<string>;
  /** Files that have another size or modification time. */
  readonly modified: ReadonlySet<string>;
}

type Sink = (chunk: Buffer) => Promise<void> | void;

export function writeManifest(
  directory: string,
  sink: Sink,
  signal: AbortSignal,
): Promise<ScriptResult> {
  return runAtLowPriority(manifestScript, [directory], sink, signal);
}

/** Compares two manifest files, which it sorts in place. */
export async function diffManifests(
  files: { readonly primary: string; readonly standby: string },
  signal: AbortSignal,
): Promise<ManifestDifferences> {
  const found = {
    content: new Set<string>(),
    unread: new Set<string>(),
    metadata: new Set<string>(),
    modified: new Set<string>(),
  };
  const setFor = (record: string): Set<string> => {
    if (/^\t?m /.test(record)) return found.metadata;
    if (/^\t?t /.test(record)) return found.modified;
    // `comm` indents the records of its second file.
    return record.startsWith('\t') ? found.unread : found.content;
  };
  let rest = '';
  const sink = (chunk: Buffer): void => {
    // Latin-1 keeps the bytes of names that are not valid UTF-8.
    const records = (rest + chunk.toString('latin1')).split('\0');
    rest = records.pop() ?? '';
    for (const record of records) {
      const paths = setFor(record);
      if (paths.size < pathsMax) paths.add(pathOf(record));
    }
  };
  const args = [files.primary, files.standby, dirname(files.standby)];
  const { exit, why } = await runAtLowPriority(differenceScript, args, sink, signal);
  if (exit !== 0) throw new Error(`cannot compare the checksums: ${why}`);
  for (const path of found.content) found.unread.delete(path);
  return found;
}

/** Converts a path from `ManifestDifferences` to text. */
export function displayPath(path: string): string {
  return Buffer.from(path, 'latin1').toString();
}

function pathOf(record: string): string {
  const [path = ''] = record.slice(record.indexOf(' ./') + ' ./'.length).split('//');
  return path;
}

async function runAtLowPriority(
  script: string,
  args: readonly string[],
  sink: Sink,
  signal: AbortSignal,
): Promise<ScriptResult> {
  const words = [...lowPriority, 'sh', '-c', script, 'sh', ...args];
  const { child, ended, kill } = startGroup('nice', words, 'pipe', signal);
  try {
    for await (const chunk of child.stdout) await sink(chunk as Buffer);
    const { code, stderr } = await ended;
    signal.throwIfAborted();
    const exit = code ?? killedExit;
    const errors = stderr.slice(0, errorCharsMax);
    return { exit, why: errors.trim().replaceAll('\n', '; ') || `exit code ${exit}` };
  } finally {
    kill();
    await ended;
  }
}
