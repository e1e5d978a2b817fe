/**
 * Reads a local instance's past output line by line across container restarts, optionally limited to a time range or
 * one run, and reports each exit. Following new output is in `follow-lines.ts`.
 */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type {
  ContainerRuntime,
  InstanceRun,
  OutputLine,
  OutputSpan,
} from '../../../plugins/container-runtime.ts';
import { timestampFromMs } from '../../base/timestamps.ts';
import { parseTime } from '../time-param.ts';
import type { OperationContext, StreamIo } from '../operation.ts';
import type { OutputChunk, OutputEnd, OutputText } from '../../answers/wire.ts';
import { invalid, refuse } from '../../base/errors.ts';

export const tailDefault = 10_000;

export interface LineOptions {
  readonly follow: boolean;
  readonly tail?: number | undefined;
  readonly sinceMs?: number | undefined;
  readonly timestamps: boolean;
  readonly text?: boolean | undefined;
  readonly ends?: boolean | undefined;
  readonly before?: string | undefined;
  readonly after?: string | undefined;
  readonly attempt?: number | undefined;
}

export interface LinesJob {
  readonly host: string;
  readonly fact: InstanceFact;
  readonly runtime: ContainerRuntime;
  readonly options: LineOptions;
  readonly io: StreamIo;
}

/** Whether the options require reading line by line. Otherwise raw bytes are streamed. */
export function isByLine({ text, ends, before, after, attempt }: LineOptions): boolean {
  const isPart = before !== undefined || after !== undefined || attempt !== undefined;
  return text === true || ends === true || isPart;
}

/** Throws INVALID if `follow` is combined with options that select only past output. */
export function assertFollowable({ follow, before, attempt = 0 }: LineOptions): void {
  if (!follow || (before === undefined && attempt === 0)) return;
  const what = before === undefined ? 'an earlier attempt' : 'output that ends at a given time';
  throw invalid(`cannot follow ${what}, because it receives no new lines`);
}

/** A time range of exact timestamps, in which null means unbounded. */
interface Span extends OutputSpan {
  /** When the requested run of the container exited. The exit is reported along with its output. */
  readonly endedAt: string | null;
}

/**
 * Computes the time range of the output to read. Throws CONFLICT if the requested run of the container (`attempt`) does
 * not exist.
 */
export function spanOf(
  context: OperationContext,
  { runtime, fact, host, options }: LinesJob,
): Span {
  const nowMs = context.clock.wallMs();
  const { sinceMs, attempt } = options;
  const since = laterOf(
    sinceMs === undefined ? null : timestampFromMs(Math.max(0, nowMs - sinceMs)),
    options.after === undefined ? null : parseTime(options.after, nowMs),
  );
  const before = options.before === undefined ? null : parseTime(options.before, nowMs);
  const runs = runtime.runs(fact.instance);
  if (attempt === undefined || (attempt === 0 && runs.length === 0))
    return { after: since, before, endedAt: null };
  const place = runs.length - 1 - attempt;
  const run = runs[place];
  if (run === undefined)
    refuse(
      `${host} has records of only ${runs.length} attempts to run ${fact.instance}, including the current one`,
      'request a more recent attempt',
    );
  const begin = runs[place - 1]?.endedAt ?? null;
  const { endedAt } = run;
  const after = laterOf(since, begin);
  const endsFirst = before === null || (endedAt !== null && endedAt < before);
  return endsFirst ? { after, before: endedAt, endedAt } : { after, before, endedAt: null };
}

function laterOf(a: string | null, b: string | null): string | null {
  return a === null || (b !== null && b > a) ? b : a;
}

/** Sends the output written so far. Throws the same errors as `spanOf`. */
export async function sendPast(context: OperationContext, job: LinesJob): Promise<void> {
  const { runtime, fact, options } = job;
  const { after, before, endedAt } = spanOf(context, job);
  const { tail = tailDefault } = options;
  const { instance, containerId } = fact;
  const { signal } = context;
  const lines = await runtime.pastLines({ instance, containerId }, { after, before, tail, signal });
  // Skip exits before the first returned line, because they belong to output that was not requested.
  const now = timestampFromMs(context.clock.wallMs());
  const first = lines.length < tail ? (after ?? '') : (lines[0]?.at ?? now);
  const ends = endsOf(runtime.runs(instance)).filter(
    ({ endedAt: at }) => at > first && (before === null || at < before || at === endedAt),
  );
  let sent = 0;
  for (const line of lines) {
    for (; (ends[sent]?.endedAt ?? line.at) < line.at; sent++) await sendEnd(job, ends[sent]);
    await sendLine(job, line);
  }
  for (; sent < ends.length; sent++) await sendEnd(job, ends[sent]);
}

export type EndedRun = InstanceRun & { readonly endedAt: string };

export function endsOf(runs: readonly InstanceRun[]): readonly EndedRun[] {
  return runs.filter((run): run is EndedRun => run.endedAt !== null);
}

export async function sendEnd(
  { host, fact, io, options }: LinesJob,
  run?: EndedRun,
): Promise<void> {
  if (run === undefined || options.ends !== true) return;
  const { endedAt: at, text: ended, exitCode, isOwn } = run;
  const end = { at, ended, exitCode, ...(isOwn === undefined ? {} : { isOwn }) };
  await io.send({ host, instance: fact.instance, ...end } satisfies OutputEnd);
}

export async function sendLine(
  job: Pick<LinesJob, 'host' | 'io' | 'options'> & { fact: Pick<InstanceFact, 'instance'> },
  line: OutputLine,
): Promise<void> {
  const { host, fact, io, options } = job;
  const from = { host, instance: fact.instance };
  if (options.text === true) return io.send({ ...from, ...line } satisfies OutputText);
  const text = `${options.timestamps ? `${line.at} ` : ''}${line.text}\n`;
  const bytes = Buffer.from(text).toString('base64');
  await io.send({ ...from, stream: line.stream, bytes } satisfies OutputChunk);
}
