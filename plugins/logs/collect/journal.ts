/** Collects the systemd journal with `journalctl --follow`. The journal is the buffer, so excess lines only wait. */
import type { NewLine } from '../service.ts';
import { Frames, levelOfPriority } from '../syslog/format.ts';
import { gapLine, type Intake } from './intake.ts';
import type { Timers } from '../../timers.ts';
import { startProgram } from '../../../daemon/system/start-program.ts';
import { jsonOrNull } from '../../../crdt/json.ts';

export const journalKey = 'journal';
const entryBytesMax = 1 << 20;
const options = [
  '--all',
  '--quiet',
  '--output=json',
  '--output-fields=MESSAGE,PRIORITY,SYSLOG_IDENTIFIER,_COMM,_TRANSPORT',
];

/** `line` is null for the daemon's own log lines, which it collects directly. The output of a crash is not among them. */
export function parseJournalEntry(json: string): { cursor: string; line: NewLine | null } | null {
  const entry = (jsonOrNull(json) ?? {}) as Record<string, unknown>;
  const field = (name: string): string => fieldText(entry[name]);
  const [cursor, text] = [field('__CURSOR'), field('MESSAGE')];
  if (cursor === '') return null;
  // Any user can choose a tag, so it must not look like the source of a task, a check or a syslog sender.
  const tag = field('SYSLOG_IDENTIFIER') || field('_COMM') || 'untagged';
  const source = tag.replace(/^(?=(task|check|syslog|metrics)\/)/, 'journal/');
  const isDaemon = source === 'trellis' && field('_TRANSPORT') === 'stdout';
  if (isDaemon && /^[a-z][\w.-]*( [\w.]+=|$)/.test(text)) return { cursor, line: null };
  const atMs = Math.floor(Number(field('__REALTIME_TIMESTAMP')) / 1_000);
  const level = levelOfPriority(Number(field('PRIORITY') || 6));
  return { cursor, line: { source, atMs, level, text } };
}

/** A field with control characters is a list of bytes, and a repeated field is a list of values. */
function fieldText(value: unknown): string {
  if (!Array.isArray(value)) return typeof value === 'string' ? value : '';
  if (value.every((one) => typeof one === 'number')) return Buffer.from(value).toString();
  return typeof value[0] === 'string' ? value[0] : '';
}

export class JournalCollector {
  readonly #intake: Intake;
  readonly #timers: Timers;
  #cursor: string | undefined;

  constructor(intake: Intake, timers: Timers, cursor: string | undefined) {
    this.#timers = timers;
    this.#intake = intake;
    this.#cursor = cursor;
  }

  /** Follows the journal, and rejects when journalctl ends or the signal aborts. */
  async follow(signal: AbortSignal): Promise<void> {
    // Since systemd 250, `--follow` skips the end of the previous boot, so catch up without it first.
    await this.#read([], signal);
    throw new Error(`journalctl failed: ${await this.#read(['--follow'], signal)}`);
  }

  /** Returns why journalctl ended. */
  async #read(more: readonly string[], signal: AbortSignal): Promise<string> {
    signal.throwIfAborted();
    let expected = this.#cursor;
    // Start at the last collected entry, not after it, to see whether the journal still reaches back that far.
    const start = expected ? [`--cursor=${expected}`, '--no-tail'] : ['--boot', '--lines=5000'];
    const { child, ended } = startProgram('journalctl', [...options, ...more, ...start], {
      signal,
    });
    const frames = new Frames(entryBytesMax);
    for await (const chunk of child.stdout as AsyncIterable<Buffer>) {
      while (!this.#intake.hasRoom('system', journalKey)) await this.#timers.sleep(200, signal);
      for (const entry of frames.push(chunk).map(parseJournalEntry)) {
        if (entry === null) this.#gap('dropped an entry that is larger than 1 MiB');
        else if (entry.cursor !== expected) {
          if (expected) this.#gap('lines may be missing: the journal has deleted older entries');
          this.#cursor = entry.cursor;
          const lines = entry.line === null ? [] : [entry.line];
          this.#intake.write('system', journalKey, lines, [journalKey, entry.cursor]);
        }
        expected = undefined;
      }
    }
    return (await ended).stderr.trim().slice(-200) || 'it exited';
  }

  #gap(reason: string): void {
    this.#intake.write('system', journalKey, [gapLine({ source: journalKey }, reason)]);
  }
}
