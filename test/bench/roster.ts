/** Benchmarks of the data that logins leave behind: revoked logins, and the edits signed under them. */
import { runChild } from './child.ts';
import { measureWithRetry, type BenchContext, type BenchGroup } from './context.ts';
import type { RosterFigures } from './roster-main.ts';
import { figureOf, isWithin } from './row.ts';

export const rosterFamily: BenchGroup = {
  ids: ['join-10000', 'roster-year'],
  run: async (context) => {
    const runs: RosterFigures[] = [];
    const measured = await measureWithRetry(async () => {
      runs.splice(0, runs.length, ...(await runsOf(context)));
      const ours = figureOf(runs.map(({ joinMs }) => joinMs));
      const [{ edits, records } = { edits: 0, records: 0 }] = runs;
      const note = `${edits} edits and ${records} roster records are transferred; both hosts run in one process`;
      return { ours, ok: isWithin(ours, 5_000), note };
    });
    if (context.wants('join-10000')) context.report('join-10000', measured);
    if (!context.wants('roster-year')) return;
    const ours = figureOf(runs.map(({ yearMegabytes }) => yearMegabytes));
    const note = `${runs[0]?.yearRecords} records`;
    context.report('roster-year', { ours, ok: ours.n > 0, note });
  },
};

async function runsOf(context: BenchContext): Promise<RosterFigures[]> {
  const runs: RosterFigures[] = [];
  for (let run = 0; run < context.pick(5, 1); run++)
    runs.push(
      await runChild<RosterFigures>('roster-main.ts', [], {
        flags: ['--expose-gc'],
        timeoutMs: 300_000,
      }),
    );
  return runs;
}
