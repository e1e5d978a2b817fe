/**
 * Describes how a container's process exited, for users. No side effects.
 *
 * The engine reports only the exit code and whether the container ran out of memory. The reason why a process could not
 * start at all is free text, either in the engine's start error or, with an init process or an older runtime, in the
 * container's output.
 */
import type { ContainerInspectInfo } from 'dockerode';
import type { InstanceExit } from '../../../crdt/facts/instances-fact.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';

type Why = NonNullable<InstanceExit['why']>;

export interface StartFailure {
  /** The category of the failure. Omitted if the cause could also be an error in the container's own script. */
  readonly why?: Why;
  readonly text: string;
}

/** Exit codes that runtimes and shells use when they cannot execute a command. */
const startFaultCodes: ReadonlySet<number> = new Set([1, 2, 126, 127, 128, 255]);
const signalNames: Readonly<Record<number, string>> = {
  1: 'SIGHUP',
  2: 'SIGINT',
  4: 'SIGILL, an instruction that this CPU does not support',
  6: 'SIGABRT',
  7: 'SIGBUS',
  9: 'SIGKILL',
  11: 'SIGSEGV',
  13: 'SIGPIPE',
  15: 'SIGTERM',
};

/** An exit only counts as out of memory if it happens within this time after an OOM kill in the container. */
export const memoryCountsMs = 10_000;
/** The exit code of a process killed by SIGKILL. */
export const killed = 137;

/**
 * Whether a container exited for lack of memory, judging by the engine's record alone. The engine sets `OOMKilled` for
 * the rest of the run when any process is killed, even one that the application replaced days before it exited.
 */
export function isOomExit(state: ContainerInspectInfo['State']): boolean {
  const ranMs = Date.parse(state.FinishedAt) - Date.parse(state.StartedAt);
  const { OOMKilled, ExitCode } = state;
  return OOMKilled && (ExitCode === killed || (ExitCode !== 0 && ranMs < memoryCountsMs));
}

export function describeExit(how: {
  readonly atMs: number;
  readonly exitCode: number | null;
  readonly isOutOfMemory: boolean;
  /** The process's last lines of output or the engine's error, or '' if they were not read. */
  readonly said: string;
  readonly memoryBytes?: number | undefined;
}): InstanceExit {
  const { atMs, exitCode } = how;
  if (how.isOutOfMemory) {
    const limit =
      how.memoryBytes === undefined ? '' : ` (limit ${inMiB(how.memoryBytes, Math.round)})`;
    return { atMs, exitCode, why: 'memory', text: `out of memory${limit}` };
  }
  const fault = mayBeStartFailure(exitCode) ? parseStartFailure(how.said) : null;
  if (fault !== null) return { atMs, exitCode, ...fault };
  return { atMs, exitCode, text: exitText(exitCode) };
}

/** Whether this exit code may indicate a start failure that is explained in the container's output. */
export function mayBeStartFailure(exitCode: number | null): boolean {
  return exitCode === null || startFaultCodes.has(exitCode);
}

function exitText(exitCode: number | null): string {
  if (exitCode === null) return 'exit code unknown';
  const signal = signalNames[exitCode - 128];
  return signal === undefined ? `exit code ${exitCode}` : `exit code ${exitCode} (${signal})`;
}

/** Recognizes a start failure in engine or container output. Returns null if there is none. */
export function parseStartFailure(said: string): StartFailure | null {
  for (const { pattern, why, text } of phrases) {
    const program = pattern.exec(said)?.groups?.['program'];
    if (program === undefined) continue;
    const name = program === 'process' ? 'the entrypoint' : program.replaceAll(/^"|"$/g, '');
    return { ...(why && { why }), text: text(name) };
  }
  return null;
}

/** The error format of runc before 1.1, which does not name the executable. */
const older = String.raw`exec user (?<program>process) caused:? "?`;
/** The error formats of runc and Docker's init process: `exec: "/x": stat /x: …`, `exec /x: …` and `exec /x failed: …`. */
const tried = String.raw`exec:? (?<program>"[^"\n]+"|[^\s:]+)(?: failed)?: `;
const wrongArchitecture = {
  why: 'other-processor',
  text: (program: string) =>
    `exec format error: ${program} was built for a different CPU architecture or is not an executable`,
} as const;

const phrases: readonly { pattern: RegExp; why?: Why; text: (program: string) => string }[] = [
  {
    pattern: new RegExp(`(?:${tried}|${older})exec format error`, 'i'),
    ...wrongArchitecture,
  },
  {
    // When the kernel cannot execute a file, the init process passes it to a shell, which then fails on the ELF header.
    pattern: /(?:^|\n)(?<program>[^\s:]+): (?:line )?\d+: \u007FELF/,
    ...wrongArchitecture,
  },
  {
    // A binary for another operating system is passed to a shell, which reads it as a script and reports "not found" on
    // line 1. A real script would not fail on its first line.
    pattern: /(?:^|\n)(?<program>\/(?![^\s:]*sh:)[^\s:]+): (?:line )?1: [^\n]*not found/,
    ...wrongArchitecture,
  },
  {
    // A shell read the file until it hit a syntax error. This may be a binary for another CPU or a broken script, so no
    // category is set.
    pattern: /(?:^|\n)(?<program>\/(?![^\s:]*sh:)[^\s:]+): (?:line )?\d+: syntax error/i,
    text: (program) =>
      `the shell could not parse ${program}: it was built for a different CPU architecture, or the script has a syntax error`,
  },
  {
    pattern: new RegExp(`${tried}(?:stat \\S+: no such file|executable file not found)`, 'i'),
    why: 'no-program',
    text: (program) => `executable not found: the image does not contain ${program}`,
  },
  {
    pattern: new RegExp(`(?:${tried}|${older})no such file or directory`, 'i'),
    why: 'no-program',
    text: (program) =>
      `executable not found: the image does not contain ${program} or its interpreter`,
  },
  {
    pattern: new RegExp(`${tried}permission denied`, 'i'),
    why: 'not-executable',
    text: (program) => `permission denied: ${program} is not an executable file`,
  },
  {
    pattern: /(?:^|\n)[^\n]*sh: (?:(?:line )?\d+: )?(?<program>[^\s:]+): (?:command )?not found/,
    why: 'no-program',
    text: (program) => `executable not found: a script calls ${program}, which is not in the image`,
  },
];
