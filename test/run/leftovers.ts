/**
 * Finds the processes that a test job has left running. They are recognized by a job-specific directory in their PATH,
 * which even a guard process inherits.
 */
import { readdirSync, readFileSync } from 'node:fs';
import {
  killProcess,
  processId,
  type ProcessId,
} from '../../bootstrap/local-cluster/process-id.ts';
import { eventually } from '../await.ts';

/** Kills the processes with `mark` in their environment that do not exit within `graceMs`. Returns their command lines. */
export async function killLeftovers(mark: string, graceMs = 10_000): Promise<string[]> {
  const left = await eventually(() => marked(mark).length === 0, { withinMs: graceMs }).then(
    () => [],
    () => marked(mark),
  );
  const commands = left.map(({ pid }) => readProc(pid, 'cmdline').replaceAll('\0', ' ').trim());
  for (const id of left) killProcess(id);
  return commands;
}

function marked(mark: string): ProcessId[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && readProc(pid, 'environ').includes(mark))
    .map(processId)
    .filter((id) => id !== null);
}

/** Reads a file in /proc. Returns '' if the process has exited or belongs to another user. */
function readProc(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(code)) return '';
    throw error;
  }
}
