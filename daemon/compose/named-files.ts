/**
 * Files of this machine that go to the daemon: those that a desired-state file names by `{ from: FILE }`, and that of `trellis file put`.
 * Only commands that have such files load this.
 */
import { createHash } from 'node:crypto';
import { readFileSync, realpathSync, statSync } from 'node:fs';
import path from 'node:path';
import { decodeFile } from '../../crdt/file/file-text.ts';
import { FileErrors, parseTree } from '../../crdt/file/file-tree.ts';
import { mapFromFiles } from '../../crdt/file/from-files.ts';
import type { FromFile, SentFile } from '../../crdt/file/from-files.ts';
import { inlineBytesMax } from '../../crdt/files/model.ts';
import type { Run } from '../cli/spec.ts';
import { unreadable } from '../cli/unreadable.ts';
import { ClusterError } from '../errors.ts';
import { sendBlob } from './send-blob.ts';

export const namedBytesMax = 32 << 20;
/** Of all that one desired-state file names. */
const allBytesMax = 256 << 20;

export interface Packed {
  /** As the daemon takes it. */
  readonly body: { readonly text: string } | { readonly blob: string };
  /** For people: how it differs from the bytes on disk, or why it is taken for no text. Null: there is nothing to say. */
  readonly note: string | null;
  /** Why it is no text; null: it is one. */
  readonly fault: string | null;
  send(run: Run): Promise<void>;
}

/** Text is kept as UTF-8 with line feeds, however an editor has saved it, unless `isExact`. */
export function packed(given: Uint8Array, isExact: boolean): Packed {
  const decoded = decodeFile(given);
  const text = 'text' in decoded ? decoded.text.replaceAll('\r\n', '\n') : null;
  const plain = text === null ? null : Buffer.from(text);
  const isSame = plain?.equals(given) === true;
  const bytes = plain === null || isExact ? given : plain;
  const note =
    plain === null || isExact || isSame
      ? null
      : 'is taken as UTF-8 with line feeds, without a byte-order mark';
  const fault = 'fault' in decoded ? decoded.fault.words.replace(/, but an archive.*/, '') : null;
  if (text !== null && (isSame || !isExact) && bytes.length <= inlineBytesMax)
    return { body: { text }, note, fault, send: () => Promise.resolve() };
  const blob = createHash('sha256').update(bytes).digest('hex');
  return { body: { blob }, note, fault, send: (run) => sendBlob(run, blob, bytes) };
}

/** Throws INVALID. */
export function readNamed(file: string): Buffer {
  try {
    const found = statSync(file);
    if (found.isDirectory() || (found.isFile() && found.size <= namedBytesMax))
      return readFileSync(file);
  } catch (error) {
    throw unreadable(file, error);
  }
  const reason = `${file} is no plain file of at most ${namedBytesMax >> 20} MB`;
  throw new ClusterError('INVALID', { reason });
}

export interface NamedFiles {
  readonly sent: readonly SentFile[];
  readonly notes: readonly string[];
  send(run: Run): Promise<void>;
}

/** Other faults of the text are left to the daemon. Throws FILE_INVALID. */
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
      if (allBytes > allBytesMax) refuse(`its files have more than ${allBytesMax >> 20} MB`);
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
      note === null ? [] : `${from} ${note}; \`exact: true\` beside \`from\` keeps its bytes`,
    ),
    send: async (run) => {
      for (const one of all) await one.send(run);
    },
  };
}

/** A desired-state file may come from anybody, and root applies it: it gets nothing from outside its own directory, also not by a link. */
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
