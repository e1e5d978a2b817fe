/** Reads the files and directories that the user drops or selects, and determines which file to apply. */
import type { ExtraFile } from '../../compose/extra-files.ts';
import { composeNames } from '../../compose/compose-text.ts';

const filesMax = 2_000;
const bytesMax = 32 << 20;

/** Files that the user has dropped or selected, before they are read. */
export type ChosenFiles = readonly (readonly [path: string, file: File])[];

/** Returns the path of the file to apply, or null if there are only additional files. */
function mainOf(paths: readonly string[]): string | null {
  const byDepth = paths.toSorted((a, b) => a.split('/').length - b.split('/').length);
  const compose = composeNames.flatMap(
    (name) => byDepth.find((path) => path.split('/').at(-1) === name) ?? [],
  )[0];
  if (compose !== undefined) return compose;
  const texts = byDepth.filter((path) => /\.(ya?ml|json)$/i.test(path));
  return texts.length === 1 ? (texts[0] ?? null) : null;
}

export interface SplitFiles {
  /** The file to apply, or null to keep the text that is already in the editor. */
  readonly main: ExtraFile | null;
  /** The additional files, with paths relative to the main file. Files outside its directory are omitted. */
  readonly beside: readonly ExtraFile[];
}

/**
 * Separates the main file from additional files. If a Compose file is already loaded, only another Compose file
 * replaces it.
 */
export function splitMainFile(files: readonly ExtraFile[], hasCompose: boolean): SplitFiles {
  const name =
    mainOf(files.map(({ path }) => path)) ?? (files.length === 1 ? files[0]?.path : null);
  const main = files.find(({ path }) => path === name);
  const isCompose = composeNames.includes(name?.split('/').at(-1) ?? '');
  if (main === undefined || (hasCompose && !isCompose)) return { main: null, beside: files };
  const directory = main.path.slice(0, main.path.lastIndexOf('/') + 1);
  const beside = files.flatMap(({ path, bytes }) =>
    path !== main.path && path.startsWith(directory)
      ? [{ path: path.slice(directory.length), bytes }]
      : [],
  );
  return { main: { ...main, path: main.path.slice(directory.length) }, beside };
}

/** Reads the contents of the files. Throws RangeError if they exceed the upload limits. */
export async function readFiles(files: ChosenFiles): Promise<readonly ExtraFile[]> {
  const bytes = files.reduce((sum, [, { size }]) => sum + size, 0);
  if (files.length > filesMax || bytes > bytesMax)
    throw new RangeError(
      `You selected ${files.length} files (${Math.ceil(bytes / 2 ** 20)} MB), but the limit is ${filesMax} files and ${bytesMax >> 20} MB. No files were added.`,
    );
  return await Promise.all(
    files.map(async ([path, file]) => ({ path, bytes: new Uint8Array(await file.arrayBuffer()) })),
  );
}

/** Lists the dropped files, including the contents of directories. Must be called during the drop event. */
export async function filesIn({ items }: DataTransfer): Promise<ChosenFiles> {
  const entries = [...items].flatMap((item) => item.webkitGetAsEntry() ?? []);
  const found: (readonly [string, File])[] = [];
  const take = async (entry: FileSystemEntry): Promise<void> => {
    if (found.length > filesMax) return;
    const path = entry.fullPath.replace(/^\//, '');
    if (isFile(entry))
      found.push([path, await new Promise<File>((done, fail) => entry.file(done, fail))]);
    else for (const inside of await listed(entry as FileSystemDirectoryEntry)) await take(inside);
  };
  for (const entry of entries) await take(entry);
  return found;
}

function isFile(entry: FileSystemEntry): entry is FileSystemFileEntry {
  return entry.isFile;
}

/** Lists a directory. The browser returns the entries in batches and ends with an empty batch. */
async function listed(directory: FileSystemDirectoryEntry): Promise<readonly FileSystemEntry[]> {
  const reader = directory.createReader();
  const all: FileSystemEntry[] = [];
  for (;;) {
    const part = await new Promise<FileSystemEntry[]>((done, fail) =>
      reader.readEntries(done, fail),
    );
    if (part.length === 0 || all.length > filesMax) return all;
    all.push(...part);
  }
}
