/**
 * Builds and sends a voter's responses. State that must be durable is written first, and all responses about that lease
 * are held back until the write completes.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { DurableRecord } from '../core-api.ts';
import type { Accept, Accepted, Message, Prepare, PromiseReply, Reject } from '../wire/messages.ts';
import { isSame, type VoterLease } from './voter-lease.ts';
import type { EventContext } from '../event-context.ts';

/**
 * The maximum number of a voter's responses that wait for a disk write. Further ones are dropped, and the requesting
 * host retransmits its request.
 */
const heldBackMax = 64;

export class AcceptorResponses {
  /** Maps the id of each pending disk write to the lease whose responses are waiting for it. */
  readonly #writes = new Map<number, VoterLease>();

  /** Sends a response, or holds it back while the lease has a pending write. `lease` is null for an unknown lease. */
  send(lease: VoterLease | null, to: HostId, message: Message, turn: EventContext): void {
    if (lease === null || lease.pending === 0) turn.send(to, message);
    else if (lease.held.length < heldBackMax) lease.held.push({ to, message });
  }

  /**
   * Writes any changes in the lease's durable state to disk: its epoch, its holder, the previous holders that may still
   * be running, and whether it is parked (never expires). Must be called before responding.
   */
  save(lease: VoterLease, turn: EventContext): void {
    const records: DurableRecord[] = [];
    const owner = lease.maxOwner;
    const unfenced = lease.unfenced ?? [];
    const isAsSaved =
      lease.savedEpoch === lease.maxEpoch &&
      isSame(lease.savedOwner, owner) &&
      lease.savedUnfenced === unfenced.join();
    if (owner && !isAsSaved) {
      lease.savedEpoch = lease.maxEpoch;
      lease.savedOwner = owner;
      lease.savedUnfenced = unfenced.join();
      const more = unfenced.length === 0 ? {} : { unfenced };
      records.push({ kind: 'epoch', name: lease.name, epoch: lease.maxEpoch, owner, ...more });
    }
    const parkedEpoch = lease.parked?.epoch ?? 0;
    if (lease.savedParked !== parkedEpoch) {
      lease.savedParked = parkedEpoch;
      const by = lease.parked?.owner ?? null;
      records.push({ kind: 'parked', name: lease.name, owner: by, epoch: parkedEpoch });
    }
    if (records.length === 0) return;
    lease.pending++;
    this.#writes.set(turn.persist(records), lease);
  }

  /**
   * Sends the responses that were waiting for a completed disk write. Returns false if another component started that
   * write.
   */
  onPersisted(token: number, isSilent: boolean, turn: EventContext): boolean {
    const lease = this.#writes.get(token);
    if (!lease) return false;
    this.#writes.delete(token);
    lease.pending--;
    if (lease.pending > 0) return true;
    const { held } = lease;
    lease.held = [];
    if (isSilent) return true;
    for (const each of held) turn.send(each.to, each.message);
    return true;
  }

  promise(
    to: HostId,
    message: Prepare,
    lease: VoterLease,
    isOpen: boolean,
    blockedMs: number,
    turn: EventContext,
  ): void {
    const isLive = lease.owner !== null && (blockedMs > 0 || turn.monoMs < lease.untilMs);
    const remainMs = Math.max(blockedMs, lease.untilMs - turn.monoMs);
    const promise: PromiseReply = {
      kind: 'promise',
      env: message.env,
      generation: message.generation,
      n: message.n,
      name: message.name,
      ballot: message.ballot,
      isOpen,
      live: isLive && lease.owner ? { owner: lease.owner, epoch: lease.maxEpoch, remainMs } : null,
      maxEpoch: lease.maxEpoch,
      maxEpochOwner: lease.maxOwner,
      isReleased: lease.isReleased,
      promisedCounter: lease.promised?.counter ?? 0,
      parkedBy: lease.parked?.owner ?? null,
      unfenced: lease.unfenced,
      ...(lease.copies !== null && { copies: lease.copies }),
    };
    this.send(lease, to, promise, turn);
  }

  reject(
    to: HostId,
    message: Prepare | Accept,
    lease: VoterLease | null,
    why: Reject['why'],
    remainMs: number,
    turn: EventContext,
  ): void {
    const promised = Math.max(lease?.promised?.counter ?? 0, lease?.released?.counter ?? 0);
    const reject: Reject = {
      kind: 'reject',
      env: message.env,
      generation: message.generation,
      n: message.n,
      name: message.name,
      ballot: message.ballot,
      why,
      promisedCounter: promised,
      maxEpoch: Math.max(lease?.maxEpoch ?? 0, lease?.parked?.epoch ?? 0),
      remainMs,
    };
    this.send(lease, to, reject, turn);
  }

  accepted(
    to: HostId,
    message: Accept,
    lease: VoterLease,
    isFull: boolean,
    turn: EventContext,
  ): void {
    const { env, generation, n, name, ballot, purpose } = message;
    const accepted: Accepted = {
      kind: 'accepted',
      env,
      generation,
      n,
      name,
      ballot,
      purpose,
      isFull,
      ...(purpose === 'acquire' && lease.copies !== null && { copies: lease.copies }),
    };
    this.send(lease, to, accepted, turn);
  }
}
