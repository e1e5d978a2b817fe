/**
 * Removes what killed test runs have left on this machine. It removes only what their records list, and only for runs
 * whose process has exited. Run it with `node test/testbed/cleanup.ts`; it prints what it removed.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isRunning } from '../../bootstrap/local-cluster/process-id.ts';
import {
  readRecord,
  removeRun,
  runsDir,
  type RunRecord,
} from '../../bootstrap/local-cluster/run-record.ts';

/** Lists networks whose owner process has exited. Networks without an owner are meant to persist and are not listed. */
function abandonedRecords(): RunRecord[] {
  if (!existsSync(runsDir())) return [];
  return readdirSync(runsDir(), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .flatMap(({ name }) => readRecord(join(runsDir(), name)) ?? [])
    .filter(({ owner }) => owner !== null && !isRunning(owner));
}

export async function cleanUpAbandoned(): Promise<string[]> {
  const removed: string[] = [];
  for (const record of abandonedRecords()) {
    await removeRun(record);
    removed.push(record.name);
  }
  return removed;
}

if (process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href) {
  const removed = await cleanUpAbandoned();
  console.log(removed.length === 0 ? 'nothing was left behind' : `removed ${removed.join(', ')}`);
}
