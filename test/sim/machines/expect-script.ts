import { expect } from 'vitest';
import type { Script, SimulatorThread } from './thread.ts';

/** A step, with its exit code and a pattern for its output. Other steps must succeed. */
export type Step = string | readonly [step: string, outcome: 'ok' | 'fails', output: RegExp];

/** Runs the steps on three machines, and checks the result of each. */
export async function expectScript(
  thread: SimulatorThread,
  files: Script['files'],
  all: readonly Step[],
): Promise<void> {
  const steps = all.map((one) => (typeof one === 'string' ? ([one, 'ok', /^/] as const) : one));
  const outputs = await thread.runScript({
    hosts: ['h1', 'h2', 'h3'],
    files,
    steps: steps.map(([step]) => step),
    timing: { timerStepMs: 500, startSpacingMs: 0 },
  });
  for (const [index, [step, outcome, output]] of steps.entries()) {
    const { code, text } = outputs[index]!;
    expect
      .soft([code === 0 ? 'ok' : 'fails', text], `step ${index + 1}, ${step}`)
      .toEqual([outcome, expect.stringMatching(output)]);
  }
}
