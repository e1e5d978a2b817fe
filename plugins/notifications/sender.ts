/** Sends findings to the channels for which this host is a sender, and publishes what it has delivered. */
import type { PluginKey } from '../api.ts';
import {
  shorten,
  testMessage,
  type Failure,
  type Message,
  type Origin,
  plainMessage,
} from './delivery/message.ts';
import {
  emptyLedger,
  mergeEntries,
  notificationsTopic,
  publishedLedgers,
  type Entry,
  type Ledger,
  type NotificationsFact,
} from './ledger.ts';
import { ChannelQueue, type Item } from './queue.ts';
import type { Channel } from './schema.ts';
import { activeChannels, onlineSenders } from './status.ts';
import { backoff } from '../timers.ts';
import { reasonOf, type Finding } from '../../daemon/sdk/basics.ts';
import type { HostContext } from '../../daemon/sdk/daemon.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';

export const senderKey: PluginKey<Pick<Sender, 'test'>> = 'notification-sender';

const tickMs = 2_000;
/** Each sender waits this much longer than the one before it. */
const turnMs = 15_000;
/** The least time between two messages to a channel. */
const spacingMs = 10_000;
const heartbeatMs = 60_000;
const hourMs = 3_600_000;
const hourlyMax = 12;
/** The most open entries of all channels together, which keeps the fact within its size limit. */
const entriesMax = 300;
/** A host that is no longer a sender keeps its ledger for this long, so that its successor can copy it. */
const handoverMs = 600_000;

export interface SenderPorts extends Pick<HostContext, 'clock' | 'timers' | 'log'> {
  readonly node: NodeApi;
  /** Returns null until this host knows the state of the cluster. */
  findings(): readonly Finding[] | null;
  deliver(channel: Channel, message: Message): Promise<Failure | null>;
  save(fact: NotificationsFact): void;
}

class ChannelState {
  readonly queue = new ChannelQueue();
  ledger = emptyLedger;
  failures = 0;
  isSending = false;
  /** Monotonic times. */
  retryAtMs = -Infinity;
  usedMs = 0;
}

export class Sender {
  readonly #ports: SenderPorts;
  readonly #states = new Map<string, ChannelState>();
  #published = JSON.stringify({ v: 1, channels: {} });
  #isStarted = false;
  #announced: ReadonlySet<string> = new Set();
  #startedWallMs = 0;

  constructor(ports: SenderPorts) {
    this.#ports = ports;
  }

  /** `stored` is the fact that was last saved. */
  start(stored: NotificationsFact): void {
    this.#isStarted = true;
    this.#startedWallMs = this.#ports.clock.wallMs();
    for (const [id, ledger] of Object.entries(stored.channels)) this.#stateOf(id).ledger = ledger;
    this.#schedule(0);
  }

  /** Sends a test message. Returns why that failed, or null. */
  test(channel: Channel): Promise<string | null> {
    return this.#sendOnce(channel, testMessage(this.#origin(channel)));
  }

