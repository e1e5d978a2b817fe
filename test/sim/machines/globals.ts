/**
 * Replaces the timers, clocks and random numbers of this thread with those of the current simulated process. Outside a
 * simulated process, they keep their real behavior.
 */
import type { ScheduledEvent } from '../scheduler.ts';
import { current, currentOrNull, systemError, type SimProcess } from './kernel.ts';

class SimTimer {
  readonly #process = current();
  readonly #fire: () => void;
  readonly #delayMs: number;
  readonly #isRepeated: boolean;
  #event: ScheduledEvent | null = null;

  constructor(fire: () => void, delayMs: number, isRepeated: boolean) {
    this.#fire = fire;
    this.#delayMs = delayMs;
    this.#isRepeated = isRepeated;
    this.refresh();
  }

  refresh(): this {
    this.cancel();
    this.#event = this.#process.after(this.#delayMs, () => {
      if (this.#isRepeated) this.refresh();
      this.#fire();
    });
    return this;
  }

  cancel(): void {
    if (this.#event !== null) this.#process.kernel.scheduler.cancel(this.#event);
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

type Callback = (...args: unknown[]) => void;

/** Replaces a method while a simulated process runs. */
function replace(
  owner: object,
  name: string,
  simulated: (process: SimProcess, ...args: never[]) => unknown,
): void {
  const real = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
  const value = (...args: never[]): unknown => {
    const process = currentOrNull();
    return process === null ? real.apply(owner, args) : simulated(process, ...args);
  };
  Object.defineProperty(owner, name, { value, configurable: true, writable: true });
}

function replaceTimers(): void {
  const timer =
    (isRepeated: boolean) =>
    (_: SimProcess, fire: Callback, delayMs = 1, ...args: unknown[]) =>
      new SimTimer(() => fire(...args), Math.max(1, delayMs), isRepeated);
  replace(globalThis, 'setTimeout', timer(false));
  replace(globalThis, 'setInterval', timer(true));
  replace(globalThis, 'setImmediate', (_, fire: Callback) => new SimTimer(fire, 0, false));
  for (const name of ['clearTimeout', 'clearInterval', 'clearImmediate'])
    replace(globalThis, name, (_, handle?: SimTimer | null) => handle?.cancel());
  const timedOut = new DOMException('The operation was aborted due to timeout', 'TimeoutError');
  replace(AbortSignal, 'timeout', (process, delayMs: number) => {
    const limit = new AbortController();
    process.after(delayMs, () => limit.abort(timedOut));
    return limit.signal;
  });
}

const dependents = new WeakMap<AbortSignal, AbortController[]>();

/** Node.js keeps the result of `AbortSignal.any` alive while it has listeners, and with it every killed process. */
function anySignal(_: SimProcess, sources: readonly AbortSignal[]): AbortSignal {
  const combined = new AbortController();
  for (const source of sources) {
    if (source.aborted) combined.abort(source.reason);
    if (!dependents.has(source)) {
      const own: AbortController[] = [];
      dependents.set(source, own);
      source.addEventListener('abort', () => own.forEach((one) => one.abort(source.reason)));
    }
    dependents.get(source)!.push(combined);
  }
  return combined.signal;
}

function replaceClocks(): void {
  replace(Date, 'now', ({ kernel }) => Math.floor(kernel.wallMs));
  globalThis.Date = new Proxy(Date, {
    construct: (real, args) => Reflect.construct(real, args.length === 0 ? [real.now()] : args),
  });
  replace(performance, 'now', ({ kernel, startedMs }) => kernel.nowMs - startedMs);
  replace(process, 'uptime', ({ kernel, startedMs }) => (kernel.nowMs - startedMs) / 1_000);
  replace(process.hrtime, 'bigint', ({ machine }) => BigInt(Math.round(machine.uptimeMs * 1e6)));
}

function replaceProcess(): void {
  for (const name of ['pid', 'execPath'] as const) {
    const real = process[name];
    Object.defineProperty(process, name, { get: () => currentOrNull()?.[name] ?? real });
  }
  replace(process, 'getuid', () => 0);
  replace(process, 'umask', () => 0o022);
  replace(process, 'kill', ({ machine }, pid: number, signal?: string | number) => {
    const target = machine.processes.get(Math.abs(pid));
    if (target === undefined) throw systemError('ESRCH', `kill ${pid}`);
    if (signal !== 0) target.exit();
  });
  for (const event of ['uncaughtException', 'unhandledRejection'])
    process.on(event, (error: unknown) => {
      const crashed = currentOrNull();
      if (crashed === null) throw error;
      const reason = error instanceof Error ? error.stack : String(error);
      crashed.kernel.crashes.push(`${crashed.name} on ${crashed.machine.name}: ${reason}`);
      crashed.exit();
    });
}

export function replaceGlobals(): void {
  replaceTimers();
  replace(AbortSignal, 'any', anySignal);
  replaceClocks();
  replaceProcess();
  replace(Math, 'random', ({ kernel }) => kernel.random.next());
  replace(globalThis, 'fetch', () => Promise.reject(systemError('ENETUNREACH', 'fetch')));
  replace(crypto, 'getRandomValues', ({ kernel }, bytes: Uint8Array) => {
    bytes.set(kernel.random.bytes(bytes.length));
    return bytes;
  });
  // WebCrypto works on other threads, in real time. Libraries fall back to JavaScript if it lacks an algorithm.
  replace(crypto.subtle, 'importKey', () =>
    Promise.reject(new DOMException('WebCrypto is not simulated', 'NotSupportedError')),
  );
}
