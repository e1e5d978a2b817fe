/** The text of a notification, which is the same for all types of channels. */
import { count, listed } from '../../../crdt/listed.ts';
import type { Item } from '../queue.ts';
import { plainText } from '../../../daemon/sdk/commands.ts';
import { sentenceOf } from '../../../daemon/sdk/basics.ts';

export interface Origin {
  readonly channel: string;
  readonly cluster: string;
  readonly env: string;
  /** The sender, and the hosts that it can reach, including itself. */
  readonly host: string;
  readonly reached: readonly string[];
  readonly hostCount: number;
  readonly atMs: number;
}

export interface Message extends Origin {
  readonly items: readonly Item[];
  /** Whether the rate limit will hold back the next message. */
  readonly isAtLimit: boolean;
}

export interface Failure {
  readonly reason: string;
  readonly retryAfterMs?: number;
}

/** Returns a message about something other than findings. */
export function plainMessage(
  origin: Origin,
  all: readonly Pick<Item, 'id' | 'subject' | 'text'>[],
): Message {
  const common = { todo: '', object: '', sinceMs: origin.atMs, sentMs: origin.atMs, rank: 0 };
  const state = { severity: 'warn', reason: 'new', isResolved: false } as const;
  return {
    ...origin,
    items: all.map((one) => ({ ...one, ...common, ...state })),
    isAtLimit: false,
  };
}

export function testMessage(origin: Origin): Message {
  return plainMessage(origin, [
    { id: 'test', subject: 'Test', text: `channel ${origin.channel} works` },
  ]);
}

/** Cuts text to a number of UTF-8 bytes without splitting a character. */
export function shorten(text: string, bytesMax: number): string {
  if (Buffer.byteLength(text) <= bytesMax) return text.toWellFormed();
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(bytesMax - 3));
  return `${text.slice(0, read).toWellFormed()}…`;
}

const prefixes: Readonly<Record<Item['reason'], string>> = {
  new: '',
  worse: 'Worse: ',
  better: 'Better: ',
  repeat: 'Still open: ',
  resolved: 'Resolved: ',
  missed: 'Resolved before it could be reported: ',
};

export function summaryOf(item: Item): string {
  return plainText(sentenceOf(item)).replaceAll(/\s+/g, ' ');
}

export function titleOf({ cluster, env, items: [first, ...rest] }: Message): string {
  const summary =
    first === undefined ? '' : prefixes[first.reason] + summaryOf(first).split(' · ')[0];
  return `[${cluster}/${env}] ${shorten(summary, 100)}${rest.length > 0 ? ` (and ${rest.length} more)` : ''}`;
}

function paragraphOf(item: Item): string {
  const since = `${new Date(item.sinceMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  const next = item.todo === '' ? '' : `\nNext step: ${shorten(plainText(item.todo), 400)}`;
  const time = item.id === 'test' ? '' : ` (${item.isResolved ? 'began' : 'since'} ${since})`;
  return `${prefixes[item.reason]}${shorten(summaryOf(item), 700)}${time}${next}`;
}

/** Lists as many findings as fit in `bytesMax`, and counts the rest. */
export function bodyOf(message: Message, bytesMax: number): string {
  const { cluster, env, host, reached, hostCount, items, isAtLimit } = message;
  const view =
    reached.length === hostCount
      ? ''
      : `, which reaches ${reached.length} of ${hostCount} hosts: ${listed(reached, 3)}`;
  const limit = isAtLimit
    ? ' The hourly limit is reached, so further changes will arrive as a summary.'
    : '';
  const footer = `Sent by ${host} of ${cluster}/${env}${view}.${limit}`;
  let left = bytesMax - Buffer.byteLength(footer) - 80;
  const shown = items.map(paragraphOf).filter((one) => (left -= Buffer.byteLength(one) + 2) >= 0);
  const rest = items.length - shown.length;
  const more = rest === 0 ? [] : [`And ${count(rest, 'more change')}; run \`trellis findings\`.`];
  return [...shown, ...more, footer].join('\n\n');
}
