/**
 * Follows an instance's output line by line across restarts, and reports each exit. The engine's stream may end before
 * a process's final lines, which are often the most important, so they are read from the log after the exit is
 * reported.
 */
import type { OutputLine, OutputSpan } from '../../../plugins/container-runtime.ts';
import { timestampFromMs } from '../../base/timestamps.ts';
import { nextPoll, followRuns, type LogRun } from './follow-logs.ts';
import {
  endsOf,
  sendEnd,
  sendLine,
  spanOf,
  tailDefault,
  type EndedRun,
  type LinesJob,
} from './log-lines.ts';
import type { OperationContext } from '../operation.ts';
import type { OutputGap } from '../../answers/wire.ts';
import { definedFields } from '../../base/defined.ts';

/** How long to wait for the engine to report an exit after the last line. */
const endMsMax = 2_000;
const finalLinesMax = 1_000;

/** Follows an instance's output, and resolves when no more is expected on this host. */
export async function followLines(context: OperationContext, job: LinesJob): Promise<void> {
  const follower = new LineFollower(context, job);
  await followRuns(context, job, (run) => follower.follow(run));
}

class LineFollower {
  readonly #context: OperationContext;
  readonly #job: LinesJob;
  /** Exact timestamp of the newest line or exit that was sent or was too old to send. '' if there is none. */
  #sentUntil: string;
  #isFirst = true;

  constructor(context: OperationContext, job: LinesJob) {
    this.#context = context;
    this.#job = job;
    const isNewOnly = job.options.tail === 0;
    const begin = isNewOnly ? timestampFromMs(context.clock.wallMs()) : spanOf(context, job).after;
    this.#sentUntil = begin ?? '';
  }

  async follow({ containerId, isAgain }: LogRun): Promise<void> {
    const { runtime, options } = this.#job;
    const { signal } = this.#context;
    const isResuming = this.#isFirst && options.after !== undefined;
    if (isResuming) await this.#catchUp(containerId);
    const tail = this.#isFirst && !isResuming ? options.tail : undefined;
    const since = this.#isFirst || isAgain ? this.#sentUntil : '';
    let hasOutput = false;
    const from = definedFields({ tail, since: since || undefined });
    for await (const line of runtime.lines(containerId, { follow: true, signal, ...from })) {
      // Skip lines that were already sent. Also skip container exits from before the first line, because they belong to
      // output that was not requested.
      if ((isAgain || isResuming) && line.at <= since) continue;
      if (this.#isFirst && !isResuming && !hasOutput) this.#sentUntil = line.at;
      hasOutput = true;
      await this.#send(line);
    }
    if (signal.aborted) return;
    const end = await this.#end();
    await this.#sendFinalLines(containerId, end);
    for (const one of this.#newEnds()) await this.#sendExit(one);
    this.#isFirst = false;
  }

  /**
   * Sends the output that the client missed while disconnected. The container may have been recreated since, so the
   * engine may no longer have that output.
   */
  async #catchUp(containerId: string): Promise<void> {
    const { fact, options, host, io } = this.#job;
    const { instance } = fact;
    const { tail = tailDefault } = options;
    // Read the exits first, so that all output before them is already in the log.
    const ends = this.#newEnds();
    const span = { after: this.#sentUntil, before: null, tail: tail + 1 };
    const found = await this.#pastLines(containerId, span);
    const lines = found.slice(-tail);
    const at = lines[0]?.at;
    if (found.length > tail && at !== undefined)
      await io.send({ host, instance, at, isGap: true } satisfies OutputGap);
    for (const line of lines) await this.#send(line);
    for (const end of ends) if (end.endedAt > this.#sentUntil) await this.#sendExit(end);
  }

  async #send(line: OutputLine): Promise<void> {
    for (const end of this.#newEnds()) if (end.endedAt < line.at) await this.#sendExit(end);
    await sendLine(this.#job, line);
    // Lines from stdout and stderr can arrive slightly out of order.
    if (line.at > this.#sentUntil) this.#sentUntil = line.at;
  }

  async #sendExit(end: EndedRun): Promise<void> {
    await sendEnd(this.#job, end);
    this.#sentUntil = end.endedAt;
  }

  #pastLines(containerId: string, span: OutputSpan & { readonly tail: number }) {
    const { runtime, fact } = this.#job;
    return runtime.pastLines({ ...fact, containerId }, { ...span, signal: this.#context.signal });
  }

  #newEnds(): readonly EndedRun[] {
    const { runtime, fact } = this.#job;
    return endsOf(runtime.runs(fact.instance)).filter(({ endedAt }) => endedAt > this.#sentUntil);
  }

  /**
   * Waits until the exit of the container that was being followed is reported. Returns null if it is not reported in
   * time.
   */
  async #end(): Promise<EndedRun | null> {
    const { clock, signal } = this.#context;
    const untilMs = clock.monotonicMs() + endMsMax;
    while (this.#newEnds().length === 0 && clock.monotonicMs() < untilMs && !signal.aborted)
      await nextPoll(this.#context);
    return this.#newEnds().at(-1) ?? null;
  }

  async #sendFinalLines(containerId: string, end: EndedRun | null): Promise<void> {
    const isSilent = this.#sentUntil === '';
    const lines = await this.#pastLines(containerId, {
      after: isSilent ? null : this.#sentUntil,
      before: end?.endedAt ?? null,
      tail: isSilent ? (this.#job.options.tail ?? finalLinesMax) : finalLinesMax,
    });
    for (const line of lines) await this.#send(line);
  }
}
