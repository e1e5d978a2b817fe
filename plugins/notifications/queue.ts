/** Decides what one sender must send to one channel. It does no I/O and has no timers. */
import { count } from '../../crdt/listed.ts';
import type { Entry } from './ledger.ts';
import type { Channel } from './schema.ts';
import { objectKey } from '../../daemon/sdk/hooks.ts';
import { findingRanks } from '../../daemon/sdk/daemon.ts';
import type { Finding } from '../../daemon/sdk/basics.ts';

/** A finding is resolved when it has been absent for this long. */
const quietMs = 120_000;
/** A message also includes whatever would be due within this time. A lost quorum is noticed 13 s after its cause. */
const groupMs = 20_000;
/** The most time before its detection that counts toward a finding's age. */
const detectionMs = 15_000;
const keepMissedMs = 86_400_000;
/** As many services as a message names. More would not fit into the published ledger. */
const downMax = 3;
const overflowId = 'more-findings';

export interface Item extends Entry {
  /** `missed` is a finding that ended before it could be delivered, and `better` one that outlasts its outage. */
  readonly reason: 'new' | 'worse' | 'better' | 'repeat' | 'resolved' | 'missed';
  readonly todo: string;
}

export interface QueueInput {
  readonly channel: Pick<Channel, 'severity' | 'afterMs' | 'repeatMs'>;
  readonly findings: readonly Finding[];
  /** Findings whose main object is one of these are not sent, unless a service is down. */
  readonly muted: ReadonlySet<string>;
  /** The merged entries of all senders. */
  readonly entries: readonly Entry[];
  readonly seenByOthers: ReadonlySet<string>;
  /** The wall-clock time of the latest message of another sender. */
  readonly sentByOthersMs: number;
  /** The most findings that are tracked one by one. */
  readonly openMax: number;
  /** How long this sender leaves to those before it. */
  readonly delayMs: number;
  readonly nowMs: number;
  readonly wallMs: number;
}

export class ChannelQueue {
  /** The monotonic time since which each item has been waiting. */
  #waiting = new Map<string, number>();
  /** New findings that were due and are not delivered yet, as they were at that time. */
  readonly #undelivered = new Map<string, Item>();

