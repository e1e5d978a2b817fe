/**
 * Polls every few seconds for changes that produce no event: a firewall reload that removed Trellis or Docker rules,
 * Docker restoring its rules, a port being released, or the host's DNS servers changing.
 */
import { hasEngineJump } from './engine-rules.ts';
import { chainsOf } from './rules.ts';
import { runTool } from '../../shared/tools.ts';
import type { PluginContext } from '../../api.ts';
import type { FixedPorts } from './fixed-ports.ts';
import { readTextOrEmpty } from '../../shared/system-calls.ts';

const pollMs = 3_000;
/**
 * The longest poll interval. A host without its rules is unreachable, so this must stay short even on a busy host where
 * polls are slow.
 */
const pollMsMax = 10_000;
/** Ports are polled more often, because a user may be waiting for one and the check is very cheap. */
const portsEveryMs = 1_000;
/** Limits polling to 1% of the time, even if the tables are long. */
const shareMax = 0.01;

/** Polls until the plugin stops. Call it once, after the first rules are applied. */
export function watchHost(context: PluginContext, iptables: string, fixed: FixedPorts): void {
  const { clock, timers } = context;
  const chains = chainsOf(context.self.hostId);
  /** Whether each table had a jump to a Docker chain at the last poll. */
  const hadJump = new Map<string, boolean>();
  let lastResolver: string | null = null;

  /** Checks one table per poll, since a flush normally clears both. */
  async function poll(table: 'nat' | 'filter'): Promise<void> {
    const startMs = clock.monotonicMs();
    const [from, to] = table === 'nat' ? ['PREROUTING', chains.nat] : ['FORWARD', chains.forward];
    const { code, stdout } = await runTool(iptables, ['-w', '5', '-t', table, '-S', from]);
    if (code === 0) {
      if (!stdout.includes(` -j ${to}\n`))
        context.requestReconcile('the Trellis forwarding rules were removed');
      const hasJump = hasEngineJump(stdout);
      if ((hadJump.get(table) ?? hasJump) !== hasJump)
        context.requestReconcile(
          `the container engine has ${hasJump ? 'restored' : 'lost'} its rules`,
        );
      hadJump.set(table, hasJump);
    }
    const resolver = readTextOrEmpty('/etc/resolv.conf');
    if (lastResolver !== null && lastResolver !== resolver)
      context.requestReconcile("the host's DNS servers changed");
    lastResolver = resolver;
    const restMs = Math.max(pollMs, (clock.monotonicMs() - startMs) / shareMax);
    const delayMs = timers.aligned(Math.min(pollMsMax, restMs));
    timers.after(delayMs, () => void poll(table === 'nat' ? 'filter' : 'nat'));
  }

  timers.after(pollMs, () => void poll('nat'));
  timers.loop(portsEveryMs, async () => {
    if (await fixed.isAnyFreed()) context.requestReconcile('a port became free');
  });
}
