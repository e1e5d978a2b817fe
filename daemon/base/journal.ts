/**
 * Formats log lines for the systemd journal: a syslog priority, the event name, and its values as `key=value`. The
 * journal adds the timestamp.
 */
import { fstatSync } from 'node:fs';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** Syslog priorities for each log level, as defined in sd-daemon(3). */
const priorities: Readonly<Record<LogLevel, number>> = { error: 3, warn: 4, info: 6, debug: 7 };

/**
 * Whether a file descriptor is connected to the journal. JOURNAL_STREAM holds the stream's device and inode. The variable alone
 * is not enough: a child process inherits it even if its output goes to a file or a pipe.
 */
export function isJournalStream(fd: number, env: NodeJS.ProcessEnv = process.env): boolean {
  const stream = env['JOURNAL_STREAM'];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(fd, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/**
 * Formats a log event as exactly one newline-terminated line, such as `<4>docker.pull-failed image=redis:7 reason="no
 * such host"`.
 */
export function formatJournalLine(
  level: LogLevel,
  event: string,
  values: Readonly<Record<string, unknown>> = {},
): string {
  return `<${priorities[level]}>${formatEvent(event, values)}\n`;
}

export function formatEvent(event: string, values: Readonly<Record<string, unknown>>): string {
  return [event.replaceAll(/\p{Cc}+/gu, ' '), ...formatPairs(values, '')].join(' ');
}

/** Formats values as `key=value` pairs. Nested objects become dotted keys, such as `error.code=ENOSPC`. */
function formatPairs(values: object, prefix: string): string[] {
  return Object.entries(values).flatMap(([key, value]: [string, unknown]) => {
    if (value === undefined) return [];
    if (isNested(value)) return formatPairs(value, `${prefix}${key}.`);
    return [`${formatValue(prefix + key)}=${formatValue(value)}`];
  });
}

function isNested(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false;
  return Object.keys(value).length > 0;
}

function formatValue(value: unknown): string {
  const isBareWord = typeof value === 'string' && /^[^\s"=\p{Cc}]+$/u.test(value);
  return isBareWord ? value : JSON.stringify(value);
}
