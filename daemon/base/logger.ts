/**
 * The daemon's logger, which writes JSON, or text for a terminal or the journal. Writes are synchronous so that the
 * last line before a crash or `process.exit` is not lost, and because an asynchronous destination may not be open yet.
 * Values whose key looks like a secret are redacted, and long values are truncated.
 */
import { pino, type DestinationStream, type LevelWithSilent } from 'pino';
import { formatEvent, formatJournalLine, type LogLevel } from './journal.ts';
import type { Log, LoggedEvent } from './ports.ts';

const secretKey =
  /pass(word|phrase)|secret|token|seed|private|credential|authorization|cookie|^code$|inviteCode|recovery/i;
const textCharsMax = 2_000;
const itemsMax = 50;
const depthMax = 5;
const unseenMax = 200;

export interface LoggerOptions {
  /** The minimum level to log: 'debug', 'info' (default), 'warn', 'error' or 'silent'. */
  readonly level?: LevelWithSilent;
  /** Where log lines are written. Defaults to standard error. */
  readonly destination?: DestinationStream;
  /** Fields added to every log line, such as { host: 'h1' }. */
  readonly base?: Record<string, unknown>;
  /** The output format. Defaults to 'json'. */
  readonly format?: 'json' | 'journal' | 'terminal';
}

export function createLog(options: LoggerOptions = {}): Log {
  const destination = options.destination ?? pino.destination({ dest: 2, sync: true });
  const logger = pino(
    {
      level: options.level ?? 'info',
      base: options.base ?? null,
      messageKey: 'event',
      formatters: { level: (label) => ({ level: label }) },
      timestamp: pino.stdTimeFunctions.isoTime,
    },
    destination,
  );
  const unseen: LoggedEvent[] = [];
  const remember = (event: LoggedEvent): void => {
    if (unseen.push(event) > unseenMax) unseen.shift();
  };
  let listener = remember;
  const follow: Log['follow'] = (next) => {
    listener = next;
    for (const event of unseen.splice(0)) next(event);
    return () => (listener = remember);
  };
  const at =
    (level: LogLevel) =>
    (event: string, values?: Record<string, unknown>): void => {
      const isEnabled = logger.isLevelEnabled(level);
      if (level === 'debug' && !isEnabled) return;
      const cleaned = clean(values ?? {}, 0) as LoggedEvent['values'];
      if (level !== 'debug') listener({ atMs: Date.now(), level, event, values: cleaned });
      if (!isEnabled) return;
      if (options.format === 'journal')
        destination.write(formatJournalLine(level, event, { ...options.base, ...cleaned }));
      else if (options.format === 'terminal')
        destination.write(formatTerminalLine(level, event, cleaned));
      else logger[level](cleaned, event);
    };
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), follow };
}

/** Formats a line such as `14:02:11 warn  docker.pull-failed image=redis:7`, with the local time. */
function formatTerminalLine(level: LogLevel, event: string, values: LoggedEvent['values']): string {
  return `${new Date().toTimeString().slice(0, 8)} ${level.padEnd(5)} ${formatEvent(event, values)}\n`;
}

export const silentLog: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

function clean(value: unknown, depth: number): unknown {
  if (typeof value === 'string') return truncate(value);
  if (typeof value === 'bigint') return value.toString();
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Error) return cleanError(value, depth);
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  if (depth >= depthMax) return '(deeper)';
  if (value instanceof Map || value instanceof Set) return clean([...value], depth);
  if (Array.isArray(value)) {
    const items = value.slice(0, itemsMax).map((item) => clean(item, depth + 1));
    return value.length > itemsMax ? [...items, `(${value.length - itemsMax} more)`] : items;
  }
  const out: Record<string, unknown> = {};
  for (const [key, item] of Object.entries(value).slice(0, itemsMax)) {
    out[key] = secretKey.test(key) ? '(hidden)' : clean(item, depth + 1);
  }
  return out;
}

function cleanError(error: Error, depth: number): unknown {
  return {
    name: error.name,
    message: truncate(error.message),
    ...('code' in error ? { code: error.code } : {}),
    ...(error.stack === undefined ? {} : { stack: truncate(error.stack) }),
    ...(error.cause === undefined || depth >= depthMax
      ? {}
      : { cause: clean(error.cause, depth + 1) }),
  };
}

function truncate(text: string): string {
  return text.length <= textCharsMax
    ? text
    : `${text.slice(0, textCharsMax)} (${text.length} characters)`;
}