  /** Returns the items of the message that is due, and the reported findings that still exist. */
  look(input: QueueInput): { readonly items: readonly Item[]; readonly seen: readonly string[] } {
    const { entries, nowMs, wallMs, delayMs } = input;
    const known = new Map(entries.map((one) => [one.id, one]));
    const open = entries.filter(({ isResolved }) => !isResolved);
    const wanted = wantedFindings(input, new Set(open.map(({ id }) => id)));
    const exists = existence([...input.findings, ...wanted]);
    const candidates = [
      ...wanted.flatMap((one) => firing(one, known.get(one.id), input) ?? []),
      ...open
        .filter((one) => !exists(one) && !input.seenByOthers.has(one.id))
        .map((one): Item => ({ ...one, isResolved: true, reason: 'resolved', todo: '' })),
    ];
    const keyFor = ({ id, reason }: Item): string => `${reason} ${id}`;
    this.#waiting = new Map(
      candidates.map((one) => [
        keyFor(one),
        this.#waiting.get(keyFor(one)) ?? nowMs - headStartMs(one, input),
      ]),
    );
    const leftMs = (one: Item): number =>
      this.#waiting.get(keyFor(one))! + holdMs(one, input) + delayMs - nowMs;
    const due = candidates.filter((one) => leftMs(one) <= 0);
    const missed = this.#missed(due, known, input).filter((one) => !exists(one));
    const items =
      due.length + missed.length === 0
        ? []
        : [...candidates.filter((one) => leftMs(one) <= groupMs), ...missed];
    return {
      // An entry must replace the previous one even if another sender's clock is ahead.
      items: items.map((one) => ({
        ...one,
        sentMs: Math.max(wallMs, (known.get(one.id)?.sentMs ?? 0) + 1),
      })),
      seen: open.filter(exists).map(({ id }) => id),
    };
  }

  delivered(items: readonly Item[]): void {
    for (const { id } of items) this.#undelivered.delete(id);
  }

  #missed(
    due: readonly Item[],
    known: ReadonlyMap<string, Entry>,
    input: QueueInput,
  ): readonly Item[] {
    for (const one of due.filter(({ reason }) => reason === 'new'))
      if (!this.#undelivered.has(one.id) && this.#undelivered.size < input.openMax)
        this.#undelivered.set(one.id, { ...one, isResolved: true, reason: 'missed', todo: '' });
    // If another sender got through in the meantime, this host was probably the one that was cut off.
    for (const { id, sinceMs, sentMs } of this.#undelivered.values()) {
      const beganMs = Math.max(
        sinceMs,
        sentMs - input.delayMs - input.channel.afterMs - detectionMs,
      );
      const isOpen = known.get(id)?.isResolved === false;
      if (isOpen || input.sentByOthersMs > beganMs || input.wallMs - sentMs > keepMissedMs)
        this.#undelivered.delete(id);
    }
    return [...this.#undelivered.values()];
  }
}

function mainObject({ objects: [first] }: Finding): string {
  return first === undefined ? '' : objectKey(first).slice(0, 100);
}

/** Selects the findings for a channel. Those beyond its limit share one finding. */
function wantedFindings(
  { findings, channel, muted, openMax }: QueueInput,
  open: ReadonlySet<string>,
): readonly Finding[] {
  const all = findings.filter(
    (one) =>
      one.rank < findingRanks.inProgress &&
      // These events stay a finding for a minute, however short the outage was. Lasting effects have their own findings.
      !/^event:(lease|failover)\./.test(one.id) &&
      one.acknowledged === null &&
      (channel.severity === 'warn' || one.severity === 'bad') &&
      (one.down !== undefined || !muted.has(mainObject(one))),
  );
  const fresh = all.filter(({ id }) => !open.has(id));
  const rest = new Set(fresh.slice(Math.max(0, openMax - open.size)));
  const [worst] = rest;
  if (worst === undefined) return all;
  const text = `${count(rest.size, 'more problem')}, such as ${worst.subject}: ${worst.text}`;
  const more = { id: overflowId, subject: 'findings', text, todo: 'run `trellis findings`' };
  const { down: _down, outage: _outage, ...common } = worst;
  return [...all.filter((one) => !rest.has(one)), { ...common, ...more, objects: [] }];
}

/**
 * A finding still exists if one of its services is still down for any reason, if another finding has absorbed it, or
 * if its object is on a host that does not report.
 */
function existence(findings: readonly Finding[]): (entry: Entry) => boolean {
  const ids = new Set(findings.map(({ id }) => id));
  const covered = new Set(
    findings.flatMap(({ kind, objects }) =>
      objects
        .filter((one) => one.kind === 'alert' || kind === 'host' || kind === 'voters')
        .map(objectKey),
    ),
  );
  for (const name of findings.flatMap(({ down = [] }) => down)) covered.add(`service ${name}`);
  return ({ id, object, down = [] }) =>
    ids.has(id) ||
    [`alert ${id}`, object, ...down.map((name) => `service ${name}`)].some((key) =>
      covered.has(key),
    );
}

function firing(
  finding: Finding,
  last: Entry | undefined,
  { channel, wallMs, findings }: QueueInput,
): Item | null {
  const { id, rank, todo, since, down } = finding;
  const severity = finding.severity === 'bad' ? 'bad' : 'warn';
  const item = {
    id,
    rank,
    severity,
    subject: down?.[0] ?? finding.subject,
    text: finding.outage ?? finding.text,
    ...(down && { down: down.slice(0, downMax) }),
    todo,
    object: mainObject(finding),
    isResolved: false,
    sentMs: wallMs,
  } as const;
  const beganMs = Date.parse(since ?? '');
  if (last === undefined || last.isResolved)
    return { ...item, reason: 'new', sinceMs: beganMs || wallMs };
  // All failovers of a storage share one finding, but each loses other writes.
  if (finding.kind === 'lost-writes' && beganMs > last.sinceMs)
    return { ...item, reason: 'worse', sinceMs: beganMs };
  const { sinceMs } = last;
  if (rank < last.rank || (rank === last.rank && severity === 'bad' && last.severity === 'warn'))
    return { ...item, reason: 'worse', sinceMs };
  const isDown = (name: string): boolean => findings.some((one) => one.down?.includes(name));
  if (down === undefined && last.down?.some(isDown) === false)
    return {
      ...item,
      text: `${item.text} (no longer down: ${last.down.join(', ')})`,
      reason: 'better',
      sinceMs,
    };
  return wallMs - last.sentMs >= (channel.repeatMs ?? Infinity)
    ? { ...item, reason: 'repeat', sinceMs }
    : null;
}

function holdMs({ reason }: Item, { channel }: QueueInput): number {
  if (reason === 'new') return channel.afterMs;
  if (reason === 'worse' || reason === 'better') return Math.min(channel.afterMs, 30_000);
  return reason === 'resolved' ? quietMs : 0;
}

function headStartMs({ reason, sinceMs }: Item, { channel, wallMs }: QueueInput): number {
  return reason === 'new'
    ? Math.max(0, Math.min(wallMs - sinceMs, detectionMs, channel.afterMs / 2))
    : 0;
}
