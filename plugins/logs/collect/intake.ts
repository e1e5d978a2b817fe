/** The one way into this host's log. It masks secrets, enforces the limits, and reports what is missing. */
import { count } from '../../../crdt/listed.ts';
import type { Masker } from '../../../daemon/base/masker.ts';
import type { LogSeries, NewLine, WrittenLine } from '../service.ts';
import { encodeLine, isTime, truncate } from '../store/line.ts';
import type { Cursor, SeriesWriter } from '../store/writer.ts';
import type { Boot } from './boot.ts';
import type { Clock, Log } from '../../../daemon/base/ports.ts';

export interface IntakeOptions {
  readonly writers: Readonly<Record<LogSeries, SeriesWriter>>;
  readonly boot: Pick<Boot, 'atMs' | 'session' | 'previous'>;
  readonly clock: Clock;
  readonly log: Log;
  masker(): Masker | null;
  /** Called when there is something to flush. `isRoutine` is set for the daemon's own informational lines. */
  onQueued(isRoutine?: boolean): void;
}

const linesPerSecond = { source: 1_000, group: 5_000 };
const burstMs = 10_000;
/** A longer line counts as several. */
const charsPerLine = 512;
const sourceCharsMax = 200;
const gapsMax = 1_000;

/** Syslog has a limit of its own, so that other machines cannot crowd out this host's system log. */
function groupOf(series: LogSeries, sender: string): string {
  return sender.startsWith('syslog/') ? 'syslog' : series;
}

export function gapLine(from: Pick<NewLine, 'source' | 'service'>, reason: string): NewLine {
  return { ...from, level: 'warn', text: `[gap] ${reason}` };
}

export class Intake {
  readonly listeners = new Set<(line: WrittenLine) => void>();
  readonly #options: IntakeOptions;
  /** For each sender and group, the time at which its lines so far would have been written at the allowed rate. */
  readonly #busyUntilMs = new Map<string, number>();
  readonly #dropped = new Map<string, { series: LogSeries; source: string; lines: number }>();

  constructor(options: IntakeOptions) {
    this.#options = options;
  }

  /** Adds a line from a sender that cannot wait, or drops it. */
  append(series: LogSeries, line: NewLine, sender = line.source): void {
    if (this.hasRoom(series, sender)) return this.write(series, sender, [line]);
    const source = this.#dropped.size < gapsMax ? sender : 'trellis';
    const lines = (this.#dropped.get(`${series} ${source}`)?.lines ?? 0) + 1;
    this.#dropped.set(`${series} ${source}`, { series, source, lines });
    this.#options.onQueued();
  }

  /** A quiet sender is exempt from the limit of its group, so that a flood from others does not silence it. */
  hasRoom(series: LogSeries, sender: string, isQuiet = false): boolean {
    const limitMs = this.#options.clock.monotonicMs() + burstMs;
    const isFree = (key: string): boolean => (this.#busyUntilMs.get(key) ?? 0) < limitMs;
    if (this.#options.writers[series].isFull) return false;
    return isFree(`${series} ${sender}`) && (isQuiet || isFree(groupOf(series, sender)));
  }

  /** Adds lines together with their sender's cursor. The caller has checked `hasRoom`. */
  write(series: LogSeries, sender: string, lines: readonly NewLine[], cursor?: Cursor): void {
    const { writers, clock, boot, log } = this.#options;
    const masker = series === 'records' ? null : this.#options.masker();
    const nowMs = Math.floor(clock.wallMs());
    const written = lines.map((line): WrittenLine => {
      const atMs = isTime(line.atMs) ? line.atMs : nowMs;
      return {
        series,
        atMs,
        boot: atMs < boot.atMs && boot.atMs <= nowMs ? boot.previous : boot.session,
        level: line.level ?? 'info',
        source: line.source.slice(0, sourceCharsMax),
        text: truncate(masker?.mask(line.text) ?? line.text),
        ...(line.service === undefined ? {} : { service: line.service }),
      };
    });
    const text = written.map(encodeLine).join('');
    writers[series].add(text, cursor);
    const cost = Math.max(lines.length, text.length / charsPerLine);
    this.#charge(`${series} ${sender}`, cost / linesPerSecond.source);
    this.#charge(groupOf(series, sender), cost / linesPerSecond.group);
    const isOwn = sender === 'trellis' || sender.startsWith('event/');
    this.#options.onQueued(isOwn && written.every(({ level }) => level === 'info'));
    for (const listener of this.listeners) {
      try {
        for (const line of written) listener(line);
      } catch (error) {
        // A higher level would be collected, and call the listener again.
        log.debug('logs.listener-failed', { error });
      }
    }
  }

  /** Writes one line for each sender whose lines were dropped. Call it before each flush. */
  reportGaps(): void {
    for (const [key, { series, source, lines }] of this.#dropped) {
      if (this.#options.writers[series].isFull) {
        this.#options.onQueued();
        continue;
      }
      this.#dropped.delete(key);
      const reason = `dropped ${count(lines, 'line')}: over the rate limit, or the disk was full`;
      this.write(series, source, [gapLine({ source }, reason)]);
    }
    const nowMs = this.#options.clock.monotonicMs();
    for (const [key, untilMs] of this.#busyUntilMs)
      if (untilMs < nowMs) this.#busyUntilMs.delete(key);
  }

  #charge(key: string, seconds: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    const untilMs = Math.max(nowMs, this.#busyUntilMs.get(key) ?? 0) + seconds * 1_000;
    this.#busyUntilMs.set(key, Math.min(untilMs, nowMs + 2 * burstMs));
  }
}
