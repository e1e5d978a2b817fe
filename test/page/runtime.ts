/** A fake container runtime for API operations. Logs come from the scenario, and the shell echoes its input. */
import { PluginError } from '../../plugins/api.ts';
import type { ContainerRuntime, ExecSession, OutputLine } from '../../plugins/container-runtime.ts';
import type { PageEngine } from './engine.ts';
import { linesOf, runsOf } from './output.ts';
import type { Program } from './output.ts';

const pollIntervalMs = 500;
const tailMax = 1_000;

export function pageRuntime(engine: PageEngine, wallMs: () => number): ContainerRuntime {
  const past = (program: Program | null, fromMs: number, tail = tailMax): readonly OutputLine[] =>
    program === null ? [] : linesOf(program, { fromMs, toMs: wallMs(), tail });
  const lines: ContainerRuntime['lines'] = async function* (containerId, options) {
    const { follow, tail, since, signal } = options;
    const program = engine.programOf(containerId);
    let toldMs = since === undefined ? 0 : Date.parse(since) + 1;
    for (let count = tail; ; count = tailMax) {
      const found = past(program, toldMs, count);
      yield* found;
      toldMs = wallMs();
      if (!follow) return;
      await untilNextPoll(pollIntervalMs, signal);
      if (signal.aborted) return;
    }
  };
  return {
    lines,
    logs: async function* (containerId, { timestamps = false, sinceMs, ...options }) {
      const since = sinceMs === undefined ? {} : { since: new Date(sinceMs).toISOString() };
      for await (const { stream, at, text } of lines(containerId, { ...since, ...options }))
        yield { stream, bytes: Buffer.from(`${timestamps ? `${at} ` : ''}${text}\n`) };
    },
    pastLines: async ({ containerId }, { after, before, tail }) => {
      const program = engine.programOf(containerId);
      if (program === null) return [];
      const fromMs = after === null ? 0 : Date.parse(after) + 1;
      const toMs = before === null ? wallMs() : Date.parse(before);
      return linesOf(program, { fromMs, toMs, tail });
    },
    runs: (instance) => {
      const program = engine.programOf(engine.containerOf(instance));
      return program === null ? [] : runsOf(program, wallMs());
    },
    startedAt: async () => new Date(wallMs() - 60_000).toISOString(),
    exec: async (_containerId, { signal }) => echo(signal),
    pushImage: async (image) => {
      const reason = 'simulated hosts have no images';
      throw new PluginError('IMAGE_UNAVAILABLE', { image, reason }, reason);
    },
    volumes: async () => [],
    removeVolume: async () => undefined,
    acceptHostPaths: async () => [],
    othersVolumes: async () => [],
    localImageId: async () => null,
    registryAccess: () => Promise.reject(new Error('this engine has no registry')),
    atRegistry: async () => null,
    imagePlatform: async () => null,
    runningImages: async () => [],
    imagePorts: async () => [],
    imageHints: async () => null,
    imageHealth: async () => null,
    imageSinceMs: async () => null,
    compareImage: async () => 'same',
    engine: async () => ({ state: 'ok', version: '20.10.24', endpoint: 'simulated' }),
  };
}

/** Returns an exec session that echoes its input. */
function echo(signal: AbortSignal): ExecSession {
  const waiting: Uint8Array[] = [Buffer.from('$ ')];
  let wake = (): void => {};
  let isOver = false;
  const end = (): void => {
    isOver = true;
    wake();
  };
  signal.addEventListener('abort', end, { once: true });
  return {
    output: (async function* () {
      while (!isOver || waiting.length > 0) {
        const bytes = waiting.shift();
        if (bytes !== undefined) yield { stream: 'stdout' as const, bytes };
        else await new Promise<void>((resolve) => (wake = resolve));
      }
    })(),
    write: async (bytes) => {
      waiting.push(bytes);
      wake();
    },
    end,
    resize: async () => undefined,
    exitCode: async () => 0,
  };
}

/** Waits for the given time, or until the signal is aborted. */
function untilNextPoll(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(end, ms);
    signal.addEventListener('abort', end, { once: true });
    function end(): void {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      resolve();
    }
  });
}
