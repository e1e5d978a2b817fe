/**
 * Finds all processes of a testbed host by their PIDs on this machine. That covers everything in the host's PID
 * namespace, and descendants in nested namespaces, such as containers.
 */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

/** Returns the PIDs of the host's processes, except its init process. Processes that exit during the scan are omitted. */
export function processesOf(initPid: number): readonly number[] {
  const space = pidNamespaceOf(initPid);
  const children = new Map<number, number[]>();
  const found = new Set<number>();
  for (const name of readdirSync('/proc')) {
    const pid = Number(name);
    if (!Number.isInteger(pid)) continue;
    const parent = parentOf(pid);
    if (parent !== null) children.set(parent, [...(children.get(parent) ?? []), pid]);
    if (space !== null && pidNamespaceOf(pid) === space) found.add(pid);
  }
  const open = [...found];
  for (let pid = open.pop(); pid !== undefined; pid = open.pop()) {
    for (const child of children.get(pid) ?? []) {
      if (found.has(child)) continue;
      found.add(child);
      open.push(child);
    }
  }
  found.delete(initPid);
  return [...found];
}

/**
 * Returns the processes outside the host that have a child inside it, which are those that entered it from this
 * machine.
 */
export function externalParentsOf(initPid: number): readonly number[] {
  const inside = new Set([...processesOf(initPid), initPid]);
  const parents = [...inside].map(parentOf).filter((pid) => pid !== null && pid > 1);
  return [...new Set(parents)].filter(
    (pid): pid is number => pid !== null && !inside.has(pid) && pid !== process.pid,
  );
}

export function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch (error) {
      // The process has exited since the scan.
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }
}

function pidNamespaceOf(pid: number): string | null {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`);
  } catch {
    // The process has exited since /proc was listed.
    return null;
  }
}

function parentOf(pid: number): number | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The command name in parentheses may contain any character, so parse from the last ')'.
    return Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1]);
  } catch {
    // The process has exited since /proc was listed.
    return null;
  }
}
