/** Benchmarks of the web UI with 1,000 services on 100 simulated hosts. */
import { runChild } from './child.ts';
import { withNote, watchLoad } from './context.ts';
import type { Measured, BenchGroup } from './context.ts';
import { figureOf, isWithin } from './row.ts';
import type { WebPageFigures } from './web-page-main.ts';

const kilobytesMax = 80;
/** The maximum memory growth in an hour, which allows for showing more rows than at the start. */
const growthMax = 1.5;

const rows: Readonly<Record<string, (figures: WebPageFigures) => Measured>> = {
  'page-first-view': ({ overviewMs, servicesMs, firstKilobytes }) => {
    const ours = figureOf(overviewMs);
    const list = figureOf(servicesMs);
    const isSmall = firstKilobytes <= kilobytesMax;
    const note = `${Math.round(firstKilobytes)} kB gzipped; the service list takes ${list.median} ms (${list.min} to ${list.max})`;
    return { ours, ok: isWithin(ours, 1_000) && isSmall, note };
  },
  'page-change': ({ changeMs }) => {
    const ours = figureOf(changeMs);
    return { ours, ok: ours.max !== null && ours.max <= 1_000 };
  },
  'page-long-task': ({ longTaskMs }) => {
    const ours = figureOf(longTaskMs);
    return { ours, ok: ours.max !== null && ours.max <= 200 };
  },
  'page-memory': ({ memoryMegabytes: [begin, end] }) => {
    const ours = figureOf([end]);
    const note = `${begin.toFixed(1)} MB when it was opened`;
    return { ours, ok: end <= begin * growthMax, note };
  },
  'page-cost': ({ costPercent }) => {
    const ours = figureOf(costPercent);
    return { ours, ok: isWithin(ours, 1) };
  },
};

export const webPageFamily: BenchGroup = {
  ids: Object.keys(rows),
  run: async (context) => {
    const measure = () =>
      runChild<WebPageFigures>('web-page-main.ts', [String(context.pick(10, 3))], {
        timeoutMs: 900_000,
      });
    let { result, load } = await watchLoad(measure);
    const isMissed = Object.values(rows).some((evaluate) => !evaluate(result).ok);
    if (isMissed && load.isDisturbed) ({ result, load } = await watchLoad(measure));
    for (const [id, evaluate] of Object.entries(rows))
      if (context.wants(id)) context.report(id, withNote(evaluate(result), load.words));
  },
};
