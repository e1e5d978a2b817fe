/** Fills the real usage history of a simulated host with synthetic samples. The first hour is generated at startup. */
import { hash32 } from '../../crdt/hash32.ts';
import { LoadHistory } from '../../daemon/health/load/load-history.ts';
import type { RunningInstance } from '../../daemon/health/load/load-history.ts';
import { samplesMax } from '../../daemon/health/load/samples.ts';
import { silentLog } from '../../daemon/base/logger.ts';
import type { Clock } from '../../daemon/base/ports.ts';
import { RecordLog } from '../unit/metrics/record-log.ts';
import { readHistory } from '../../plugins/metrics/history.ts';
import { sourceOf } from '../../plugins/metrics/records.ts';
import type { FoundLine } from '../../plugins/logs/service.ts';

const slowMs = 700_000;
const quickMs = 90_000;

export interface LoadedHost {
  readonly name: string;
  readonly cores: number;
  readonly memoryBytes: number;
  running(): readonly RunningInstance[];
}

export function simulatedLoad(host: LoadedHost, clock: Clock): LoadHistory {
  const { name, cores, memoryBytes } = host;
  let passedMs = 0;
  let steps = 0;
  const nowMs = (): number => passedMs + clock.monotonicMs();
  const history = new LoadHistory({
    stateDir: '/',
    running: () => host.running(),
    clock: {
      monotonicMs: nowMs,
      wallMs: () => clock.wallMs(),
      setTimer: (delayMs, fire) => {
        if (++steps > samplesMax) return clock.setTimer(delayMs, fire);
        passedMs += delayMs;
        const soon = setImmediate(fire);
        return { cancel: () => clearImmediate(soon) };
      },
    },
    log: silentLog,
    readHost: () => ({
      ticks: { all: nowMs() * cores, busy: usedMs(name, nowMs()) * cores },
      cores,
      memory: {
        usedBytes: memoryBytes * shareOf(`${name} memory`, nowMs()),
        totalBytes: memoryBytes,
      },
      disk: { usedBytes: 310 * 2 ** 30, totalBytes: 500 * 2 ** 30 },
    }),
    containers: {
      read: async (id) => ({
        cpuMs: usedMs(id, nowMs()) / 2,
        memoryBytes: 2 ** 28 * shareOf(id, nowMs()),
      }),
    },
  });
  history.start();
  return history;
}

/** Records a history with an outage of one hour, ten hours ago, and reads it back. */
export function simulatedHistory(_kind: string, name: string, periodMs: number) {
  const log = new RecordLog();
  const recorder = log.recorder('h1');
  const ms = periodMs > 2 * 86_400_000 ? 3_600_000 : 300_000;
  const nowMs = Date.now() - (Date.now() % ms);
  for (let wallMs = nowMs - periodMs; wallMs <= nowMs; wallMs += ms) {
    const isDown = Math.floor((nowMs - wallMs) / 3_600_000) === 10;
    const share = shareOf(name, wallMs / 40);
    const usage = new Map(
      isDown
        ? []
        : [[name, { cores: share, memoryBytes: 2 ** 30 * share, networkIn: 1e6 * share }]],
    );
    recorder.add({ wallMs, ms, usage, states: new Map([[name, isDown ? 'down' : 'up']]) });
  }
  const failover = { source: sourceOf('failover', name), text: 'site', host: 'h2' };
  log.lines.push({ ...failover, atMs: nowMs - 1_800_000 } as FoundLine);
  return readHistory(log, { object: name, periodMs, nowMs });
}

/** Returns a usage fraction that oscillates over time, with a different phase for each name. */
function shareOf(name: string, atMs: number): number {
  const phase = hash32(name) % 1_000;
  return 0.45 + 0.2 * Math.cos(phase + atMs / slowMs) + 0.1 * Math.cos(phase + atMs / quickMs);
}

/** Returns the integral of `shareOf`, which serves as the CPU time used. */
function usedMs(name: string, atMs: number): number {
  const phase = hash32(name) % 1_000;
  const slow = 0.2 * slowMs * Math.sin(phase + atMs / slowMs);
  const quick = 0.1 * quickMs * Math.sin(phase + atMs / quickMs);
  return 0.45 * atMs + slow + quick;
}
