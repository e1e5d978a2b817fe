/** What the logs plugin offers to other plugins. Look it up when you need it, not while the plugins are being created. */
import type { HostId } from '../../crdt/ids.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import type { PluginKey } from '../api.ts';

export const logsKey: PluginKey<Logs> = 'log-store';

/** Each series has its own files and its own share of the disk, so that a flood in one evicts nothing from another. */
export const allSeries = ['service', 'system', 'records'] as const;
export type LogSeries = (typeof allSeries)[number];

/** From least to most severe. */
export const logLevels = ['debug', 'info', 'warn', 'error'] as const;
export type LineLevel = (typeof logLevels)[number];

export interface NewLine {
  /**
   * An instance such as 'shop-0', a program such as 'kernel', or a path such as 'syslog/ADDRESS/TAG'. Only admins can
   * read the sources 'task/ID' and 'check/NAME' of the system series.
   */
  readonly source: string;
  /** Defaults to 'info'. */
  readonly level?: LineLevel;
  /** Truncated to 16 KiB. */
  readonly text: string;
  /** Defaults to now. */
  readonly atMs?: number;
  /** The service, for the output of a container. */
  readonly service?: string;
}

export interface WrittenLine extends NewLine {
  readonly series: LogSeries;
  readonly level: LineLevel;
  readonly atMs: number;
  /** The boot session of the host: six hex digits. */
  readonly boot: string;
}

export interface FoundLine extends WrittenLine {
  readonly hostId: HostId;
  readonly host: string;
}

export interface LogSearch {
  readonly series: LogSeries;
  /** Defaults to all current and removed hosts of this host's environment. */
  readonly hosts?: readonly HostId[];
  /** Matches this source and those below it: 'task' matches 'task/7f3a91c2'. */
  readonly source?: string;
  /** Matches exactly these sources. */
  readonly sources?: readonly string[];
  /** Text that a line must contain, ignoring case. */
  readonly grep?: string;
  /** Wall-clock times. `sinceMs` is inclusive, and `untilMs` exclusive. */
  readonly sinceMs: number;
  readonly untilMs?: number;
  /** How many of the newest matching lines to return, over all hosts. */
  readonly limit: number;
}

export interface LogSearchResult {
  /** Oldest first. */
  readonly lines: readonly FoundLine[];
  /** Names of the hosts whose log could be read neither from them nor from a copy. */
  readonly unread: readonly string[];
  /** Whether the limit left older lines out. */
  readonly isTruncated: boolean;
}

export interface Logs {
  /**
   * Adds a line to this host's log. It never blocks or throws. A source may write 1,000 lines a second, in bursts of
   * 10,000; the excess is dropped and reported as a gap.
   */
  append(series: LogSeries, line: NewLine): void;
  /** Calls `listener` for each line that this host writes. Returns a function that unsubscribes it. */
  onLine(listener: (line: WrittenLine) => void): () => void;
  /** Searches the hosts, and copies for those that do not respond. Without the context of a caller, it reads only records. */
  search(query: LogSearch, context?: OperationContext): Promise<LogSearchResult>;
}
