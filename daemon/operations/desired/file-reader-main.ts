/** Entry point of the worker thread that parses one large desired state file. See `file-reader.ts`. */
import { parentPort, workerData } from 'node:worker_threads';
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import { defaultConfig } from '../../base/config.ts';
import { checkEditSize } from '../../replication/write-errors.ts';
import { readHere, type Reading, type ReadResult } from './file-reading.ts';

/**
 * Parses the file. If it is too large to apply, returns only that error, which saves copying the result to the main
 * thread just to be rejected there.
 */
function read(given: Reading): ReadResult {
  const result = readHere(given);
  if (!('ok' in result)) return result;
  const fresh = result.ok.services.filter(({ name }) => !given.existing.services.has(name));
  const puts = fresh.flatMap((service) =>
    [...objectToLeaves('service', service)].map(([pointer, value]) => ({
      object: 'names' as const,
      pointer,
      value,
    })),
  );
  const refusal = checkEditSize({ message: '', puts }, defaultConfig);
  return refusal === null ? result : { tooLarge: refusal.details };
}

parentPort?.postMessage(read(workerData as Reading));
