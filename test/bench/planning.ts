/** The planner benchmark. */
import { runChild } from './child.ts';
import { measureWithRetry, type BenchContext, type Measured, type BenchGroup } from './context.ts';
import type { MeasuredPlans } from './planning-main.ts';
import { figureOf, isWithin } from './row.ts';

export const planningFamily: BenchGroup = {
  ids: ['plan-1000x10000'],
  run: async (context) => {
    context.report('plan-1000x10000', await measureWithRetry(() => planLargest(context)));
  },
};

const firstMsMax = 1_000;
const againMsMax = 250;
/** The maximum number of hosts that policy `pack` may use, relative to the lower bound. */
const shareMax = 1.05;

async function planLargest(context: BenchContext): Promise<Measured> {
  const args = [1_000, 10_000, context.pick(15, 5)].map(String);
  const found = await runChild<MeasuredPlans>('planning-main.ts', args, { timeoutMs: 300_000 });
  const [ours, again, verified] = [found.firstMs, found.againMs, found.judgeMs].map(figureOf) as [
    ReturnType<typeof figureOf>,
    ReturnType<typeof figureOf>,
    ReturnType<typeof figureOf>,
  ];
  const isGood = found.used <= shareMax * found.usedMin;
  const note = `CPU time; replanning after one host changed takes ${again.median} (max ${again.max}) ms; verifying another host's plan takes ${verified.median} (max ${verified.max}) ms; drains move ${found.moved} instances, of which ${found.movedMin} were on the drained hosts; ${found.heapMegabytes} MB of heap including inputs and plans; \`pack\` uses ${found.used} hosts, and the lower bound is ${found.usedMin}`;
  return { ours, ok: isWithin(ours, firstMsMax) && isWithin(again, againMsMax) && isGood, note };
}
