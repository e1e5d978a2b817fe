/** Starts the daemon, the guard and the CLI as simulated processes, as their `main.ts` files do on a real host. */
import { join } from 'node:path';
import { makeClient } from '../../../daemon/cli/client.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import { Daemon } from '../../../daemon/process/daemon.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { Clocks } from '../../../daemon/guard/clocks.ts';
import { Gates } from '../../../daemon/guard/gates/gates.ts';
import { Guard } from '../../../daemon/guard/guard.ts';
import { readSettings, type Settings } from '../../../daemon/guard/settings.ts';
import { GuardCore } from '../../../daemon/lease/core.ts';
import { toWireError } from '../../../daemon/operations/wire-error.ts';
import { resolvePaths } from '../../../daemon/base/paths.ts';
import type { Clock, Log } from '../../../daemon/base/ports.ts';
import { commandMsMax, socketPath, type CommandResult } from '../../explorer/cluster.ts';
import { releases } from '../../explorer/extras.ts';
import { current, SimProcess } from './kernel.ts';
import { cgroupRoot, type Machine } from './machine.ts';
import { runningBuild } from './modules/running-build.ts';
import { currentBuildFile } from './releases.ts';
import { makeStyle, type Terminal } from '../../../daemon/commands/terminal.ts';

const stopMsMax = 30_000;

/** Creates a process of the installed build. */
function processOf(machine: Machine, name: string): SimProcess {
  const process = new SimProcess(machine, name);
  const home = machine.files.find(currentBuildFile)?.data.toString();
  if (home !== undefined) process.execPath = `${home}/node`;
  machine.files.symlink(`/proc/${process.pid}/exe`, process.execPath);
  process.onExit.add(() => machine.files.remove(`/proc/${process.pid}`));
  return process;
}

/** Stops a process as systemd does. */
export async function stopProcess(
  process: SimProcess | undefined,
  sleep: (delayMs: number) => Promise<void>,
): Promise<void> {
  if (process === undefined) return;
  process.after(0, () => process.terminate());
  for (let waitedMs = 0; process.isAlive && waitedMs < stopMsMax; waitedMs += 50) await sleep(50);
  process.exit();
}

export async function restartGuard(caller: SimProcess): Promise<void> {
  const guard = caller.machine.process('guard');
  await stopProcess(guard, (delayMs) => caller.sleep(delayMs));
  if (guard !== undefined) void runGuard(guard.args);
}

export function startDaemon(machine: Machine): void {
  if (machine.process('daemon') !== undefined) return;
  const process = processOf(machine, 'daemon');
  machine.daemonFailure = null;
  let daemon: Daemon | undefined;
  const fail = (error: unknown): void => {
    machine.daemonFailure = reasonOf(error);
    logOf(process).error('daemon.failed', { error });
    process.exit();
  };
  const start = async (): Promise<void> => {
    if (process.execPath.includes(releases.broken)) throw new Error('this build is broken');
    daemon = new Daemon({
      paths: resolvePaths({}, { state: null, isRoot: true, home: '/root' }),
      version: runningBuild().version,
      clock: batchingClock(process),
      random: machine.kernel.random,
      log: logOf(process),
      listen: ['/ip4/0.0.0.0/tcp/7440'],
      advertise: null,
      api: { address: '0.0.0.0', port: 8443 },
      guard: { listen: '0.0.0.0:7441', maySpawn: true },
      hostsFile: null,
      https: 'all',
      refusesTasks: true,
    });
    await daemon.start();
  };
  process.after(0, () => void start().catch(fail));
  process.terminate = () => void daemon?.stop().then(() => process.exit(), fail);
}

/**
 * Fires the daemon's timers late, at the next multiple of `timerStepMs`, as on a busy host. The daemon then recomputes
 * its state once for many changes, which makes the simulation much faster.
 */
function batchingClock(process: SimProcess): Clock {
  const { kernel, machine } = process;
  return {
    monotonicMs: () => machine.uptimeMs,
    wallMs: () => Math.floor(kernel.wallMs),
    setTimer: (delayMs, fire) => {
      const dueMs = kernel.nowMs + Math.max(0, delayMs) + 0.01;
      const lateMs = Math.ceil(dueMs / kernel.timerStepMs) * kernel.timerStepMs;
      const event = process.after(lateMs - kernel.nowMs, fire);
      return { cancel: () => kernel.scheduler.cancel(event) };
    },
  };
}

