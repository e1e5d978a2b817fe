/** Fills the real usage history of a simulated host with synthetic samples. The first hour is generated at startup. */
import { hash32 } from '../../crdt/hash32.ts';
import { LoadHistory } from '../../daemon/load/load-history.ts';
import type { RunningInstance } from '../../daemon/load/load-history.ts';
import { samplesMax } from '../../daemon/load/samples.ts';
import { silentLog } from '../../daemon/logger.ts';
import type { Clock } from '../../daemon/ports.ts';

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
