/**
 * The Fork check: after the recovery, no rehearsal is left, and every other fork can be removed. A simulated fork erases
 * the data that it mounts, so the Writes check fails if that is production's.
 */
import type { ForkRow } from '../../plugins/forks/answers.ts';
import type { Run } from './run.ts';
import { Violation } from './state.ts';

const roundsMax = 10;

export async function checkForks(run: Run): Promise<void> {
  const host = run.state.usable('prod')[0]?.name;
  if (host === undefined) return;
  let left: readonly ForkRow[] = [];
  for (let round = 0; round < roundsMax; round++) {
    const all = (await run.operator.query<ForkRow[]>(host, 'project forks')) ?? [];
    left = all.filter(
      ({ purpose, state }) => state !== 'removed' && ['manual', 'rehearsal'].includes(purpose),
    );
    if (left.length === 0) return;
    for (const { project, name } of left.filter(({ purpose }) => purpose === 'manual'))
      await run.operator.run(host, `project fork ${project} --rm ${name}`);
    await run.wait(5_000);
  }
  throw new Violation('Fork', `these forks remain: ${JSON.stringify(left)}`);
}
