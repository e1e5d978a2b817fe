/** Runs CLI commands against a simulated cluster in virtual time, using the real parser, operations and views. */
import { Interrupted } from '../../../daemon/cli/interrupted.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import type { CallControl } from '../../../daemon/operations/bus.ts';
import { yieldToEventLoop } from '../../../daemon/operations/yielding.ts';
import type { ServerLine } from '../../../daemon/answers/wire.ts';
import type { PageWorld } from '../../page/world.ts';
import { fakeTerminal } from './terminal.ts';
import type { Client, Params } from '../../../daemon/commands/client.ts';

export interface Outcome {
  readonly exit: number;
  /** Standard output and standard error, interleaved in the order in which they were written. */
  readonly output: string;
}

export interface CliOptions {
  /** Answers to type at the prompts, in order. */
  readonly answers?: readonly string[];
  /** Virtual time after which the client disconnects, as if the user pressed Ctrl-C. */
  readonly forMs?: number;
  /** How fast virtual time passes. Use a small step for a command that waits for real programs. */
  readonly stepMs?: number;
}

export function wordsOf(line: string): string[] {
  return [...line.matchAll(/'([^']*)'|\S+/g)].map(([word, quoted]) => quoted ?? word);
}

export async function runLine(
  world: PageWorld,
  line: string,
  { answers = ['y'], forMs = 300_000, stepMs = 250 }: CliOptions = {},
): Promise<Outcome> {
  const argv = wordsOf(line);
  let output = '';
  const terminal = {
    ...fakeTerminal({ answers: [...answers], env: { TRELLIS_DEBUG: '1' } }),
    out: (text: string) => void (output += text),
    note: (text: string) => void (output += `${text}\n`),
    write: async (_stream: string, bytes: Uint8Array) =>
      void (output += Buffer.from(bytes).toString()),
  };
  const caller = new AbortController();
  let exit: number | null = null;
  void runCli(argv, terminal, () => clientOf(world, caller.signal)).then((code) => (exit = code));
  for (let passedMs = 0; ; passedMs += stepMs) {
    for (let tick = 0; tick < 20 && exit === null; tick++) await yieldToEventLoop();
    if (exit !== null) return { exit, output };
    if (passedMs >= forMs) caller.abort();
    world.pass(stepMs);
  }
}

function clientOf(world: PageWorld, signal: AbortSignal): Client {
  const overWire = (data: unknown): unknown => JSON.parse(JSON.stringify(data ?? null));
  const noInput = (async function* () {})();
  const run = async (
    call: string,
    params: Params,
    control: CallControl,
    confirmedData?: string,
  ): Promise<unknown> => {
    const [group = '', command = ''] = call.split('/');
    const caller = {
      via: 'socket',
      session: world.session({}),
      ...(confirmedData && { confirmedData }),
    } as const;
    const asked = { group, command, params: overWire(params) };
    try {
      return overWire(await world.host(0).daemon.bus.run(asked, caller, { signal, ...control }));
    } catch (error) {
      throw signal.aborted ? new Interrupted() : error;
    }
  };
  return {
    call: (call, params, hooks = {}) =>
      run(
        call,
        params,
        {
          progress: (...line) => hooks.onProgress?.(...line),
          io: { send: async (data) => hooks.onData?.(overWire(data)), input: noInput },
        },
        hooks.confirmedData,
      ),
    open: async (call, params) => ({
      send: () => true,
      drained: async () => {},
      close: () => {},
      lines: (async function* () {
        const lines: ServerLine[] = [];
        const send = async (data: unknown) =>
          void lines.push({ type: 'data', data: overWire(data) });
        const data = await run(call, params, { io: { send, input: noInput } });
        yield* [...lines, { type: 'result', data } as const];
      })(),
    }),
  };
}
