/**
 * Implements GET /api/v1/events, which sends the stored recent events and then new ones as server-sent events, until
 * the client's login expires or is revoked.
 */
import type { ServerResponse } from 'node:http';
import { ClusterError } from '../base/errors.ts';
import { hostNames } from '../member/host-names.ts';
import type { EventEntry, NodeApi } from '../node-api.ts';
import type { FollowedEvent } from '../answers/overview.ts';
import type { Watched } from '../operations/bus.ts';
import { isoTime } from '../base/format-time.ts';
import type { Clock } from '../base/ports.ts';
import { Timers } from '../../plugins/timers.ts';

const followersMax = 64;
/**
 * A client that falls behind by more than this many bytes is disconnected. It can catch up from the stored recent
 * events when it reconnects.
 */
const bufferedBytesMax = 1 << 20;
/** Interval for keep-alive comments, which stop proxies from closing an idle connection. */
const keepAliveMs = 15_000;
const lateMsMax = 60_000;

export class EventFollowers {
  readonly #timers: Timers;
  readonly #open = new Set<() => void>();

  constructor(clock: Clock) {
    this.#timers = new Timers(clock);
  }

  get count(): number {
    return this.#open.size;
  }

  /**
   * Takes over the response and streams events to it. Throws BUSY, before writing anything, if there are too many
   * streams.
   */
  follow(
    node: NodeApi,
    response: ServerResponse,
    headers: Readonly<Record<string, string>>,
    { session, lastId }: { readonly session: Watched | null; readonly lastId: string | undefined },
  ): void {
    if (this.#open.size >= followersMax)
      throw new ClusterError('BUSY', { max: followersMax, what: 'event streams' });
    let seen = new Set(alreadyReceivedIds(node, lastId));
    const send = (text: string): void => {
      if (response.writableLength > bufferedBytesMax) response.destroy();
      else response.write(text);
    };
    const sendNewEvents = (): void => {
      const events = node.events().map((event) => ({ event, id: idOf(event) }));
      const fresh = events.filter(({ id }) => !seen.has(id));
      seen = new Set(events.map(({ id }) => id));
      const names = hostNames(node);
      for (const { event, id } of fresh.toSorted((a, b) => a.event.atWallMs - b.event.atWallMs)) {
        const hostName = names.get(event.host) ?? event.host;
        const row: FollowedEvent = { ...event, hostName, at: isoTime(event.atWallMs) };
        send(`id: ${id}\nevent: ${event.kind}\ndata: ${JSON.stringify(row)}\n\n`);
      }
    };
    const stopKeepAlive = this.#timers.every(keepAliveMs, () => send(': still here\n\n'));
    const unsubscribe = node.onChange(sendNewEvents);
    const close = (): void => {
      stopKeepAlive();
      unsubscribe();
      session?.signal.removeEventListener('abort', close);
      session?.release();
      this.#open.delete(close);
      if (!response.destroyed) response.end();
    };
    this.#open.add(close);
    response.on('close', close);
    session?.signal.addEventListener('abort', close);
    response.writeHead(200, {
      ...headers,
      'content-type': 'text/event-stream',
      'x-accel-buffering': 'no',
    });
    response.flushHeaders();
    sendNewEvents();
  }

  /** Closes all event streams when the daemon stops or leaves the cluster. */
  closeAll(): void {
    for (const close of this.#open) close();
  }
}

/**
 * Returns the IDs of events that need not be resent to a reconnecting client. Events from the minute before the last
 * event it received are resent anyway, because events from other hosts can arrive out of order.
 */
function alreadyReceivedIds(node: NodeApi, lastId: string | undefined): readonly string[] {
  const events = node.events();
  const last = events.find((event) => idOf(event) === lastId);
  if (last === undefined) return [];
  const old = events.filter(({ atWallMs }) => atWallMs < last.atWallMs - lateMsMax);
  return [...old, last].map(idOf);
}

/** Builds a unique event ID. It includes the time because a host may reuse sequence numbers after a restart. */
function idOf(event: EventEntry): string {
  return `${event.host}/${event.seq}/${event.atWallMs}`;
}
