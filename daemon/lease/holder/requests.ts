/** Builds and sends a proposer's requests to the voters: `prepare`, `accept` and `release`. */
import type { HostId } from '../../../crdt/ids.ts';
import type { Electorate } from '../chain/electorate.ts';
import type { Ballot, Epoch, LeaseName } from '../model.ts';
import type { EventContext } from '../event-context.ts';
import type { Accept, Prepare, Release } from '../wire/messages.ts';
import type { Attempt } from './attempt.ts';

/** Sends the current phase's request to every voter that has not responded to it. */
export function sendAttempt(name: LeaseName, attempt: Attempt, turn: EventContext): void {
  const { voters } = attempt.electorate;
  const done = attempt.isAccepting ? attempt.accepted : attempt.open | attempt.closed;
  const message = attempt.isAccepting ? buildAccept(name, attempt) : buildPrepare(name, attempt);
  for (let index = 0; index < voters.length; index++) {
    if ((done & (1 << index)) === 0) turn.send(voters[index]!, message);
  }
}

/**
 * Tells the voters to release the lease that they granted in this attempt (`ballot`) or an earlier one. If `successor`
 * is set, they briefly reserve the lease for that host.
 */
export function sendRelease(
  name: LeaseName,
  ballot: Ballot,
  electorate: Electorate,
  successor: HostId | null,
  turn: EventContext,
): void {
  const { ref } = electorate;
  const message: Release = {
    kind: 'release',
    env: ref.env,
    generation: ref.generation,
    n: ref.n,
    name,
    ballot,
    successor,
  };
  for (const voter of electorate.voters) turn.send(voter, message);
}

/**
 * Tells one voter to drop a lease reservation that this host made before it lost its state, without requesting the
 * lease.
 */
export function sendDisowned(
  name: LeaseName,
  to: HostId,
  electorate: Electorate,
  park: { readonly ballot: Ballot; readonly epoch: Epoch },
  turn: EventContext,
): void {
  turn.send(to, {
    kind: 'accept',
    ...electorate.ref,
    name,
    ballot: park.ballot,
    purpose: 'unpark',
    epoch: park.epoch,
    exclusionMs: 0,
    isForced: false,
    unfenced: [],
  });
}

function buildPrepare(name: LeaseName, attempt: Attempt): Prepare {
  const { ref } = attempt.electorate;
  return {
    kind: 'prepare',
    env: ref.env,
    generation: ref.generation,
    n: ref.n,
    name,
    ballot: attempt.ballot,
    isForced: attempt.isForced,
  };
}

function buildAccept(name: LeaseName, attempt: Attempt): Accept {
  const { ref } = attempt.electorate;
  return {
    kind: 'accept',
    env: ref.env,
    generation: ref.generation,
    n: ref.n,
    name,
    ballot: attempt.ballot,
    purpose: attempt.purpose,
    epoch: attempt.epoch,
    exclusionMs: attempt.exclusionMs,
    isForced: attempt.isForced,
    unfenced: attempt.unfenced,
  };
}
