/**
 * Tracks the progress of invited hosts. The invitation may be created on one member, redeemed on a second and watched
 * from a third, so each member publishes the join attempts that it sees.
 *
 * Only attempts with an invitation of this cluster are recorded, and never their codes. Each invitation has its own
 * limit, so attempts with one code do not displace others until the total limit is reached. Membership itself does not
 * depend on these records.
 */
import { z } from 'zod';
import { nameSchema } from '../../crdt/records.ts';
import type { ClusterError } from '../base/errors.ts';
import type { Clock, Timer } from '../base/ports.ts';
import { dnsLabelOf } from './identity.ts';
import type { JoinAttempt } from './join-server.ts';
import { defineFact, type FactOf } from '../../crdt/facts/topic.ts';
import { listOf } from '../../crdt/shapes.ts';

const retentionMs = 3_600_000;
const attemptsMax = 64;
const attemptsPerInviteMax = 16;
const textCharsMax = 300;
/** Progress updates within this interval are published together. */
const publishDelayMs = 300;
/** An identical attempt by the same host within this interval is ignored. */
const duplicateWindowMs = 10_000;

const text = z.string().max(textCharsMax).nullable();

const attemptSchema = z.object({
  invite: z.string().regex(/^[0-9a-f]{32}$/),
  address: z.string().max(64),
  /** The name that the joining host reported, or null if it has not reported one. */
  name: nameSchema.nullable(),
  /** The joining host's hex-encoded public key, or null if only its install script has made contact so far. */
  node: z
    .string()
    .regex(/^[0-9a-f]{64}$/)
    .nullable(),
  step: z.enum(['asked', 'checked', 'refused', 'joined']),
  reason: text,
  todo: text,
  /** The time of the attempt, by the clock of the member that handled it. */
  atMs: z.number(),
});

export type HostAttempt = Readonly<z.infer<typeof attemptSchema>>;

export const progressTopic = defineFact(
  'invited',
  z.object({ v: z.literal(1).catch(1), attempts: listOf(attemptSchema, attemptsMax) }),
);
type ProgressFact = FactOf<typeof progressTopic>;

export class JoinProgress {
  readonly #options: { readonly clock: Clock; publish(fact: ProgressFact): void };
  #attempts: readonly HostAttempt[] = [];
  #timer: Timer | null = null;

  constructor(options: { readonly clock: Clock; publish(fact: ProgressFact): void }) {
    this.#options = options;
  }

  /** Records a join attempt. `error` is the error if the attempt failed. */
  note(attempt: JoinAttempt, error?: ClusterError): void {
    const { clock } = this.#options;
    const seen = toHostAttempt(attempt, error, clock.wallMs());
    if (seen === null || this.#attempts.some((one) => isDuplicate(one, seen))) return;
    this.#attempts = bounded(withAttempt(this.#attempts, seen), seen.atMs);
    this.#timer ??= clock.setTimer(publishDelayMs, () => {
      this.#timer = null;
      this.#options.publish({ v: 1, attempts: [...this.#attempts] });
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}

/** Merges the join attempts published by all members, oldest first. Expired entries are skipped. */
export function reportedAttempts(
  facts: readonly { readonly value: ProgressFact }[],
  nowWallMs: number,
): readonly HostAttempt[] {
  return facts
    .flatMap(({ value }) => value.attempts)
    .filter(({ atMs }) => Math.abs(nowWallMs - atMs) < retentionMs)
    .toSorted((a, b) => a.atMs - b.atMs)
    .reduce<readonly HostAttempt[]>(withAttempt, []);
}

/** Adds an attempt to the list, replacing the same host's previous attempt. */
function withAttempt(known: readonly HostAttempt[], next: HostAttempt): readonly HostAttempt[] {
  const before = known.findLast((one) => isSameHost(one, next));
  if (before === undefined) return [...known, next];
  // Keep the 'joined' state: because of clock skew between members, an earlier installation step may appear to come
  // after it.
  if (before.step === 'joined' && next.step !== 'refused') return known;
  const { name, node } = before;
  const now = { ...next, name: next.name ?? name, node: next.node ?? node };
  return [...known.filter((one) => one !== before), now];
}

/**
 * Whether two attempts come from the same host. Hosts that share an address are distinguished once they report a name
 * or key.
 */
function isSameHost(before: HostAttempt, next: HostAttempt): boolean {
  const isEqual = (a: string | null, b: string | null): boolean =>
    a === null || b === null || a === b;
  if (before.invite !== next.invite || before.address !== next.address) return false;
  const isNameless = next.name === null && next.node === null;
  if (before.step === 'joined' && isNameless) return false;
  return isEqual(before.node, next.node) && isEqual(before.name, next.name);
}

function isDuplicate(before: HostAttempt, next: HostAttempt): boolean {
  return (
    isSameHost(before, next) &&
    before.step === next.step &&
    before.reason === next.reason &&
    (next.node === null || before.node === next.node) &&
    next.atMs - before.atMs < duplicateWindowMs
  );
}

function bounded(attempts: readonly HostAttempt[], nowWallMs: number): readonly HostAttempt[] {
  const counts = new Map<string, number>();
  return attempts
    .toReversed()
    .filter(({ invite, atMs }) => {
      const count = (counts.get(invite) ?? 0) + 1;
      counts.set(invite, count);
      return count <= attemptsPerInviteMax && nowWallMs - atMs < retentionMs;
    })
    .slice(0, attemptsMax)
    .toReversed();
}

/**
 * Converts a join attempt to a progress entry. Returns null if the invitation is unknown or the outcome is not worth
 * showing.
 */
function toHostAttempt(
  attempt: JoinAttempt,
  error: ClusterError | undefined,
  atMs: number,
): HostAttempt | null {
  const { invite, address, name, node = null, outcome, reason } = attempt;
  // A BUSY error is temporary and not worth showing, because the host simply tries the next member.
  if (invite === undefined || error?.code === 'BUSY') return null;
  const step = error === undefined ? stepOf[outcome] : 'refused';
  if (step === undefined) return null;
  const why = error === undefined ? { reason, todo: runAgain } : describeRejection(error);
  return {
    invite,
    address: address.replace(/^::ffff:/, '').slice(0, 64),
    name: name === undefined ? null : dnsLabelOf(name),
    node,
    step,
    reason: step === 'refused' ? why.reason.slice(0, textCharsMax) : null,
    todo: step === 'refused' ? why.todo.slice(0, textCharsMax) : null,
    atMs,
  };
}

const stepOf: Readonly<Record<string, HostAttempt['step'] | undefined>> = {
  asked: 'asked',
  checked: 'checked',
  stopped: 'refused',
  admitted: 'joined',
};

const runAgain = 'fix the problem on that host, and run the same command again';

function describeRejection({ code, details, message }: ClusterError): {
  reason: string;
  todo: string;
} {
  const { reason, todo } = details;
  if (typeof reason !== 'string') return { reason: message, todo: runAgain };
  if (code === 'INVITE_REFUSED')
    return { reason, todo: 'create a new invitation with `trellis invite`' };
  return typeof todo === 'string' ? { reason, todo } : { reason: message, todo: runAgain };
}
