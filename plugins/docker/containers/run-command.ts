import type { Engine } from '../engine/engine.ts';
import { maskPieces } from '../logs/masking.ts';
import { exec } from '../logs/sessions.ts';
import { summarizeOutput } from './container-state.ts';

const commandMsMax = 60_000;
const outputCharsMax = 4_000;

/** Runs a command in a container. Returns why it failed, or null if it succeeded. */
export async function runCommand(
  engine: Engine,
  id: string,
  command: readonly string[],
): Promise<string | null> {
  const late = engine.timers.timeout(commandMsMax);
  const signal = AbortSignal.any([engine.timers.stopped, late]);
  try {
    const session = await exec(engine, id, { command, isTty: false, signal });
    session.end();
    let output = '';
    for await (const { bytes } of maskPieces(session.output, engine.masker))
      output = (output + Buffer.from(bytes).toString('utf8')).slice(-outputCharsMax);
    const code = await session.exitCode();
    const last = output.trim().split('\n').at(-1)?.trim() ?? '';
    if (code === 0) return null;
    return summarizeOutput(
      `${command[0]} exited with code ${code}${last === '' ? '' : `: ${last}`}`,
    );
  } catch (error) {
    if (!late.aborted) throw error;
    return `${command[0]} did not finish within ${commandMsMax / 1_000} s`;
  }
}
