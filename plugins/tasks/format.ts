/** Describes tasks for the CLI and the web UI. */
import type { HostTask, TaskCommand } from './answers.ts';
import { shellQuote } from '../../crdt/text.ts';

export function formatCommand({ cmd, text }: TaskCommand, charsMax = 120): string {
  const line = [...(text === undefined ? [] : ['(script)']), ...cmd.map(shellQuote)]
    .join(' ')
    .replaceAll('\n', '\\n');
  return line.length > charsMax ? `${line.slice(0, charsMax - 1)}…` : line;
}

export function hasSucceeded({ state, exitCode }: Pick<HostTask, 'state' | 'exitCode'>): boolean {
  return state === 'exited' && exitCode === 0;
}

export function formatState({ state, exitCode }: HostTask): string {
  return state === 'exited' ? `exit ${exitCode}` : state.replace('-', ' ');
}

export function formatNote({ state, reason, isTruncated }: HostTask): string {
  if (state === 'lost') return 'the host rebooted, or the task was killed';
  return reason ?? (isTruncated ? 'only the first 1 MiB of output was kept' : '');
}
