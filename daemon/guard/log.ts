/**
 * The guard's log. It writes to the journal under systemd, and otherwise writes JSON lines to stderr or to a rotated
 * file (at most twice `fileBytesMax` in total). Writes are synchronous, because the last line before a crash matters
 * most. Events are rare, since renewals are not logged.
 */
import { closeSync, openSync, renameSync, statSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { formatJournalLine, type LogLevel } from '../base/journal.ts';
import type { Log } from '../base/ports.ts';

/** The log file is rotated to `<name>.1` when it exceeds this size. */
const fileBytesMax = 1 << 20;
/** Maximum length of a log line. Longer ones are truncated. */
const lineCharsMax = 4096;
/** Maximum number of log lines per event per second. The rest are suppressed and reported as a count. */
const linesPerSecondMax = 20;

const stderrFd = 2;

export type GuardLog = Log & {
  toFile(path: string): void;
  /** Sends lines to this journal stream from now on. */
  toJournal(fd: number): void;
};

export function createGuardLog(nowMs: () => number): GuardLog {
  let file: { readonly path: string; fd: number; bytes: number } | null = null;
  let journal: Socket | null = null;
  const admit = rateLimiter(nowMs);
  const write = (line: string): void => {
    try {
      if (file === null) {
        writeSync(stderrFd, line);
        return;
      }
      if (file.bytes + line.length > fileBytesMax) file = rotate(file);
      file.bytes += writeSync(file.fd, line);
    } catch {
      // A full disk or closed pipe must not stop the guard, and there is nowhere left to report it.
      file = null;
    }
  };
  const at =
    (level: LogLevel) =>
    (event: string, values: Record<string, unknown> = {}): void => {
      const dropped = admit(event);
      if (dropped === null) return;
      const extra = dropped > 0 ? { suppressed: dropped } : {};
      if (journal === null)
        write(formatLine({ time: new Date().toISOString(), level, event, ...values, ...extra }));
      else if (journal.writableLength < fileBytesMax)
        journal.write(formatJournalLine(level, event, { ...values, ...extra }));
    };
  return {
    debug: () => undefined,
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    toFile: (path) => {
      file = openLog(path);
    },
    toJournal: (fd) => {
      // Write to the journal through a socket, which unlike process.stderr never blocks. A stalled journald must not
      // delay a lease renewal.
      journal = new Socket({ fd, readable: false }).on('error', () => (journal = null));
    },
  };
}

function openLog(path: string) {
  const fd = openSync(path, 'a', 0o600);
  return { path, fd, bytes: statSync(path).size };
}

function rotate(file: { readonly path: string; readonly fd: number }) {
  closeSync(file.fd);
  renameSync(file.path, `${file.path}.1`);
  return openLog(file.path);
}

function formatLine(values: Record<string, unknown>): string {
  const text = JSON.stringify(values);
  if (text.length < lineCharsMax) return `${text}\n`;
  return `${JSON.stringify({ time: values['time'], level: values['level'], event: values['event'], cut: text.slice(0, lineCharsMax / 2) })}\n`;
}

/**
 * Limits the log rate, so that a guard under attack or stuck in a loop does not spend its time logging. The returned
 * function gives null if a line should be suppressed, and otherwise the number of lines suppressed before it.
 */
function rateLimiter(clockMs: () => number): (event: string) => number | null {
  const counts = new Map<string, { startMs: number; lines: number; dropped: number }>();
  return (event) => {
    const nowMs = clockMs();
    const count = counts.get(event);
    if (count === undefined || nowMs - count.startMs >= 1_000) {
      // Event names are constants in the source, so the map stays small.
      counts.set(event, { startMs: nowMs, lines: 1, dropped: 0 });
      return count?.dropped ?? 0;
    }
    if (count.lines < linesPerSecondMax) {
      count.lines += 1;
      return 0;
    }
    count.dropped += 1;
    return null;
  };
}
