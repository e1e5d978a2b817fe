/**
 * What a container's program does. It runs until it is stopped, unless its variables or its command say otherwise:
 *
 * - `EXIT_AFTER=SECONDS`: exits this long after each start, with the code in `EXIT_CODE` or else 1.
 * - A build of the image with the edit `failing`: exits at once with 1.
 * - The commands `true` and `false`, as for `update.before`: exit at once with 0 and 1.
 */
import type { ContainerCreateOptions } from 'dockerode';

export interface PlannedExit {
  readonly afterMs: number;
  readonly code: number;
  /** The line that the program prints before it exits. */
  readonly output: string;
}

const shortestRunMs = 20;

export function variableOf({ Env = [] }: ContainerCreateOptions, name: string): string | undefined {
  return Env.find((one) => one.startsWith(`${name}=`))?.slice(name.length + 1);
}

export function plannedExitOf(
  options: ContainerCreateOptions,
  imageEdits: readonly string[],
): PlannedExit | null {
  const command = ['true', 'false'].indexOf(options.Cmd?.[0] ?? '');
  const seconds =
    command >= 0 || imageEdits.includes('failing') ? '0' : variableOf(options, 'EXIT_AFTER');
  if (seconds === undefined) return null;
  const code = command >= 0 ? command : Number(variableOf(options, 'EXIT_CODE') ?? 1);
  return {
    afterMs: Math.max(shortestRunMs, Number(seconds) * 1_000),
    code,
    output: code === 0 ? 'the program has finished' : `the program has failed with error ${code}`,
  };
}
