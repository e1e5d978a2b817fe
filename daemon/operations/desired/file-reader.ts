/**
 * Reads files of desired state. A large one takes seconds and hundreds of megabytes, so a thread of its own reads it: the
 * daemon goes on answering, and the memory is given back when the thread ends.
 */
import { dirname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { ClusterError, reasonOf } from '../../errors.ts';
import { readHere } from './file-reading.ts';
import type { Reading, ReadResult } from './file-reading.ts';

/** Characters that are read where they arrive: about 20 ms. */
const smallMax = 64 << 10;
/** A file of 8 MB takes about half of it. */
const memoryMegabytesMax = 1_024;
/** Large files that are being read or wait for that. */
const readingMax = 8;

let turn: Promise<unknown> = Promise.resolve();
let reading = 0;

/** Rejects BUSY, FILE_INVALID, or with the reason of `signal`. */
export async function readDesiredFile(given: Reading, signal: AbortSignal): Promise<ReadResult> {
  if (given.text.length <= smallMax) return readHere(given);
  if (reading >= readingMax)
    throw new ClusterError('BUSY', { max: readingMax, what: 'large files' });
  reading++;
  // One after the other: each takes a processor, and a share of the memory.
  const read = turn.then(() => readApart(given, signal));
  turn = read.catch(() => undefined);
  try {
    return await read;
  } finally {
    reading--;
  }
}

async function readApart(given: Reading, signal: AbortSignal): Promise<ReadResult> {
  signal.throwIfAborted();
  const worker = new Worker(readerProgram(), {
    workerData: withoutRest(given),
    execArgv: [],
    resourceLimits: { maxOldGenerationSizeMb: memoryMegabytesMax, maxYoungGenerationSizeMb: 16 },
  });
  const ended = new AbortController();
  try {
    return await new Promise<ReadResult>((resolve, reject) => {
      const abort = (): void => reject(signal.reason as Error);
      signal.addEventListener('abort', abort, { once: true, signal: ended.signal });
      worker.once('message', resolve);
      worker.once('error', (error) => reject(failure(given.fileName, error)));
      worker.once('exit', () => reject(failure(given.fileName, new Error('its reader ended'))));
    });
  } finally {
    ended.abort();
    await worker.terminate();
  }
}

/** Only what a file's references are checked against: a copy of all services would take as long as reading. */
function withoutRest(given: Reading): Reading {
  // Sites take their defaults from services, images and settings.
  if (given.text.includes('sites')) return given;
  const services = new Map(
    [...given.existing.services].map(
      ([name, { ports, dependsOn, waitFor, networkMode, pidMode, ipcMode }]) => [
        name,
        {
          ports: ports.map((port) => ({ name: port.name })),
          dependsOn,
          waitFor,
          networkMode,
          pidMode,
          ipcMode,
        },
      ],
    ),
  );
  const { storage, values = new Map(), configFiles = new Map(), set, sent } = given.existing;
  const ofFiles = { values, configFiles, set, sent };
  return {
    ...given,
    existing: { services, ...(storage === undefined ? {} : { storage }), ...ofFiles },
  };
}

function failure(file: string, error: unknown): ClusterError {
  const isLarge = (error as NodeJS.ErrnoException).code === 'ERR_WORKER_OUT_OF_MEMORY';
  const reason = isLarge ? 'it takes too much memory to read; split it' : reasonOf(error);
  return new ClusterError('FILE_INVALID', { file, reason }, error);
}

/** Beside the daemon's single file in a bundle, from the sources in development. */
function readerProgram(): string {
  const here = import.meta.filename;
  return join(dirname(here), here.endsWith('.ts') ? 'file-reader-main.ts' : 'reader.mjs');
}
