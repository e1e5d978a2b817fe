/**
 * Implements `trellis logs SERVICE`. Output is printed unmodified, and each line is prefixed with its instance name if there
 * are several instances.
 */
import { TextDecoder } from 'node:util';
import type { OutputChunk, OutputEnd } from '../../answers/wire.ts';
import { when } from '../../commands/layout.ts';
import { plainText } from '../../commands/plain-text.ts';
import { progressHooks, printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import type { Style } from '../../commands/terminal.ts';

export async function run(run: Run): Promise<number> {
  const { terminal, options, params } = run;
  const isFollowing = params['follow'] === true;
  const entries: (LogEntry | OutputEnd)[] = [];
  const splitter = new LineSplitter();
  const emit = (entry: LogEntry | OutputEnd) => {
    if (!options.isJson) terminal.out(showEntry(entry, splitter.isMany, terminal.style));
    else if (isFollowing) terminal.out(`${JSON.stringify(entry)}\n`);
    else entries.push(entry);
  };
  // With `--attempt`, also show why the container exited, because that is usually why users ask for the logs of a
  // single run.
  const isOneTry = params['attempt'] !== undefined;
  const asked = isOneTry && !options.isJson ? { ends: true, ...params } : params;
  const answer = await run.client.call('service/logs', asked, {
    ...progressHooks(run),
    onData: (data) => {
      const message = data as OutputChunk | OutputEnd | Announcement;
      if ('ended' in message) emit(message);
      else splitter.push(message).forEach(emit);
    },
  });
  splitter.flush().forEach(emit);
  if (options.isJson && !isFollowing) printAnswer(run, entries);
  const missing = answer?.failed ?? [];
  for (const { reason, isGone } of missing) if (isGone === true) terminal.note(plainText(reason));
  const failed = missing.filter(({ isGone }) => isGone !== true);
  if (failed.length === 0) return missing.length === 0 ? 0 : 1;
  const names = failed.map(({ instance, host }) => `${instance} on ${host}`).join(', ');
  const why = isOneTry ? 'had no logs for the run selected with --attempt' : 'did not respond';
  terminal.note(`the output is incomplete: ${plainText(names)} ${why}`);
  if (!isOneTry) terminal.note('add --stored to read the copies on other hosts');
  return 1;
}

/** The first message of a log stream. It lists the instances, so that line prefixes are consistent from the start. */
export interface Announcement {
  readonly instances: readonly string[];
}

export interface LogEntry extends Pick<OutputChunk, 'host' | 'instance' | 'stream'> {
  readonly line: string;
}

const lineCharsMax = 1 << 20;

/** Reassembles output chunks into complete lines, separately for each instance and stream. */
export class LineSplitter {
  isMany = false;
  readonly #held = new Map<string, { chunk: OutputChunk; text: string; decoder: TextDecoder }>();

  push(data: OutputChunk | Announcement): LogEntry[] {
    if ('instances' in data) {
      this.isMany = data.instances.length > 1;
      return [];
    }
    const key = `${data.instance} ${data.stream}`;
    const held = this.#held.get(key) ?? { chunk: data, text: '', decoder: new TextDecoder() };
    held.text += held.decoder.decode(Buffer.from(data.bytes, 'base64'), { stream: true });
    const lines = held.text.split('\n');
    held.text = lines.pop() ?? '';
    if (held.text.length > lineCharsMax) {
      lines.push(held.text);
      held.text = '';
    }
    this.#held.set(key, held);
    return lines.map((line) => entryOf(data, line));
  }

  /** Returns any final lines that did not end with a newline. */
  flush(): LogEntry[] {
    const rests = [...this.#held.values()].filter(({ text }) => text !== '');
    this.#held.clear();
    return rests.map(({ chunk, text }) => entryOf(chunk, text));
  }
}

function entryOf(chunk: OutputChunk, line: string): LogEntry {
  const { host, instance, stream } = chunk;
  return { host, instance, stream, line: line.replace(/\r$/, '') };
}

function showEntry(entry: LogEntry | OutputEnd, isMany: boolean, style: Style): string {
  const from = isMany ? style.dim(`${entry.instance} | `) : '';
  if ('line' in entry) return `${from}${entry.line}\n`;
  return `${from}${style.dim(`── ${when(entry.at)} exited: ${plainText(entry.ended)} ──`)}\n`;
}
