/** The responses of the `channel` commands. */
import type { EditAnswer } from '../../daemon/sdk/basics.ts';

export interface ChannelRow {
  readonly name: string;
  readonly type: string;
  readonly to: readonly string[];
  readonly severity: 'warn' | 'bad';
  readonly afterMs: number;
  readonly repeatMs: number | null;
  /** The file or command that created the channel. */
  readonly source: string;
  /** The senders that are online, in order. */
  readonly senders: readonly string[];
  readonly state: 'ok' | 'unused' | 'failing';
  readonly deliveredAt: string | null;
  /** The latest error since the last delivery. */
  readonly error: string | null;
}

export interface ChannelTest {
  /** The host that delivered the test message, or null if none could. */
  readonly deliveredBy: string | null;
  readonly errors: readonly string[];
}

export interface ChannelAdded extends EditAnswer {
  /** The secret in which the URL was stored. Omitted if no URL was given. */
  readonly storedIn?: string;
  /** Omitted if no test was sent. */
  readonly test?: ChannelTest;
}
