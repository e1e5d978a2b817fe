/**
 * Parses desired state files. A large file takes seconds and hundreds of megabytes, so it is parsed in a worker thread.
 * The daemon stays responsive, and the memory is freed when the thread exits.
 */
import { dirname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { ClusterError, reasonOf } from '../../base/errors.ts';
import { readHere, type Reading, type ReadResult } from './file-reading.ts';
import { oneAtATime } from '../../base/one-at-a-time.ts';

/** Files up to this many characters are parsed on the main thread, which takes about 20 ms. */
const smallMax = 64 << 10;
/** Heap limit of the worker thread. An 8 MB file needs about half of it. */
const memoryMegabytesMax = 1_024;
/** Maximum number of large files that are being parsed or are queued. */
const readingMax = 8;

/** Parses one file at a time, because each uses a CPU core and a lot of memory. */
const inTurn = oneAtATime();
let reading = 0;

/** Parses a desired state file. Rejects with BUSY, FILE_INVALID or the abort reason of `signal`. */
export async function readDesiredFile(given: Reading, signal: AbortSignal): Promise<ReadResult> {
  if (typeof given.text !== 'string' || given.text.length <= smallMax) return readHere(given);
  if (reading >= readingMax)
    throw new ClusterError('BUSY', { max: readingMax, what: 'reads of large files' });
  reading++;
  try {
    return await inTurn(() => readInWorker(given, signal));
  } finally {
    reading--;
  }
}

async function readInWorker(given: Reading, signal: AbortSignal): Promise<ReadResult> {
  signal.throwIfAborted();
  const worker = new Worker(readerProgram(), {
    workerData: workerInput(given),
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
      worker.once('exit', () =>
        reject(failure(given.fileName, new Error('the parser thread exited unexpectedly'))),
      );
    });
  } finally {
    ended.abort();
    await worker.terminate();
  }
}

/**
 * Reduces the worker thread's input to the data needed to validate the file's references. Copying all services to the
 * thread would take as long as parsing.
 */
function workerInput(given: Reading): Reading {
  // If the file may define sites (load balancer entries), pass everything, because their defaults come from services,
  // images and settings.
  if (typeof given.text !== 'string' || given.text.includes('sites')) return given;
  const services = new Map(
    [...given.existing.services].map(([name, service]) => {
      const { dependsOn, waitFor, networkMode, pidMode, ipcMode } = service;
      const ports = service.ports.map((port) => ({ name: port.name }));
      return [name, { ports, dependsOn, waitFor, networkMode, pidMode, ipcMode }];
    }),
  );
  const { storage, values = new Map(), configFiles = new Map(), set, sent } = given.existing;
  const { secrets = new Map() } = given.existing;
  const ofFiles = { values, configFiles, secrets, set, sent };
  return { ...given, existing: { services, ...(storage && { storage }), ...ofFiles } };
}

function failure(file: string, error: unknown): ClusterError {
  const isLarge = (error as NodeJS.ErrnoException).code === 'ERR_WORKER_OUT_OF_MEMORY';
  const reason = isLarge
    ? 'parsing it requires too much memory; split it into smaller files'
    : reasonOf(error);
  return new ClusterError('FILE_INVALID', { file, reason }, error);
}

/** Path of the worker script: next to the bundled daemon in a release, or the source file in development. */
function readerProgram(): string {
  const here = import.meta.filename;
  return join(dirname(here), here.endsWith('.ts') ? 'file-reader-main.ts' : 'reader.mjs');
}
