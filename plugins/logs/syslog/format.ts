/** Reads syslog messages (RFC 3164 and 5424) and their TCP framing (RFC 6587), and writes RFC 5424. No side effects. */
import type { LineLevel } from '../service.ts';
import type { StoredLine } from '../store/line.ts';

export interface SyslogMessage {
  readonly tag: string;
  readonly level: LineLevel;
  readonly text: string;
  readonly messageId?: string;
}

const untagged = 'untagged';
const severities = { error: 3, warn: 4, info: 6, debug: 7 } as const;
const daemonFacility = 3;
const modernHeader =
  /^1 \S{1,40} \S{1,255} ([!-~]{1,128}) \S{1,128} (\S{1,32}) (?:-(?: |$)|(?=\[))/;
const time = /^(?:[A-Z][a-z]{2} [ \d]?\d \d\d:\d\d:\d\d|\d{4}-\d\d-\d\dT\S{8,25}) /;
const tagOnly = /^([A-Za-z/][\w./@-]{0,127})(?:\[\d{1,10}\])?:(?: |$)/;

export function levelOfPriority(priority: number): LineLevel {
  const severity = priority % 8;
  return severity <= 3 ? 'error' : severity === 4 ? 'warn' : severity === 7 ? 'debug' : 'info';
}

/** Whatever is not clearly a header stays in the text, including structured data. */
export function parseSyslog(message: string): SyslogMessage {
  const whole = (message.endsWith('\0') ? message.slice(0, -1) : message).trimEnd();
  const [prefix = '', priority] = /^<(\d{1,3})>/.exec(whole) ?? [];
  if (!(Number(priority) < 192)) return { tag: untagged, level: 'info', text: whole };
  const [level, body] = [levelOfPriority(Number(priority)), whole.slice(prefix.length)];
  const [header, name = '-', messageId = '-'] = modernHeader.exec(body) ?? [];
  if (header !== undefined) {
    const text = body.slice(header.length).replace('\uFEFF', '');
    return { tag: name === '-' ? untagged : name, level, text, messageId };
  }
  const rest = body.replace(time, '');
  // A host name can only follow a time.
  for (const text of rest === body ? [rest] : [rest, rest.replace(/^[\w.:-]{1,255} /, '')]) {
    const [found = '', tag] = tagOnly.exec(text) ?? [];
    if (tag !== undefined) return { tag, level, text: text.slice(found.length) };
  }
  return { tag: untagged, level, text: rest };
}

/** Returns a message with its length in front, so that a line feed in the text cannot start another message. */
export function formatSyslog(line: StoredLine, host: string, messageId: string): string {
  const word = (text: string, max: number): string =>
    text.replaceAll(/[^!-~]/g, '_').slice(0, max) || '-';
  const header = `<${daemonFacility * 8 + severities[line.level]}>1 ${new Date(line.atMs).toISOString()}`;
  const message = `${header} ${word(host, 255)} ${word(line.source, 48)} ${line.boot} ${messageId} - ${line.text}`;
  return `${Buffer.byteLength(message)} ${message}`;
}

/** Splits a stream into messages that start with their length or end with a line feed or NUL. Long ones are truncated. */
export class Frames {
  readonly #bytesMax: number;
  /** Bytes, as a Latin-1 string. */
  #pending = '';
  /** The rest of a truncated message: a number of bytes, or everything up to the end of the line. */
  #skip: number | 'line' = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  push(chunk: Buffer): string[] {
    const messages: string[] = [];
    let rest = this.#skipped(this.#pending + chunk.toString('latin1'));
    while (rest !== '') {
      const [prefix = '', counted] = /^([1-9]\d{0,8}) (?=<)/.exec(rest) ?? [];
      const length = counted === undefined ? lineEnd(rest) : Number(counted);
      const kept = Math.min(length, this.#bytesMax);
      if (rest.length < prefix.length + kept) break;
      if (kept > 0) messages.push(rest.slice(prefix.length, prefix.length + kept));
      this.#skip = counted === undefined ? 'line' : length - kept;
      rest = this.#skipped(rest.slice(prefix.length + kept));
    }
    this.#pending = rest;
    return messages.map((text) => Buffer.from(text, 'latin1').toString());
  }

  /** Returns the incomplete message at the end of the stream. */
  end(): string[] {
    return this.#pending === '' ? [] : [Buffer.from(this.#pending, 'latin1').toString()];
  }

  #skipped(text: string): string {
    const bytes = this.#skip === 'line' ? lineEnd(text) + 1 : this.#skip;
    if (bytes !== Infinity) this.#skip = Math.max(0, bytes - text.length);
    return text.slice(bytes);
  }
}

function lineEnd(text: string): number {
  // eslint-disable-next-line no-control-regex -- some senders end a message with NUL.
  const index = text.search(/[\n\0]/);
  return index < 0 ? Infinity : index;
}
