/**
 * The `firewall-10000` benchmark replaces all firewall rules while allowed and blocked clients keep connecting over
 * IPv4 and IPv6.
 */
import { eventually } from '../await.ts';
import {
  desired,
  fixedRule,
  friend,
  friends,
  manyRules,
  outsider,
} from '../conformance/firewall/desired.ts';
import { both, Rig, dropTimeoutMs } from '../conformance/firewall/rig.ts';
import { measureWithRetry, type Measured, type BenchGroup } from './context.ts';
import { figureOf, isWithin } from './row.ts';

const id = 'firewall-10000';
/** A dropped SYN is retransmitted after a second, so a timeout just below that detects the loss. */
const lostAfterMs = 900;

export const firewallFamily: BenchGroup = {
  ids: [id],
  run: async (context) =>
    context.report(id, await measureWithRetry(() => measure(context.pick(9, 3)))),
};

async function measure(rounds: number): Promise<Measured> {
  const rig = new Rig();
  try {
    await rig.box.ask('listen', 80);
    rig.publish(8080, 80);
    const daemon = await rig.start();
    const wanted = (round: number) =>
      desired({ rules: [fixedRule(8080, friends), ...manyRules(9_999, round)] });
    await daemon.want(wanted(0));
    await eventually(
      async () =>
        (await rig.lan.outcomes(both(friend, 8080), 'open')).every(
          ({ outcome }) => outcome === 'open',
        ),
      { withinMs: 30_000 },
    );
    for (const way of both(friend, 8080))
      await rig.lan.ask('hammer', way.from, way, 10, lostAfterMs);
    for (const way of both(outsider, 8080))
      await rig.lan.ask('hammer', way.from, way, 10, dropTimeoutMs);
    const samples: number[] = [];
    for (let round = 1; round <= rounds; round++) {
      const next = wanted(round);
      const startMs = performance.now();
      const { failures } = await daemon.want(next);
      samples.push(performance.now() - startMs);
      if (failures.length > 0) throw new Error(failures[0]?.message);
    }
    const rest = async ({ v4, v6 }: typeof friend) =>
      (await Promise.all([v4, v6].map((from) => rig.lan.ask('rest', from)))).flat();
    const [welcome, unwelcome] = await Promise.all([rest(friend), rest(outsider)]);
    const lost = welcome.filter((outcome) => outcome !== 'open').length;
    const slipped = unwelcome.filter((outcome) => outcome !== 'silent').length;
    const back = await backAfterFlush(rig, () =>
      daemon.want(desired({ rules: [fixedRule(8080, friends)] })),
    );
    const ours = figureOf(samples);
    const note = `${lost} of ${welcome.length} allowed connections lost, ${slipped} of ${unwelcome.length} blocked connections let through; every rule changes in each round; a small table is restored ${Math.round(back)} ms after a flush`;
    return { ours, ok: isWithin(ours, 1_000) && lost + slipped === 0, note };
  } finally {
    await rig.remove();
  }
}

async function backAfterFlush(rig: Rig, shrink: () => Promise<unknown>): Promise<number> {
  await shrink();
  rig.host.sh('nft flush ruleset');
  const startMs = performance.now();
  await eventually(() => rig.host.sh('nft list tables') !== '', { withinMs: 30_000, everyMs: 10 });
  return performance.now() - startMs;
}
