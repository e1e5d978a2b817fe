/**
 * Prepares local files for upload to the daemon: those that a desired-state file references with `{ from: FILE }`, and
 * the file of `trellis file put`. Only commands that need it load this module.
 */
import { createHash } from 'node:crypto';
import { readFileSync, realpathSync, statSync } from 'node:fs';
import path from 'node:path';
import { decodeFile } from '../../crdt/file/file-text.ts';
import { FileErrors, parseTree } from '../../crdt/file/file-tree.ts';
import { mapFromFiles, type FromFile, type SentFile } from '../../crdt/file/from-files.ts';
import { inlineBytesMax } from '../../crdt/files/model.ts';
import type { Run } from '../commands/spec.ts';
import { unreadable } from '../system/unreadable.ts';
import { ClusterError, invalid } from '../base/errors.ts';
import { sendBlob } from './send-blob.ts';

export const namedBytesMax = 32 << 20;
/** The maximum total size of the files that one desired-state file references. */
const allBytesMax = 256 << 20;

interface Packed {
  /** The contents in the form that the daemon accepts. */
  readonly body: { readonly text: string } | { readonly blob: string };
  /** A message for the user if the file's encoding or line endings were converted for the upload, or null. */
  readonly note: string | null;
  /** Why the file is not valid text, or null if it is. */
  readonly fault: string | null;
  send(run: Run): Promise<void>;
}

/** Prepares a file for upload. Text is normalized to UTF-8 with LF line endings unless `isExact` is set. */
export function packed(given: Uint8Array, isExact: boolean): Packed {
  const decoded = decodeFile(given);
  const text = 'text' in decoded ? decoded.text.replaceAll('\r\n', '\n') : null;
  const plain = text === null ? null : Buffer.from(text);
  const isSame = plain?.equals(given) === true;
  const bytes = plain === null || isExact ? given : plain;
  const note =
    plain === null || isExact || isSame
      ? null
      : 'was converted to UTF-8 with LF line endings and no byte order mark';
  const fault =
    'text' in decoded
      ? null
      : decoded.fault.isBinary
        ? 'the file is not text'
        : decoded.fault.words;
  if (text !== null && (isSame || !isExact) && bytes.length <= inlineBytesMax)
    return { body: { text }, note, fault, send: () => Promise.resolve() };
  const blob = createHash('sha256').update(bytes).digest('hex');
  return { body: { blob }, note, fault, send: (run) => sendBlob(run, blob, bytes) };
}

/** Reads a local file. Throws INVALID if it is unreadable, too large or not a regular file. */
export function readNamed(file: string): Buffer {
  try {
    const found = statSync(file);
    if (found.isDirectory() || (found.isFile() && found.size <= namedBytesMax))
      return readFileSync(file);
  } catch (error) {
    throw unreadable(file, error);
  }
  throw invalid(`${file} must be a regular file of at most ${namedBytesMax >> 20} MB`);
}

interface NamedFiles {
  readonly sent: readonly SentFile[];
  readonly notes: readonly string[];
  send(run: Run): Promise<void>;
}

/**
 * Reads the files that a desired-state file references, and throws FILE_INVALID if one is unusable. The daemon reports
 * all other errors in the text.
 */
export function namedFiles(file: {
  readonly text: string;
  readonly fileName: string;
  readonly directory: string;
}): NamedFiles {
  const tree = parseTree(file.text, new FileErrors(file.fileName));
  const found = new Map<string, Packed & Pick<FromFile, 'from' | 'isExact'>>();
  let allBytes = 0;
  const take = ({ from, isExact, isTemplate, node }: FromFile): FromFile['node'] => {
    const refuse = (words: string): never => {
      const reason = `line ${node.line}: ${words}`;
      throw new ClusterError('FILE_INVALID', { file: file.fileName, reason, line: node.line });
    };
    const key = `${isExact} ${from}`;
    if (!found.has(key)) {
      const bytes = readBelow(file.directory, from, refuse);
      allBytes += bytes.length;
      if (allBytes > allBytesMax)
        refuse(`the referenced files exceed ${allBytesMax >> 20} MB in total`);
      found.set(key, { ...packed(bytes, isExact), from, isExact });
    }
    const fault = found.get(key)?.fault ?? null;
    return isTemplate && fault !== null ? refuse(`template ${from}: ${fault}`) : node;
  };
  if (tree !== null) mapFromFiles(tree, take);
  const all = [...found.values()];
  return {
    sent: all.map(({ from, isExact, body }) => ({
      from,
      ...(isExact ? { isExact } : {}),
      ...body,
    })),
    notes: all.flatMap(({ from, note }) =>
      note === null
        ? []
        : `${from} ${note}; add \`exact: true\` next to \`from\` to keep the original bytes`,
    ),
    send: async (run) => {
      for (const one of all) await one.send(run);
    },
  };
}

/**
 * Reads a referenced file only if it is inside the desired-state file's directory, even after resolving links. The file
 * may be untrusted and is often applied by root.
 */
function readBelow(directory: string, from: string, refuse: (words: string) => never): Buffer {
  const isBelow = (file: string, top: string): boolean =>
    path.relative(top, file).split(path.sep)[0] !== '..';
  const named = path.resolve(directory, from);
  const outside = `${JSON.stringify(from)} is outside ${directory}; copy it there, or use \`trellis file put\``;
  if (!isBelow(named, directory)) refuse(outside);
  let real: string;
  try {
    real = realpathSync(named);
  } catch (error) {
    return refuse(String(unreadable(named, error).details['reason']));
  }
  if (!isBelow(real, realpathSync(directory))) refuse(outside);
  try {
    return readNamed(real);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return refuse(String(error.details['reason']));
  }
}
