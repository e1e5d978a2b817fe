/**
 * Builds and sends a voter's responses. State that must be durable is written first, and all responses about that lease
 * are held back until the write completes.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { DurableRecord } from '../core-api.ts';
import type { Accept, Accepted, Message, Prepare, Reject } from '../wire/messages.ts';
import { isSame } from './seat.ts';
import type { Seat } from './seat.ts';
import type { Turn } from '../turn.ts';

/**
 * Maximum number of responses held back for a pending write. Further ones are dropped, and the proposer retransmits.
 */
const heldBackMax = 64;

export class Answers {
  /** Maps the token of each pending write to the lease that is waiting for it. */
  readonly #writes = new Map<number, Seat>();

  /** Sends a response, or holds it back while the lease has a pending write. `seat` is null for an unknown lease. */
  send(seat: Seat | null, to: HostId, message: Message, turn: Turn): void {
    if (seat === null || seat.pending === 0) turn.send(to, message);
    else if (seat.held.length < heldBackMax) seat.held.push({ to, message });
  }

  /** Persists any changes to the lease's epoch, owner, unfenced hosts or park. Must be called before responding. */
  save(seat: Seat, turn: Turn): void {
    const records: DurableRecord[] = [];
    const owner = seat.maxOwner;
    const unfenced = seat.unfenced ?? [];
    const isAsSaved =
      seat.savedEpoch === seat.maxEpoch &&
      isSame(seat.savedOwner, owner) &&
      seat.savedUnfenced === unfenced.join();
    if (owner && !isAsSaved) {
      seat.savedEpoch = seat.maxEpoch;
      seat.savedOwner = owner;
      seat.savedUnfenced = unfenced.join();
      const more = unfenced.length === 0 ? {} : { unfenced };
      records.push({ kind: 'epoch', name: seat.name, epoch: seat.maxEpoch, owner, ...more });
    }
    const parkedEpoch = seat.parked?.epoch ?? 0;
    if (seat.savedParked !== parkedEpoch) {
      seat.savedParked = parkedEpoch;
      const by = seat.parked?.owner ?? null;
      records.push({ kind: 'parked', name: seat.name, owner: by, epoch: parkedEpoch });
    }
    if (records.length === 0) return;
    seat.pending++;
    this.#writes.set(turn.persist(records), seat);
  }

  /**
   * Sends the responses that were waiting for a completed write. Returns false if the token belongs to another
   * component.
   */
  onPersisted(token: number, isSilent: boolean, turn: Turn): boolean {
    const seat = this.#writes.get(token);
    if (!seat) return false;
    this.#writes.delete(token);
    seat.pending--;
    if (seat.pending > 0) return true;
    const { held } = seat;
    seat.held = [];
    if (isSilent) return true;
    for (const each of held) turn.send(each.to, each.message);
    return true;
  }

  promise(
    to: HostId,
    message: Prepare,
    seat: Seat,
    isOpen: boolean,
    blockedMs: number,
    turn: Turn,
  ): void {
    const isLive = seat.owner !== null && (blockedMs > 0 || turn.monoMs < seat.untilMs);
    const remainMs = Math.max(blockedMs, seat.untilMs - turn.monoMs);
    this.send(
      seat,
      to,
      {
        kind: 'promise',
        env: message.env,
        generation: message.generation,
        n: message.n,
        name: message.name,
        ballot: message.ballot,
        isOpen,
        live: isLive && seat.owner ? { owner: seat.owner, epoch: seat.maxEpoch, remainMs } : null,
        maxEpoch: seat.maxEpoch,
        maxEpochOwner: seat.maxOwner,
        isReleased: seat.isReleased,
        promisedCounter: seat.promised?.counter ?? 0,
        parkedBy: seat.parked?.owner ?? null,
        unfenced: seat.unfenced,
      },
      turn,
    );
  }

  reject(
    to: HostId,
    message: Prepare | Accept,
    seat: Seat | null,
    why: Reject['why'],
    remainMs: number,
    turn: Turn,
  ): void {
    const promised = Math.max(seat?.promised?.counter ?? 0, seat?.released?.counter ?? 0);
    this.send(
      seat,
      to,
      {
        kind: 'reject',
        env: message.env,
        generation: message.generation,
        n: message.n,
        name: message.name,
        ballot: message.ballot,
        why,
        promisedCounter: promised,
        maxEpoch: Math.max(seat?.maxEpoch ?? 0, seat?.parked?.epoch ?? 0),
        remainMs,
      },
      turn,
    );
  }

  accepted(to: HostId, message: Accept, seat: Seat, isFull: boolean, turn: Turn): void {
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
    };
    this.send(seat, to, accepted, turn);
  }
}
