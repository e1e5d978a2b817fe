/**
 * Encodes messages for another guard process. Repeated values, such as lease names, are sent once, before the first
 * message that uses them, and then referenced by index. See `codec.ts`.
 */
import { unhex, type HostId } from '../../../crdt/ids.ts';
import { invariant } from '../../base/errors.ts';
import type { CopySet } from '../copy-set.ts';
import { ByteWriter } from './codec-bytes.ts';
import {
  codecLimits,
  definitions,
  kinds,
  learnStates,
  purposes,
  rejectReasons,
  steps,
} from './codec-constants.ts';
import { durationMsMax } from './fields.ts';
import type { ConfigRef, Message } from './messages.ts';
import type { Ballot, LeaseName, Owner } from '../model.ts';
import type { ChainMessage } from '../chain/chain-ports.ts';

type Of<K extends Message['kind']> = Extract<Message, { kind: K }>;

/** Encodes one direction of a connection and tracks which repeated values the peer already knows by index. */
export class MessageWriter {
  readonly frame = new ByteWriter();
  readonly #part = new ByteWriter();
  readonly #definition = new ByteWriter();
  readonly #envs = new Map<string, number>();
  readonly #links = new Map<string, number>();
  readonly #owners = new Map<string, number>();
  readonly #names = new Map<string, number>();
  /** Caches the last voter configuration and owner, since most messages in a frame share them. */
  #lastLink = { env: '', generation: -1, n: -1, place: 0 };
  #lastOwner = { host: '', session: '', place: 0 };

  message(message: Message): void {
    this.#ensureCapacity();
    this.#part.clear();
    this.#fields(message);
    this.#add(kinds[message.kind], this.#part);
  }

