/**
 * Removes what killed test runs have left on this machine. It removes only what their records list, and only for runs
 * whose process has exited. Run it with `node test/testbed/cleanup.ts`; it prints what it removed.
 */
import { pathToFileURL } from 'node:url';
import { abandonedRecords, removeRun } from '../../bootstrap/local-cluster/run-record.ts';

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
