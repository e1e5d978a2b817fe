/** Runs the site benchmarks sequentially on one cluster. Each replaces the services and sites of the previous one. */
import {
  withNote,
  watchLoad,
  type BenchContext,
  type Measured,
  type BenchGroup,
} from './context.ts';
import { lbAlone } from './lb-alone.ts';
import { lbFollow } from './lb-follow.ts';
import { lbReload } from './lb-reload.ts';
import { lbRps } from './lb-rps.ts';
import { emptyFigure } from './row.ts';
import { siteAdd } from './site-add.ts';
import { SiteCluster } from './site-cluster.ts';
import { siteUpdate } from './site-update.ts';

/** The order matters: `site-add` needs a host that is not a load balancer yet, and `lb-alone` kills all daemons. */
const rows: Readonly<
  Record<string, (context: BenchContext, sites: SiteCluster) => Promise<Measured>>
> = {
  'site-add': siteAdd,
  'lb-rps': lbRps,
  'lb-reload': lbReload,
  'site-update': siteUpdate,
  'lb-follow': lbFollow,
  'lb-alone': lbAlone,
};

export const siteFamily: BenchGroup = {
  ids: Object.keys(rows),
  run: async (context) => {
    context.say('a load balancer, two hosts for services, and external clients');
    const sites = await SiteCluster.make(context);
    try {
      for (const [id, measure] of Object.entries(rows)) {
        if (!context.wants(id)) continue;
        const { result, load } = await watchLoad(() =>
          measure(context, sites).catch((error: unknown) => unmeasured(context, error)),
        );
        context.report(id, withNote(result, load.words));
      }
    } finally {
      await sites.cluster.destroy();
    }
  },
};

/** Records a failure for one row, so that the other rows still report their results. */
function unmeasured(context: BenchContext, error: unknown): Measured {
  const note = `could not be measured: ${String(error).slice(0, 600)}`;
  context.say(note);
  return { ours: emptyFigure, ok: false, note };
}