/** Runs a guard that outlives the calling process, and resolves to its exit code. */
export function runGuard(args: readonly string[]): Promise<number> {
  const parent = current();
  const { machine, kernel } = parent;
  if (machine.process('guard') !== undefined) return Promise.resolve(0);
  const process = processOf(machine, 'guard');
  process.args = args;
  process.after(0, () => {
    const flags = ['--no-traffic', '--watchdog', 'none'];
    const settings = readSettings([...args, ...flags]) as Settings;
    const { bootId, files, engine } = machine;
    for (const dir of [settings.stateDir, settings.runDir]) files.makeDirectories(dir);
    // The freezer's self-test needs real processes, so record that it has passed.
    const passed = JSON.stringify({ bootId, result: { fault: null } });
    files.put(join(settings.runDir, 'gate-test.json'), passed);
    const log = logOf(process);
    const uptimeMs = (): number => machine.uptimeMs;
    const clocks = new Clocks({ monoMs: uptimeMs, bootMs: uptimeMs, wallMs: () => kernel.wallMs });
    const tree = { version: 'v2', root: cgroupRoot, freezer: engine, others: [] } as const;
    const guard = new Guard({
      settings,
      log,
      clocks,
      random: kernel.random,
      bootId,
      gates: new Gates(tree, { log, driver: 'cgroupfs' }),
      makeCore: (start) => new GuardCore(start, kernel.random, clocks.now()),
      exit: () => process.exit(),
    });
    process.terminate = () => void guard.shutDownGracefully().then(() => process.exit());
    void guard.start();
  });
  return new Promise((resolve) => process.onExit.add(() => parent.after(0, () => resolve(0))));
}

interface ClientOptions {
  readonly input: string;
  readonly limitMs: number;
  readonly env?: Terminal['env'];
}

/** Runs `trellis` without a terminal. If it is killed or exceeds its time limit, the exit code is 137. */
export function runCommand(
  machine: Machine,
  args: readonly string[],
  options: ClientOptions,
): Promise<CommandResult> {
  return runClient(machine, (terminal) => runCli(args, terminal), options);
}

/** Calls an operation, and prints its answer or error as JSON. */
export function runCall(
  machine: Machine,
  operation: string,
  params: object,
  token?: string,
): Promise<CommandResult> {
  const call = async (terminal: Terminal): Promise<number> => {
    try {
      const client = makeClient(socketPath, undefined, undefined, token);
      terminal.out(JSON.stringify(await client.call(operation, { ...params })));
      return 0;
    } catch (error) {
      terminal.out(JSON.stringify({ error: toWireError(error) }));
      return 1;
    }
  };
  return runClient(machine, call, { input: '', limitMs: commandMsMax });
}

function runClient(
  machine: Machine,
  main: (terminal: Terminal) => Promise<number>,
  { input, limitMs, env = {} }: ClientOptions,
): Promise<CommandResult> {
  const process = new SimProcess(machine, 'cli');
  const result = { code: 137, stdout: '', stderr: '' };
  const noTerminal = (): Promise<string> => Promise.reject(new Error('there is no terminal'));
  const terminal: Terminal = {
    env,
    isOutTty: false,
    isInTty: false,
    style: makeStyle(false),
    out: (text) => void (result.stdout += text),
    write: async (stream, bytes) => void (result[stream] += Buffer.from(bytes).toString()),
    note: (text) => void (result.stderr += `${text}\n`),
    setInterruptMessage: () => undefined,
    ask: noTerminal,
    askSecret: noTerminal,
    readInput: async () => Buffer.from(input),
  };
  const run = async (): Promise<void> => {
    result.code = await main(terminal);
    process.exit();
  };
  process.after(0, () => void run());
  process.after(limitMs, () => process.exit());
  return new Promise((resolve) =>
    process.onExit.add(() => machine.kernel.scheduler.after(0, () => resolve(result))),
  );
}

function logOf({ kernel, machine, name }: SimProcess): Log {
  const withErrors = (_key: string, value: unknown): unknown =>
    value instanceof Error ? value.stack : value;
  const write = (event: string, values: object = {}): void =>
    kernel.print?.(`${machine.name} ${name} ${event} ${JSON.stringify(values, withErrors)}`);
  const error = (event: string, values: object = {}): void => {
    write(event, values);
    // The daemon survives the bug of a plugin, but a test must not.
    if (event === 'plugin.error')
      kernel.crashes.push(`${name} on ${machine.name}: ${event} ${JSON.stringify(values)}`);
  };
  return { debug: () => undefined, info: write, warn: write, error };
}
