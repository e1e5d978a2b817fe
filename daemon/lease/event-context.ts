/**
 * The context for handling one event: the clock readings and the ordered list of resulting actions.
 *
 * Messages addressed to the local host bypass the network and are delivered before the event finishes.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { CoreEffect, DurableRecord } from './core-api.ts';
import type { GuardNotice, GuardReply } from './guard-api.ts';
import type { Message } from './wire/messages.ts';
import type { Instant, LeaseName } from './model.ts';

const noEffects: readonly CoreEffect[] = Object.freeze([]);

export interface PendingCommand {
  readonly id: number;
  readonly untilMs: number;
}

export class EventContext {
  readonly self: HostId;
  /** The clock readings for this event. See `Instant`. */
  monoMs = 0;
  authorityMs = 0;
  effects: CoreEffect[] = [];
  /** Messages from this host to itself that have not been delivered yet. */
  local: Message[] = [];
  #token: number;

  constructor(self: HostId, token: number) {
    this.self = self;
    this.#token = token;
  }

  begin(now: Instant): void {
    this.monoMs = now.monoMs;
    this.authorityMs = now.authorityMs;
    this.effects = [];
  }

  /**
   * Returns an id for one disk write or cgroup operation. Ids are never reused, even after a restart that resumes saved
   * state.
   */
  nextToken(): number {
    return ++this.#token;
  }

  get token(): number {
    return this.#token;
  }

  send(to: HostId, message: Message): void {
    if (to === this.self) this.local.push(message);
    else this.effects.push({ kind: 'send', to, message });
  }

  /** Requests a durable write, and returns the id with which a `persisted` event will report its completion. */
  persist(records: readonly DurableRecord[]): number {
    const token = this.nextToken();
    this.effects.push({ kind: 'persist', token, records, then: noEffects });
    return token;
  }

  push(effect: CoreEffect): void {
    this.effects.push(effect);
  }

  notice(notice: GuardNotice): void {
    this.effects.push({ kind: 'notice', notice });
  }

  event(
    event: string,
    severity: 'info' | 'warn' | 'alarm',
    name: LeaseName | null,
    text: string,
  ): void {
    this.notice({ kind: 'event', event, severity, name, text });
  }

  /**
   * Receives the replies to internal subcommands, which have negative ids. A command that applies to several leases is
   * split into one subcommand per lease.
   */
  onInnerReply: ((id: number, reply: GuardReply) => void) | null = null;

  reply(id: number, reply: GuardReply): void {
    if (id < 0) this.onInnerReply?.(id, reply);
    else this.effects.push({ kind: 'reply', id, reply });
  }

  refuse(id: number, code: string, details: Readonly<Record<string, unknown>>): void {
    this.reply(id, { isOk: false, code, details });
  }
}
