/** The responses of the log commands. */
export interface StoredLogLine {
  /** Unique in the cluster. Lines are sorted by it. */
  readonly id: string;
  readonly at: string;
  readonly host: string;
  readonly boot: string;
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly source: string;
  readonly service?: string;
  readonly text: string;
}

/** Says that a host's log was read from a copy, could not be read, or has a damaged file. */
export interface LogNotice {
  readonly host: string;
  readonly kind: 'copy' | 'unread' | 'damaged';
  readonly text: string;
}

export interface LogSearchAnswer {
  /** The newest matching lines, oldest first. */
  readonly lines: readonly StoredLogLine[];
  /** The `cursor` that continues with older lines, or null if there are none. */
  readonly cursor: string | null;
  readonly notices: readonly LogNotice[];
}
