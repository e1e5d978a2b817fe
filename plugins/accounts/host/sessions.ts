/** Finds open SSH sessions, which continue after their key is removed. */
import { readdirSync, readFileSync } from 'node:fs';

/** Returns the IDs of the sshd processes that serve a user. Their titles look like 'sshd: anna@pts/0'. */
export function sessionPids(name: string): readonly number[] {
  return readdirSync('/proc')
    .filter((pid) => /^\d+$/.test(pid))
    .filter(
      (pid) => /^sshd(?:-session)?: ([^\s@\0]+)(?:@| *\0| *$)/.exec(titleOf(pid))?.[1] === name,
    )
    .map(Number);
}

function titleOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    // The process has exited.
    return '';
  }
}
