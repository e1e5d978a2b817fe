/** Decodes a peer's frame into messages, validating every field. See `codec.ts` for the format. Throws only `Malformed`. */
import type { HostId } from '../../../crdt/ids.ts';
import { copySetLimits, type CopySet } from '../copy-set.ts';
import { UnknownEnumValue, type ByteReader } from './codec-bytes.ts';
import {
  codecLimits,
  definitions,
  kindMax,
  kinds,
  learnStates,
  purposes,
  rejectReasons,
  steps,
} from './codec-constants.ts';
import {
  Malformed,
  acceptedConfig,
  chosenConfig,
  copySetList,
  durationMsMax,
  envName,
  floorList,
  leaseName,
  text,
  voterConfig,
} from './fields.ts';
import type { ConfigRef, Message } from './messages.ts';
import { leaseLimits, type Ballot, type LeaseName, type Owner } from '../model.ts';
import { chainLimits } from '../chain/voter-config.ts';

const { counterMax, nameCharsMax, frameBytesMax, unfencedMax } = leaseLimits;

/**
 * Decodes one direction of a connection. Repeated values, such as lease names, are sent and validated once, kept in a
 * table, and then referenced by index.
 */
export class MessageReader {
  readonly #envs: string[] = [];
  readonly #links: ConfigRef[] = [];
  readonly #owners: Owner[] = [];
  readonly #names: LeaseName[] = [];
  #marksLeft = 0;
  #watchesLeft = 0;

  begin(): void {
    this.#marksLeft = codecLimits.marksMax;
    this.#watchesLeft = codecLimits.watchedMax;
  }

