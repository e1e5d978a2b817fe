/**
 * Runs the names plugin once inside a host and exits, so that anything that works afterwards works without a daemon.
 * Reads { action: 'reconcile' | 'purge', view, config?, times? } from standard input, and prints the outcomes as JSON.
 */
import { mkdirSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { namesPlugin } from '../../plugins/names/host/names.ts';
import type {
  DesiredView,
  PluginContext,
  ReconcileOutcome,
  RunningPlugin,
} from '../../plugins/api.ts';
import { Timers } from '../../plugins/timers.ts';
import { systemClock } from '../../daemon/base/clock.ts';

export interface NamesCall {
  readonly action: 'reconcile' | 'purge';
  readonly view: DesiredView;
  readonly config?: { readonly iptables?: string; readonly hostsFile?: string | null };
  /** How many times to reconcile in the same process. Defaults to 1. */
  readonly times?: number;
}

export const namesStateDir = '/var/lib/trellis/plugins/names';

export function startNames(call: Pick<NamesCall, 'view' | 'config'>): Promise<RunningPlugin> {
  mkdirSync(namesStateDir, { recursive: true });
  const log = {
    debug: () => undefined,
    info: console.error,
    warn: console.error,
    error: console.error,
  };
  const { clusterId, hostId, env } = call.view;
  const context: PluginContext = {
    self: { clusterId, hostId, env },
    clock: systemClock,
    timers: new Timers(systemClock),
    reportDamage: console.error,
    log,
    stateDir: namesStateDir,
    requestReconcile: () => undefined,
    publish: () => undefined,
    blobs: {} as PluginContext['blobs'],
  };
  return namesPlugin(call.config).start(context);
}

if (import.meta.main) {
  const call = JSON.parse(await text(process.stdin)) as NamesCall;
  const running = await startNames(call);
  const outcomes: (ReconcileOutcome & { tookMs: number })[] = [];
  const signal = AbortSignal.timeout(30_000);
  if (call.action === 'purge') await running.purge(signal);
  for (let i = 0; call.action === 'reconcile' && i < (call.times ?? 1); i++) {
    const start = performance.now();
    outcomes.push({
      ...(await running.reconcile(call.view, signal)),
      tookMs: Math.round(performance.now() - start),
    });
  }
  await running.stop();
  console.log(JSON.stringify({ outcomes }));
}
