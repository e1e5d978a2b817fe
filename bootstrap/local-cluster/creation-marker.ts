/**
 * Records which process is currently creating or starting a simulated cluster on this machine. Until that process
 * finishes, the simulated hosts may be running but not yet usable.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isRunning, processId, type ProcessId } from './process-id.ts';
import { runsDir } from './run-record.ts';

const fileOf = (lan: string): string => join(runsDir(), `${lan}.maker`);

export function isBeingCreated(lan: string): boolean {
  const file = fileOf(lan);
  return existsSync(file) && isRunning(JSON.parse(readFileSync(file, 'utf8')) as ProcessId);
}

export async function whileCreating(lan: string, make: () => Promise<void>): Promise<void> {
  const file = fileOf(lan);
  mkdirSync(runsDir(), { recursive: true, mode: 0o755 });
  writeFileSync(`${file}.new`, JSON.stringify(processId(process.pid)), { flush: true });
  renameSync(`${file}.new`, file);
  try {
    await make();
  } finally {
    rmSync(file, { force: true });
  }
}
