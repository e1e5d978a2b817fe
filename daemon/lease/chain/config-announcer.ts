/**
 * Spreads voter configurations: sends the newest to hosts that are behind and requests it from hosts that are ahead,
 * with rate limits.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { CoreEffect } from '../core-api.ts';
import type { ChosenConfig, Instant } from '../model.ts';
import type { ConfigRef } from '../wire/messages.ts';

const sendIntervalMs = 50;
/** The interval and number of announcements that a proposer sends after its configuration was chosen. */
const announceMs = 500;
const announceTimes = 4;
/** Maximum number of peers tracked for rate limiting. The oldest are dropped first. */
const trackedPeersMax = 256;

interface Announcement {
  readonly chosen: ChosenConfig;
  readonly to: readonly HostId[];
  left: number;
  atMs: number;
}

export class ConfigAnnouncer {
  readonly #self: HostId;
  #announcement: Announcement | null = null;
  readonly #lastSentMs = new Map<HostId, number>();

  constructor(self: HostId) {
    this.#self = self;
  }

  /** Returns the monotonic time of the next announcement. */
  nextMs(): number {
    return this.#announcement?.atMs ?? Infinity;
  }

  /** Sends the voter configuration to a peer, unless it is null or the rate limit applies. */
  tell(to: HostId, chosen: ChosenConfig | null, now: Instant): CoreEffect[] {
    if (chosen === null || to === this.#self || !this.#maySend(to, now)) return [];
    return [{ kind: 'send', to, message: { kind: 'config', chosen } }];
  }

  askFor(to: HostId, ref: ConfigRef, now: Instant): CoreEffect[] {
    return to === this.#self || !this.#maySend(to, now) ? [] : [requestConfig(to, ref)];
  }

  #maySend(to: HostId, now: Instant): boolean {
    const lastMs = this.#lastSentMs.get(to);
    if (lastMs !== undefined && now.monoMs < lastMs + sendIntervalMs) return false;
    this.#lastSentMs.delete(to);
    this.#lastSentMs.set(to, now.monoMs);
    const [oldest] = this.#lastSentMs.keys();
    if (this.#lastSentMs.size > trackedPeersMax) this.#lastSentMs.delete(oldest!);
    return true;
  }

  /** Schedules announcements of the configuration to these hosts, starting with the next `announce` call. */
  announceSoon(chosen: ChosenConfig, hosts: Iterable<HostId>): void {
    const to = [...hosts].filter((host) => host !== this.#self).toSorted(compareText);
    this.#announcement = { chosen, to, left: announceTimes, atMs: 0 };
  }

  /**
   * Sends the new voter configuration to peers if an announcement is due. A configuration is final once a majority has
   * accepted it, so it may be announced before this host has stored it.
   */
  announce(now: Instant): CoreEffect[] {
    const news = this.#announcement;
    if (news === null || now.monoMs < news.atMs) return [];
    news.atMs = now.monoMs + announceMs;
    news.left -= 1;
    if (news.left === 0) this.#announcement = null;
    return news.to.map((to) => ({
      kind: 'send',
      to,
      message: { kind: 'config', chosen: news.chosen },
    }));
  }
}

export function requestConfig(to: HostId, ref: ConfigRef): CoreEffect {
  return { kind: 'send', to, message: { kind: 'config-ask', ...ref } };
}
