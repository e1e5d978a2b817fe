/**
 * Records the latest hashes of other hosts' audit logs, to detect tampering. Each audit log is a hash chain, and its
 * host publishes the latest hash (the head). If a log is rewritten later, even at its end, it no longer matches the
 * hashes recorded here, and `trellis doctor` reports that.
 *
 * Each host watches only the few hosts that follow it in ID order, so the cost does not grow with the cluster.
 */
import { join } from 'node:path';
import type { NodeId } from '../../../crdt/ids.ts';
import { reasonOf } from '../../base/errors.ts';
import type { FactEntry } from '../../node-api.ts';
import type { AuditHead, SeenHead } from './audit-line.ts';
import type { Clock, Log } from '../../base/ports.ts';
import { writeSecretFile } from '../../trust/secret-file.ts';
import { z } from 'zod';
import { defineFact } from '../../../crdt/facts/topic.ts';
import { defineState, readState } from '../../system/state.ts';
import type { StatePlace } from '../../../plugins/api.ts';

const auditHead = z.object({ seq: z.int(), hash: z.string().max(64) });
export const auditTopic = defineFact('audit', auditHead);

export const watchedMax = 8;
/**
 * The maximum number of audit log hashes recorded for each watched host. Older ones are thinned out to stay within this
 * limit.
 */
const headsMax = 48;
const apartMs = 3_600_000;

const seenHeads = z.array(auditHead.extend({ atWallMs: z.number() }));
const headsState = defineState({
  name: 'audit-heads.json',
  shape: z.object({ v: z.literal(1), seen: z.record(z.string(), seenHeads) }),
  empty: { v: 1, seen: {} },
  ifDamaged: {
    report: "this host cannot detect changes to earlier entries of other hosts' audit logs",
  },
});

export interface AuditHeadsOptions extends StatePlace {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly log: Log;
  /** Returns the node IDs of all members, sorted. */
  members(): readonly NodeId[];
  facts(): readonly FactEntry<AuditHead>[];
}

/**
 * Returns the members whose audit logs `watcher` tracks: the few that follow it in the sorted member list, wrapping
 * around at the end.
 */
export function watchedBy(watcher: NodeId, members: readonly NodeId[]): readonly NodeId[] {
  const at = members.indexOf(watcher);
  const others = [...members.slice(at + 1), ...members.slice(0, Math.max(0, at))];
  return others.filter((node) => node !== watcher).slice(0, watchedMax);
}

export class AuditHeads {
  readonly #options: AuditHeadsOptions;
  #seen: Readonly<Record<string, readonly SeenHead[]>>;

  constructor(options: AuditHeadsOptions) {
    this.#options = options;
    this.#seen = readState(headsState, options).seen;
  }

  of(node: NodeId): readonly SeenHead[] {
    return this.#seen[node] ?? [];
  }

  look(): void {
    const { self, clock } = this.#options;
    const heads = new Map(this.#options.facts().map(({ owner, value }) => [owner, value]));
    const before = JSON.stringify(this.#seen);
    const kept = watchedBy(self, this.#options.members()).flatMap((node) => {
      const head = heads.get(node) ?? null;
      const known = this.of(node);
      const seen = head === null ? known : withHead(known, { ...head, atWallMs: clock.wallMs() });
      return seen.length === 0 ? [] : [[node, seen] as const];
    });
    this.#seen = Object.fromEntries(kept);
    if (JSON.stringify(this.#seen) !== before) this.#write();
  }

  #write(): void {
    const { stateDir, log } = this.#options;
    try {
      writeSecretFile(
        join(stateDir, headsState.name),
        `${JSON.stringify({ v: 1, seen: this.#seen })}\n`,
      );
    } catch (error) {
      log.warn('audit.heads-not-kept', { reason: reasonOf(error) });
    }
  }
}

/**
 * Adds the latest hash of a host's audit log to the recorded history. The latest hash is always kept; earlier ones are
 * thinned to one per hour, and further with age.
 */
export function withHead(known: readonly SeenHead[], head: SeenHead): readonly SeenHead[] {
  const last = known.at(-1);
  if (last?.seq === head.seq && last.hash === head.hash) return known;
  const before = known.at(-2);
  const isClose = last !== undefined && last.atWallMs - (before?.atWallMs ?? -apartMs) < apartMs;
  // Replace the previously recorded hash only if the audit log has grown. If the log was truncated or rewritten, that
  // hash is needed as evidence.
  const isNext = last !== undefined && head.seq > last.seq;
  const next = [...(isClose && isNext ? known.slice(0, -1) : known), head];
  if (next.length <= headsMax) return next;
  const crowding = (at: number): number => {
    const [left, own, right] = next.slice(at - 1, at + 2) as [SeenHead, SeenHead, SeenHead];
    return (right.atWallMs - left.atWallMs) / (head.atWallMs - own.atWallMs + 1);
  };
  const middle = next.map((_, at) => at).slice(1, -2);
  const gone = middle.toSorted((a, b) => crowding(a) - crowding(b))[0];
  return next.filter((_, at) => at !== gone);
}