  /**
   * Reads one section of a frame. Returns null if it only defines a value for later reference, or is a message with an
   * unknown kind, enum value or flag. Ignoring such a message only delays the newer peer that sent it, whereas acting
   * on part of it could do more harm.
   */
  part(from: ByteReader): Message | null {
    const kind = from.number(kindMax);
    try {
      return from.part(() => this.#message(kind, from) ?? this.#define(kind, from));
    } catch (error) {
      if (error instanceof UnknownEnumValue) return null;
      throw error;
    }
  }

  #message(kind: number, from: ByteReader): Message | null {
    switch (kind) {
      case kinds.prepare:
        return { kind: 'prepare', ...this.#header(from), isForced: from.word(1) === 1 };
      case kinds.promise:
        return this.#promise(from);
      case kinds.accept: {
        const header = this.#header(from);
        const word = from.word(2 * purposes.length - 1);
        return {
          kind: 'accept',
          ...header,
          purpose: purposes[word >> 1]!,
          epoch: from.number(counterMax),
          exclusionMs: from.number(durationMsMax),
          isForced: (word & 1) === 1,
          unfenced: from.isAtEnd ? [] : hosts(from),
        };
      }
      case kinds.accepted: {
        const header = this.#header(from);
        const word = from.word(2 * purposes.length - 1);
        const isFull = (word & 1) === 1;
        const rest = !from.isAtEnd && { copies: readCopies(from) };
        return { kind: 'accepted', ...header, purpose: purposes[word >> 1]!, isFull, ...rest };
      }
      case kinds.reject:
        return {
          kind: 'reject',
          ...this.#header(from),
          why: readEnum(rejectReasons, from),
          promisedCounter: from.number(counterMax),
          maxEpoch: from.number(counterMax),
          remainMs: from.number(durationMsMax),
        };
      case kinds['store-copies']:
        return { kind: 'store-copies', ...this.#header(from), copies: readCopies(from) };
      case kinds['copies-stored']:
        return {
          kind: 'copies-stored',
          ...this.#header(from),
          isFull: from.word(1) === 1,
          epoch: from.number(counterMax),
          counter: from.number(counterMax),
        };
      case kinds.release: {
        const header = this.#header(from);
        const successor = from.word(1) === 1 ? (from.hex(16) as HostId) : null;
        return { kind: 'release', ...header, successor };
      }
      default:
        return this.#hint(kind, from) ?? this.#chain(kind, from);
    }
  }

  #promise(from: ByteReader): Message {
    const header = this.#header(from);
    const flags = from.word(31);
    const maxEpoch = from.number(counterMax);
    const promisedCounter = from.number(counterMax);
    const live =
      (flags & 4) === 0
        ? null
        : {
            owner: this.#owner(from),
            epoch: from.number(counterMax),
            remainMs: from.number(durationMsMax),
          };
    const maxEpochOwner = (flags & 8) === 0 ? null : this.#owner(from);
    const parkedBy = (flags & 16) === 0 ? null : this.#owner(from);
    const unfenced = from.isAtEnd ? null : hosts(from);
    const isUnfencedUnknown = !from.isAtEnd && from.word(1) === 1;
    return {
      kind: 'promise',
      ...header,
      isOpen: (flags & 1) !== 0,
      live,
      maxEpoch,
      maxEpochOwner,
      isReleased: (flags & 2) !== 0,
      promisedCounter,
      parkedBy,
      unfenced: isUnfencedUnknown ? null : unfenced,
      ...(!from.isAtEnd && { copies: readCopies(from) }),
    };
  }

  /** Decodes the messages that are not part of a Paxos round: notifications, subscriptions and handover steps. */
  #hint(kind: number, from: ByteReader): Message | null {
    switch (kind) {
      case kinds.learn: {
        const head = { ...this.#lease(from), epoch: from.number(counterMax) };
        const owner = this.#owner(from);
        const remainMs = from.number(durationMsMax);
        return { kind: 'learn', ...head, owner, remainMs, state: readEnum(learnStates, from) };
      }
      case kinds.watch:
        return { kind: 'watch', env: readReference(this.#envs, from), names: this.#watched(from) };
      case kinds.expired:
        return { kind: 'expired', ...this.#lease(from), epoch: from.number(counterMax) };
      case kinds.stopping:
        return { kind: 'stopping', env: readReference(this.#envs, from) };
      case kinds.handover:
        return {
          kind: 'handover',
          ...this.#lease(from),
          epoch: from.number(counterMax),
          step: readEnum(steps, from),
          id: from.hex(6),
          to: from.hex(16) as HostId,
          reason: text(from.text(frameBytesMax), codecLimits.reasonCharsMax),
        };
      default:
        return null;
    }
  }

  #watched(from: ByteReader): LeaseName[] {
    const count = from.number(codecLimits.watchNamesMax);
    this.#watchesLeft -= count;
    if (this.#watchesLeft < 0) throw new Malformed('too many watched leases in one frame');
    return Array.from({ length: count }, () => readReference(this.#names, from));
  }

  #chain(kind: number, from: ByteReader): Message | null {
    switch (kind) {
      case kinds.config:
        return { kind: 'config', chosen: chosenConfig(this.#json(from)) };
      case kinds['config-ask']:
        return { kind: 'config-ask', ...readReference(this.#links, from) };
      case kinds['chain-prepare']:
        return { kind: 'chain-prepare', ...this.#chainHead(from) };
      case kinds['chain-promise']: {
        const head = this.#chainHead(from);
        const flags = from.word(7);
        const waitMs = from.number(durationMsMax);
        const floorRest = from.number(counterMax);
        return {
          kind: 'chain-promise',
          ...head,
          isOpen: (flags & 1) !== 0,
          waitMs,
          promised: (flags & 2) === 0 ? null : this.#ballot(from),
          accepted: (flags & 4) === 0 ? null : acceptedConfig(this.#json(from)),
          floors: floorList(this.#json(from)),
          floorRest,
          ...(!from.isAtEnd && { copies: copySetList(this.#json(from)) }),
        };
      }
      case kinds['chain-accept']: {
        const head = this.#chainHead(from);
        return { kind: 'chain-accept', ...head, config: voterConfig(this.#json(from)) };
      }
      case kinds['chain-accepted']: {
        const head = this.#chainHead(from);
        const flags = from.word(3);
        return {
          kind: 'chain-accepted',
          ...head,
          isAccepted: (flags & 1) !== 0,
          waitMs: from.number(durationMsMax),
          hash: from.hex(32),
          promised: (flags & 2) === 0 ? null : this.#ballot(from),
        };
      }
      default:
        return null;
    }
  }

  #define(kind: number, from: ByteReader): null {
    const { envsMax, linksMax, ownersMax, namesMax } = codecLimits;
    switch (kind) {
      case definitions.forget:
        for (const table of [this.#envs, this.#links, this.#owners, this.#names]) table.length = 0;
        break;
      case definitions.env:
        add(this.#envs, envsMax, envName(from.text(nameCharsMax)));
        break;
      case definitions.link: {
        const env = readReference(this.#envs, from);
        const generation = from.number(chainLimits.numberMax);
        add(this.#links, linksMax, {
          env,
          generation,
          n: from.number(chainLimits.numberMax + 1) - 1,
        });
        break;
      }
      case definitions.owner:
        add(this.#owners, ownersMax, { host: from.hex(16) as HostId, session: from.hex(12) });
        break;
      case definitions.name:
        add(this.#names, namesMax, leaseName(from.text(nameCharsMax)));
    }
    return null;
  }

  #header(from: ByteReader): ConfigRef & { readonly name: LeaseName; readonly ballot: Ballot } {
    const { env, generation, n } = readReference(this.#links, from);
    const name = readReference(this.#names, from);
    return { env, generation, n, name, ballot: this.#ballot(from) };
  }

  #chainHead(from: ByteReader): ConfigRef & { readonly ballot: Ballot } {
    const { env, generation, n } = readReference(this.#links, from);
    return { env, generation, n, ballot: this.#ballot(from) };
  }

  #lease(from: ByteReader): { readonly env: string; readonly name: LeaseName } {
    return { env: readReference(this.#envs, from), name: readReference(this.#names, from) };
  }

  #ballot(from: ByteReader): Ballot {
    const { host, session } = this.#owner(from);
    return { counter: from.number(counterMax), host, session };
  }

  #owner(from: ByteReader): Owner {
    return readReference(this.#owners, from);
  }

  #json(from: ByteReader): unknown {
    const json = from.text(frameBytesMax);
    for (const char of json) if (char === ',' || char === '[' || char === '{') this.#marksLeft--;
    if (this.#marksLeft < 0) throw new Malformed('too many JSON values in one frame');
    try {
      return JSON.parse(json) as unknown;
    } catch (error) {
      if (error instanceof SyntaxError) throw new Malformed('invalid JSON');
      throw error;
    }
  }
}

function add<T>(table: T[], max: number, value: T): void {
  if (table.length >= max)
    throw new Malformed('the peer defined too many reusable values on one connection');
  table.push(value);
}

function readReference<T>(table: readonly T[], from: ByteReader): T {
  if (table.length === 0)
    throw new Malformed(
      'the message refers to a value that the peer has not sent on this connection',
    );
  return table[from.number(table.length - 1)]!;
}

function hosts(from: ByteReader, max: number = unfencedMax): HostId[] {
  return Array.from({ length: from.number(max) }, () => from.hex(16) as HostId);
}

function readCopies(from: ByteReader): CopySet {
  return {
    isFinal: from.word(1) === 1,
    epoch: from.number(counterMax),
    counter: from.number(counterMax),
    generation: from.number(chainLimits.numberMax),
    hosts: hosts(from, copySetLimits.hostsMax),
  };
}

function readEnum<T extends string>(words: readonly T[], from: ByteReader): T {
  return words[from.word(words.length - 1)]!;
}
