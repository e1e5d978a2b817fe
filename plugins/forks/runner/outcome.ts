/** Waits until a fork's services have started or failed, runs their `update.verify`, and reads their output. */
import { formatDuration } from '../../../crdt/durations.ts';
import type { Service } from '../../../crdt/objects.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import type { DesiredInstance } from '../../api.ts';
import type { Sandbox } from './sandbox.ts';
import { judge, type Judgment } from './state-of.ts';

/** How long a service may fail after all others have started. */
const failingMsMax = 8_000;
const pollMs = 100;
const outputLinesMax = 200;

export interface Trial {
  readonly sandbox: Sandbox;
  readonly wanted: readonly DesiredInstance[];
  readonly services: readonly Service[];
  /** How long all services must stay up. */
  readonly watchMs: number;
  readonly timeoutMs: number;
  readonly runsVerify: boolean;
  readonly signal: AbortSignal;
  progress(this: void, text: string): void;
}

export interface Outcome {
  readonly error?: string;
  readonly output: readonly string[];
}

type Context = Pick<HostContext, 'clock' | 'timers'>;

export async function outcomeOf(context: Context, trial: Trial): Promise<Outcome> {
  const untilMs = context.clock.monotonicMs() + trial.timeoutMs;
  const failed = await untilSettled(context, trial, untilMs);
  const isShown = ({ service, whenEnded }: DesiredInstance): boolean =>
    whenEnded !== undefined || failed.some((one) => one.service === service);
  const output = (
    await Promise.all(trial.wanted.filter(isShown).map((one) => outputOf(trial, one)))
  ).flat();
  if (failed.length > 0) return { error: failed.map(({ text }) => text).join('; '), output };
  for (const { name, update: { verify } = {} } of trial.runsVerify ? trial.services : []) {
    if (verify === undefined) continue;
    trial.progress(`running update.verify of ${name}`);
    const result = await runVerify(context, trial, { name, verify, untilMs });
    output.push(...result.output);
    if (result.error !== undefined) return { error: result.error, output };
  }
  return { output };
}

async function untilSettled(
  { clock, timers }: Context,
  { sandbox, wanted, services, watchMs, timeoutMs, signal, progress }: Trial,
  untilMs: number,
): Promise<readonly Judgment[]> {
  /** When each service began to fail. A crashing one looks ready between its exits. */
  const failing = new Map<string, { judgment: Judgment; atMs: number }>();
  const startingMs = new Map<string, number>();
  let steady = { key: '', atMs: 0 };
  let [busyMs, shown] = [0, ''];
  for (;;) {
    const nowMs = clock.monotonicMs();
    const all = wanted.map((one) => judge(one, sandbox.instances));
    const pending = all.filter(({ state }) => state !== 'ready');
    const key = `${pending.length} ${sandbox.instances.map((one) => `${one.containerId} ${one.restarts}`).join()}`;
    if (key !== steady.key) steady = { key, atMs: nowMs };
    if (pending.length === 0 && nowMs - steady.atMs >= watchMs) return [];
    if (pending.some(({ state }) => state === 'failed'))
      return pending.filter(({ state }) => state === 'failed');
    for (const judgment of pending) {
      const { service, state } = judgment;
      if (state === 'failing')
        failing.set(service, { atMs: nowMs, ...failing.get(service), judgment });
      if (state !== 'starting') continue;
      if (!failing.has(service)) busyMs = nowMs;
      if (!startingMs.has(service)) startingMs.set(service, nowMs);
      const limitMs =
        services.find(({ name }) => name === service)?.update?.healthTimeoutMs ?? Infinity;
      if (nowMs - startingMs.get(service)! > limitMs) return [timedOut(judgment, limitMs)];
    }
    const certain = pending.filter(
      ({ service, state }) =>
        state === 'failing' && nowMs - Math.max(busyMs, failing.get(service)!.atMs) >= failingMsMax,
    );
    if (certain.length > 0) return certain;
    // Without a network, no container has a status.
    const [broken] = sandbox.failures.filter(({ item }) => item === 'engine');
    if (broken !== undefined && nowMs - steady.atMs >= failingMsMax)
      throw new Error(broken.message);
    if (nowMs >= untilMs && pending.length > 0)
      return pending.map((one) => timedOut(one, timeoutMs));
    const text = `waiting for the fork's ${pending.map(({ service }) => service).join(', ')}`;
    if (pending.length > 0 && text !== shown) progress((shown = text));
    await timers.sleep(pollMs, signal);
  }
}

function timedOut(judgment: Judgment, limitMs: number): Judgment {
  return { ...judgment, text: `after ${formatDuration(limitMs)}, ${judgment.text}` };
}

async function outputOf(
  { sandbox, signal }: Trial,
  { instance }: DesiredInstance,
): Promise<string[]> {
  const { containerId = '' } = sandbox.instances.find((one) => one.instance === instance) ?? {};
  const span = { after: null, before: null, tail: outputLinesMax, signal };
  const lines = await sandbox.runtime
    .pastLines({ instance, containerId }, span)
    .catch((error: unknown) => [{ text: `(cannot read the output: ${reasonOf(error)})` }]);
  return lines.map(({ text }) => `${instance} | ${text.slice(0, 1_000)}`);
}

async function runVerify(
  { clock, timers }: Context,
  { sandbox, signal: ended }: Trial,
  { name, verify, untilMs }: { name: string; verify: readonly string[]; untilMs: number },
): Promise<Outcome> {
  const fact = sandbox.instances.find(
    ({ service, state }) => service === name && state === 'running',
  );
  if (fact === undefined) return { output: [] };
  const deadline = timers.deadline(Math.max(1_000, untilMs - clock.monotonicMs()), [ended]);
  let text = '';
  const resultOf = (failure: string | null): Outcome => {
    const lines = sandbox
      .mask(text)
      .split('\n')
      .filter((line) => line.trim() !== '')
      .slice(-outputLinesMax);
    const output = lines.map((line) => `${fact.instance} | ${line.slice(0, 1_000)}`);
    const last = lines.length === 0 ? '' : `: ${lines.at(-1)!.slice(0, 200)}`;
    return failure === null
      ? { output }
      : { error: `update.verify of ${name} ${failure}${last}`, output };
  };
  try {
    const session = await sandbox.runtime.exec(fact.containerId, {
      command: verify,
      isTty: false,
      signal: deadline.signal,
    });
    session.end();
    for await (const { bytes } of session.output)
      text = (text + Buffer.from(bytes).toString()).slice(-100_000);
    deadline.signal.throwIfAborted();
    const code = await session.exitCode();
    return resultOf(code === 0 ? null : `exited with code ${code}`);
  } catch (error) {
    if (!deadline.isExpired) throw error;
    return resultOf('did not finish in time');
  } finally {
    deadline.end();
  }
}
