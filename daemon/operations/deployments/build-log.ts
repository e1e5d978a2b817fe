/** The client's side of a build's log. It sends lines in batches. The CLI loads this file, so keep its imports light. */
import type { CallParams } from '../../commands/call.ts';
import type { TypedClient } from '../../commands/client.ts';

type Report = Omit<CallParams<'project/log-build'>, 'project' | 'lines'>;

const [sendEveryMs, signOfLifeMs] = [250, 5_000];
const [batchLinesMax, lineCharsMax, waitingLinesMax] = [2_000, 4_000, 200_000];
const batchCharsMax = 200_000;

export class BuildLog {
  readonly #call: (lines: string[], report: Report) => Promise<unknown>;
  readonly #lines: string[] = [];
  readonly #timer = setInterval(() => this.#tick(), sendEveryMs);
  #sent: Promise<void> = Promise.resolve();
  #idleMs = 0;
  /** Why the log is incomplete. A build does not fail for that. */
  error: unknown = null;

  constructor(client: TypedClient, target: { readonly project: string; readonly env?: string }) {
    this.#call = (lines, report) =>
      client.call('project/log-build', { ...target, ...report, lines });
  }

  write(line: string): void {
    if (this.#lines.length < waitingLinesMax) this.#lines.push(line.slice(0, lineCharsMax));
  }

  /** Sends the waiting lines, and with the last of them the report. It never rejects. */
  send(report: Report = {}): Promise<void> {
    this.#idleMs = 0;
    const send = async (): Promise<void> => {
      for (let lines = this.#batch(); ; lines = this.#batch()) {
        const isLast = this.#lines.length === 0;
        await this.#call(lines, isLast ? report : {});
        if (isLast) return;
      }
    };
    return (this.#sent = this.#sent.then(send).catch((error: unknown) => {
      this.error ??= error;
    }));
  }

  close(report?: Report): Promise<void> {
    clearInterval(this.#timer);
    return this.send(report);
  }

  #batch(): string[] {
    let chars = 0;
    const end = this.#lines.findIndex(
      (line, index) => index === batchLinesMax || (chars += line.length) > batchCharsMax,
    );
    return this.#lines.splice(0, end < 0 ? batchLinesMax : end);
  }

  #tick(): void {
    this.#idleMs += sendEveryMs;
    if (this.error === null && (this.#lines.length > 0 || this.#idleMs >= signOfLifeMs))
      void this.send();
  }
}
