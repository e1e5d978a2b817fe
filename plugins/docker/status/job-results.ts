/**
 * Records each job's result inside the storage that the job modified. The result is thus replicated with the data, and
 * a replica that lacks the job's changes also lacks its result. The record is one small file with a reserved name at
 * the top of the storage.
 */
import { join } from 'node:path';
import { exitShape } from '../../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredView } from '../../api.ts';
import { writeDurably } from '../../../daemon/system/atomic-file.ts';
import { z } from 'zod';
import { formatVersion } from '../state-files.ts';
import { defineState, readState } from '../../../daemon/system/state.ts';
import type { Parsed } from '../../../crdt/shapes.ts';

export const jobShape = z.object({
  /** The hash of the job's configuration. See `DesiredInstance.work`. */
  work: z.string(),
  end: exitShape,
});

type JobResult = Parsed<typeof jobShape>;

export const refuseJobs = {
  refuse: 'restore the file, or delete it if finished jobs may run again',
};

const resultsState = defineState({
  name: '.trellis-ended.json',
  shape: z.object({ v: formatVersion, jobs: z.record(z.string(), jobShape) }),
  empty: { v: 1, jobs: {} },
  ifDamaged: refuseJobs,
});

/**
 * Returns the path of the replicated storage in which a job's result is recorded. Null if there is none, or if a
 * container mounts the entire storage and might be confused by the extra file.
 */
export function replicatedStoragePath(
  { exclusive }: DesiredInstance,
  view: Pick<DesiredView, 'instances' | 'storage'>,
): string | null {
  const storage = view.storage?.find(({ lease }) => lease !== null && lease === exclusive?.lease);
  if (storage?.driver !== 'sync') return null;
  const isAll = view.instances.some(({ mounts = [] }) =>
    mounts.some(({ source }) => source === storage.path),
  );
  return isAll ? null : storage.path;
}

/** Reads the job results in a storage, by instance name. Throws STATE_DAMAGED. */
export function readJobResults(storage: string): Readonly<Record<string, JobResult>> {
  return readState(resultsState, { stateDir: storage }).jobs;
}

/**
 * Records a job's result, and drops the results of instances not in `instances`. Rejects if the storage directory is
 * missing, and never creates it.
 */
export async function saveJobResult(
  storage: string,
  { instance, job }: { readonly instance: string; readonly job: JobResult },
  instances: ReadonlySet<string>,
): Promise<void> {
  const known = Object.entries(readJobResults(storage)).filter(([name]) => instances.has(name));
  const text = JSON.stringify({ v: 1, jobs: { ...Object.fromEntries(known), [instance]: job } });
  await writeDurably(join(storage, resultsState.name), `${text}\n`);
}
