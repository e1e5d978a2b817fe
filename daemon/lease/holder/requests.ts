/** Builds and sends a proposer's requests to the voters: `prepare`, `accept` and `release`. */
import type { HostId } from '../../../crdt/ids.ts';
import type { Electorate } from '../chain/electorate.ts';
import type { Ballot, LeaseName } from '../model.ts';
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
  const message: Release = { kind: 'release', ...electorate.ref, name, ballot, successor };
  for (const voter of electorate.voters) turn.send(voter, message);
}

function buildPrepare(name: LeaseName, { electorate, ballot, isForced }: Attempt): Prepare {
  return { kind: 'prepare', ...electorate.ref, name, ballot, isForced };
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