  #add(kind: number, part: ByteWriter): void {
    this.frame.number(kind);
    this.frame.part(part);
  }

  #fields(message: Message): void {
    const to = this.#part;
    switch (message.kind) {
      case 'prepare':
        this.#header(message);
        to.number(bits(message.isForced));
        return;
      case 'promise':
        this.#promise(message);
        return;
      case 'accept':
        this.#header(message);
        to.number(2 * purposes.indexOf(message.purpose) + bits(message.isForced));
        to.number(message.epoch);
        to.number(wireDuration(message.exclusionMs));
        if (message.unfenced.length > 0) this.#hosts(message.unfenced);
        return;
      case 'accepted':
        this.#header(message);
        to.number(2 * purposes.indexOf(message.purpose) + bits(message.isFull));
        if (message.copies !== undefined) this.#copies(message.copies);
        return;
      case 'reject':
        this.#header(message);
        to.number(rejectReasons.indexOf(message.why));
        to.number(message.promisedCounter);
        to.number(message.maxEpoch);
        to.number(wireDuration(message.remainMs));
        return;
      case 'store-copies':
        this.#header(message);
        this.#copies(message.copies);
        return;
      case 'copies-stored':
        this.#header(message);
        to.number(bits(message.isFull));
        to.number(message.epoch);
        to.number(message.counter);
        return;
      case 'release':
        this.#header(message);
        to.number(bits(message.successor !== null));
        if (message.successor !== null) to.raw(bytesOf(message.successor, 16));
        return;
      case 'learn':
      case 'watch':
      case 'expired':
      case 'handover':
        this.#hint(message);
        return;
      case 'stopping':
        this.#part.number(this.#env(message.env));
        return;
      case 'config':
      case 'config-ask':
      case 'chain-prepare':
      case 'chain-promise':
      case 'chain-accept':
      case 'chain-accepted':
        this.#chain(message);
    }
  }

  #promise(message: Of<'promise'>): void {
    const { isOpen, live, maxEpoch, maxEpochOwner, isReleased, promisedCounter } = message;
    const { parkedBy, unfenced, copies } = message;
    const to = this.#part;
    this.#header(message);
    to.number(bits(isOpen, isReleased, live !== null, maxEpochOwner !== null, parkedBy !== null));
    to.number(maxEpoch);
    to.number(promisedCounter);
    if (live !== null) {
      this.#owner(live.owner);
      to.number(live.epoch);
      to.number(wireDuration(live.remainMs));
    }
    if (maxEpochOwner !== null) this.#owner(maxEpochOwner);
    if (parkedBy !== null) this.#owner(parkedBy);
    // The reader detects the remaining fields by the bytes that remain.
    if (unfenced !== null || copies !== undefined) this.#hosts(unfenced ?? []);
    if (copies === undefined) return;
    to.number(bits(unfenced === null));
    this.#copies(copies);
  }

  #copies({ epoch, counter, generation, hosts, isFinal }: CopySet): void {
    for (const value of [bits(isFinal), epoch, counter, generation]) this.#part.number(value);
    this.#hosts(hosts);
  }

  #hosts(hosts: readonly HostId[]): void {
    this.#part.number(hosts.length);
    for (const host of hosts) this.#part.raw(bytesOf(host, 16));
  }

  #hint(message: Of<'learn' | 'watch' | 'expired' | 'handover'>): void {
    const to = this.#part;
    to.number(this.#env(message.env));
    if (message.kind === 'watch') {
      to.number(message.names.length);
      for (const name of message.names) this.#name(name);
      return;
    }
    this.#name(message.name);
    to.number(message.epoch);
    if (message.kind === 'learn') {
      this.#owner(message.owner);
      to.number(wireDuration(message.remainMs));
      to.number(learnStates.indexOf(message.state));
    } else if (message.kind === 'handover') {
      to.number(steps.indexOf(message.step));
      to.raw(bytesOf(message.id, 6));
      to.raw(bytesOf(message.to, 16));
      to.text(message.reason.slice(0, codecLimits.reasonCharsMax));
    }
  }

  /** Encodes reconfiguration messages. Voter configurations are rare and large, so they are sent as JSON. */
  #chain(message: ChainMessage): void {
    const to = this.#part;
    if (message.kind === 'config') {
      to.text(JSON.stringify(message.chosen));
      return;
    }
    to.number(this.#link(message));
    if (message.kind === 'config-ask') return;
    this.#ballot(message.ballot);
    if (message.kind === 'chain-accept') to.text(JSON.stringify(message.config));
    if (message.kind === 'chain-promise') {
      const { isOpen, waitMs, promised, accepted, floors, floorRest } = message;
      to.number(bits(isOpen, promised !== null, accepted !== null));
      to.number(wireDuration(waitMs));
      to.number(floorRest);
      if (promised !== null) this.#ballot(promised);
      if (accepted !== null) to.text(JSON.stringify(accepted));
      to.text(JSON.stringify(floors));
      if (message.copies !== undefined) to.text(JSON.stringify(message.copies));
    }
    if (message.kind === 'chain-accepted') {
      const { hash, isAccepted, waitMs, promised } = message;
      to.number(bits(isAccepted, promised !== null));
      to.number(wireDuration(waitMs));
      to.raw(bytesOf(hash, 32));
      if (promised !== null) this.#ballot(promised);
    }
  }

  #header(message: ConfigRef & { readonly name: LeaseName; readonly ballot: Ballot }): void {
    this.#part.number(this.#link(message));
    this.#name(message.name);
    this.#ballot(message.ballot);
  }

  #ballot(ballot: Ballot): void {
    this.#owner(ballot);
    this.#part.number(ballot.counter);
  }

  // ---- Values referenced by index
  // ---------------------------------------------------------------------------------------

  #env(env: string): number {
    return this.#envs.get(env) ?? this.#define(this.#envs, env, 'env', (to) => to.text(env));
  }

  #link({ env, generation, n }: ConfigRef): number {
    const last = this.#lastLink;
    if (last.n === n && last.generation === generation && last.env === env) return last.place;
    const key = `${generation} ${n} ${env}`;
    const place = this.#links.get(key) ?? this.#defineLink(key, { env, generation, n });
    this.#lastLink = { env, generation, n, place };
    return place;
  }

  #defineLink(key: string, { env, generation, n }: ConfigRef): number {
    const at = this.#env(env);
    return this.#define(this.#links, key, 'link', (to) => {
      to.number(at);
      to.number(generation);
      // Add 1 because n is -1 when no voter configuration is known.
      to.number(n + 1);
    });
  }

  #owner({ host, session }: Owner): void {
    const last = this.#lastOwner;
    if (last.host !== host || last.session !== session) {
      const key = host + session;
      const place =
        this.#owners.get(key) ??
        this.#define(this.#owners, key, 'owner', (to) => {
          to.raw(bytesOf(host, 16));
          to.raw(bytesOf(session, 12));
        });
      this.#lastOwner = { host, session, place };
    }
    this.#part.number(this.#lastOwner.place);
  }

  #name(name: LeaseName): void {
    const place =
      this.#names.get(name) ?? this.#define(this.#names, name, 'name', (to) => to.text(name));
    this.#part.number(place);
  }

  /**
   * Writes a new repeated value to the frame, ahead of the message that uses it, and returns the index by which
   * messages refer to it.
   */
  #define(
    table: Map<string, number>,
    key: string,
    kind: keyof typeof definitions,
    write: (to: ByteWriter) => void,
  ): number {
    this.#definition.clear();
    write(this.#definition);
    this.#add(definitions[kind], this.#definition);
    const place = table.size;
    table.set(key, place);
    return place;
  }

  /** Resets the tables of values referenced by index if the next message could overflow them. */
  #ensureCapacity(): void {
    const { envsMax, linksMax, ownersMax, namesMax, watchNamesMax } = codecLimits;
    const hasRoom =
      this.#envs.size < envsMax &&
      this.#links.size < linksMax &&
      this.#owners.size + 4 <= ownersMax &&
      this.#names.size + watchNamesMax <= namesMax;
    if (hasRoom) return;
    this.#definition.clear();
    this.#add(definitions.forget, this.#definition);
    for (const table of [this.#envs, this.#links, this.#owners, this.#names]) table.clear();
    this.#lastLink = { env: '', generation: -1, n: -1, place: 0 };
    this.#lastOwner = { host: '', session: '', place: 0 };
  }
}

/** Packs flags into a number, with the first flag as the lowest bit. */
function bits(...flags: readonly boolean[]): number {
  return flags.reduce((sum, flag, place) => (flag ? sum + 2 ** place : sum), 0);
}

function bytesOf(text: string, count: number): Uint8Array {
  const bytes = unhex(text);
  invariant(bytes?.length === count, 'an ID in a lease message must have the expected length');
  return bytes;
}

/** Rounds a duration up to whole milliseconds and clamps it to the valid range. */
function wireDuration(ms: number): number {
  return Math.min(durationMsMax, Math.max(0, Math.ceil(ms)));
}
