/**
 * Generates the log output of simulated containers. The configured lines repeat at one per second, and start over after
 * each restart.
 */
import { timestampFromMs } from '../../daemon/base/timestamps.ts';
import type { InstanceRun, OutputLine } from '../../plugins/container-runtime.ts';

const lineEveryMs = 1_000;
const runsMax = 20;

export interface Program {
  /** When the container was created. */
  readonly sinceMs: number;
  readonly lines: readonly string[];
  /** If set, the process exits after its last line and is restarted at this interval. Otherwise it keeps running. */
  readonly again?: { readonly everyMs: number; readonly exitCode: number };
}

/** Returns the last `tail` lines in a time span, oldest first. */
export function linesOf(
  program: Program,
  { fromMs, toMs, tail }: { readonly fromMs: number; readonly toMs: number; readonly tail: number },
): readonly OutputLine[] {
  const found: OutputLine[] = [];
  const first = Math.max(program.sinceMs, fromMs);
  for (
    let atMs = lineBefore(program, toMs);
    atMs >= first && found.length < tail;
    atMs -= lineEveryMs
  ) {
    const text = textAt(program, atMs);
    if (text !== null) found.push({ stream: 'stdout', at: timestampFromMs(atMs), text });
  }
  return found.toReversed();
}

export function runsOf(program: Program, nowMs: number): readonly InstanceRun[] {
  const { sinceMs, lines, again } = program;
  if (again === undefined)
    return [{ startedAt: timestampFromMs(sinceMs), endedAt: null, exitCode: null, text: 'runs' }];
  const { everyMs, exitCode } = again;
  const newest = Math.floor((nowMs - sinceMs) / everyMs);
  return Array.from({ length: Math.min(runsMax, newest + 1) }, (_, i): InstanceRun => {
    const startMs = sinceMs + (newest - i) * everyMs;
    const endMs = startMs + lines.length * lineEveryMs;
    const startedAt = timestampFromMs(startMs);
    if (endMs > nowMs) return { startedAt, endedAt: null, exitCode: null, text: 'runs' };
    return { startedAt, endedAt: timestampFromMs(endMs), exitCode, text: `exit code ${exitCode}` };
  }).toReversed();
}

function lineBefore({ sinceMs }: Program, toMs: number): number {
  return sinceMs + Math.floor((toMs - 1 - sinceMs) / lineEveryMs) * lineEveryMs;
}

function textAt({ sinceMs, lines, again }: Program, atMs: number): string | null {
  const place = Math.round((atMs - sinceMs) / lineEveryMs);
  if (again === undefined) return lines[place % lines.length] ?? null;
  return lines[place % Math.round(again.everyMs / lineEveryMs)] ?? null;
}