  async #sendOnce(channel: Channel, message: Message): Promise<string | null> {
    const failure = await this.#deliver(channel, message);
    this.#record(this.#stateOf(channel.id), failure);
    return failure?.reason ?? null;
  }

  #stateOf(id: string): ChannelState {
    const state = this.#states.get(id) ?? new ChannelState();
    state.usedMs = this.#ports.clock.monotonicMs();
    this.#states.set(id, state);
    return state;
  }

  #schedule(delayMs: number): void {
    const { clock, timers } = this.#ports;
    timers.after(timers.aligned(delayMs), () => {
      const startMs = clock.monotonicMs();
      this.#tick();
      // Findings take longer to compute in a large cluster.
      this.#schedule(Math.min(spacingMs, Math.max(tickMs, 50 * (clock.monotonicMs() - startMs))));
    });
  }

  #tick(): void {
    const { node, clock } = this.#ports;
    const channels = activeChannels(node);
    const openMax = Math.min(100, Math.floor(entriesMax / channels.length));
    let findings: readonly Finding[] | null = null;
    const news = channels.length === 0 ? [] : this.#newAnnouncements();
    for (const channel of channels) {
      const position = onlineSenders(node, channel).findIndex(({ id }) => id === node.self.host);
      if (position < 0) continue;
      if (channel.type === 'heartbeat') {
        this.#beat(channel, position * turnMs);
        continue;
      }
      if (position === 0 && news.length > 0 && channel.severity === 'warn')
        this.#ports.timers.once(() =>
          this.#sendOnce(channel, plainMessage(this.#origin(channel), news)),
        );
      findings ??= this.#ports.findings();
      if (findings !== null) this.#notify(channel, findings, position * turnMs, openMax);
    }
    for (const [id, { usedMs }] of this.#states)
      if (clock.monotonicMs() - usedMs > handoverMs) this.#states.delete(id);
    this.#publish();
  }

  /** Every sender follows them, so that one that takes over does not send them again. */
  #newAnnouncements(): Parameters<typeof plainMessage>[1] {
    const sinceMs = Math.max(this.#startedWallMs, this.#ports.clock.wallMs() - handoverMs);
    const all = this.#ports.node
      .events()
      .flatMap(({ kind, host, seq, atWallMs, text, details }) => {
        const subject = details?.['announce'];
        return typeof subject === 'string' && atWallMs >= sinceMs
          ? { id: `${kind}:${host}-${seq}-${atWallMs}`, subject, text }
          : [];
      });
    const known = this.#announced;
    this.#announced = new Set(all.map(({ id }) => id));
    return all.filter(({ id }) => !known.has(id));
  }

  #beat(channel: Channel, delayMs: number): void {
    const { node, clock } = this.#ports;
    const state = this.#stateOf(channel.id);
    const isRecent = ({ deliveredMs }: Ledger): boolean =>
      Math.abs(clock.wallMs() - deliveredMs) < heartbeatMs - tickMs + delayMs;
    if (!publishedLedgers(node, channel.id).some(isRecent))
      this.#ports.timers.once(() => this.#send(channel, state, [], false));
  }

  #notify(channel: Channel, findings: readonly Finding[], delayMs: number, openMax: number): void {
    const { node, clock } = this.#ports;
    const state = this.#stateOf(channel.id);
    const wallMs = clock.wallMs();
    const others = publishedLedgers(node, channel.id).filter(
      ({ host }) => host.id !== node.self.host,
    );
    const all = [state.ledger, ...others];
    const entries = mergeEntries(
      all.flatMap((one) => one.entries),
      openMax / 2,
    );
    const drained = node
      .hosts()
      .flatMap(({ name, isDrained }) => (isDrained ? `host ${name}` : []));
    const senders = new Set(onlineSenders(node, channel).map(({ id }) => id));
    const { items, seen } = state.queue.look({
      channel,
      findings,
      muted: new Set([`channel ${channel.name}`, ...drained]),
      entries,
      seenByOthers: new Set(others.flatMap((one) => (senders.has(one.host.id) ? one.seen : []))),
      sentByOthersMs: Math.max(0, ...others.flatMap(({ sentMs }) => sentMs)),
      openMax,
      delayMs,
      nowMs: clock.monotonicMs(),
      wallMs,
    });
    state.ledger = { ...state.ledger, entries, seen };
    const ages = all.flatMap(({ sentMs }) => sentMs.map((ms) => Math.abs(wallMs - ms)));
    const recent = ages.filter((ms) => ms < hourMs).length;
    // When a limit ends, the senders take turns again.
    if (recent > hourlyMax || ages.some((ms) => ms < spacingMs))
      state.retryAtMs = Math.max(state.retryAtMs, clock.monotonicMs() + delayMs);
    else if (items.length > 0)
      this.#ports.timers.once(() => this.#send(channel, state, items, recent === hourlyMax));
  }

  async #send(
    channel: Channel,
    state: ChannelState,
    items: readonly Item[],
    isAtLimit: boolean,
  ): Promise<void> {
    const { clock, log } = this.#ports;
    if (state.isSending || clock.monotonicMs() < state.retryAtMs) return;
    state.isSending = true;
    const failure = await this.#deliver(channel, { ...this.#origin(channel), items, isAtLimit });
    state.isSending = false;
    if (failure !== null) {
      const maxMs = items.length === 0 ? heartbeatMs : 300_000;
      const backoffMs = backoff(++state.failures, 5_000, maxMs);
      state.retryAtMs =
        clock.monotonicMs() + Math.max(backoffMs, Math.min(hourMs, failure.retryAfterMs ?? 0));
      log.warn('notification.not-delivered', { channel: channel.name, reason: failure.reason });
    } else if (items.length > 0) {
      const { entries, sentMs } = state.ledger;
      state.queue.delivered(items);
      state.ledger = {
        ...state.ledger,
        entries: mergeEntries([...entries, ...items.map(entryOf)], Infinity),
        sentMs: [...sentMs.slice(-hourlyMax), clock.wallMs()],
      };
    }
    this.#record(state, failure);
  }

  #deliver(channel: Channel, message: Message): Promise<Failure | null> {
    return this.#ports
      .deliver(channel, message)
      .catch((error: unknown) => ({ reason: reasonOf(error) }));
  }

  #record(state: ChannelState, failure: Failure | null): void {
    const nowMs = this.#ports.clock.wallMs();
    const result = failure === null ? { deliveredMs: nowMs, failedMs: 0 } : { failedMs: nowMs };
    state.ledger = { ...state.ledger, ...result, error: shorten(failure?.reason ?? '', 300) };
    if (failure === null) [state.failures, state.retryAtMs] = [0, -Infinity];
    this.#publish();
  }

  #origin({ name }: Channel): Origin {
    const { node, clock } = this.#ports;
    const hosts = node.hosts().filter(({ liveness }) => liveness !== 'left');
    return {
      channel: name,
      cluster: node.clusterName,
      env: node.env,
      host: hosts.find(({ id }) => id === node.self.host)?.name ?? '',
      reached: hosts.flatMap((one) => (one.liveness === 'dead' ? [] : one.name)),
      hostCount: hosts.length,
      atMs: clock.wallMs(),
    };
  }

  #publish(): void {
    const channels = Object.fromEntries([...this.#states].map(([id, { ledger }]) => [id, ledger]));
    const fact = { v: 1, channels };
    const text = JSON.stringify(fact);
    if (text === this.#published || !this.#isStarted || this.#ports.timers.stopped.aborted) return;
    this.#published = text;
    this.#ports.save(fact);
    this.#ports.node.publishFact(notificationsTopic, fact);
  }
}

function entryOf({ reason: _reason, todo: _todo, down, ...entry }: Item): Entry {
  if (entry.isResolved) return { ...entry, subject: '', text: '', object: '' };
  return {
    ...entry,
    ...(down && { down }),
    subject: shorten(entry.subject, 80),
    text: shorten(entry.text, 120),
  };
}
