/** Decides when the host that plans automatically adds or removes copies, without any change to the configuration. */
import type { HostId } from '../../../crdt/ids.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import {
  isReplicaHost,
  wantedStandbys,
  standbyTimeoutMsDefault,
} from '../../../crdt/replica-hosts.ts';

/** How often the copies are checked while some are being added or removed, and otherwise. */
const busyIntervalMs = 2_000;
const idleIntervalMs = 15_000;

/** The copy for a move is given up if the move has not happened this long after the copy was ready. */
const unusedCopyMsMax = 60_000;

/**
 * Tracks how long hosts have been dead, and how long the copies for moves have been ready. Every host does, because any may
 * plan. A restart begins the count again.
 */
export class CopyTimers {
  readonly #sinceMs = new Map<HostId, number>();
  readonly #readyMs = new Map<string, number>();
  #nowMs = 0;

  note(members: readonly HostView[], nowMs: number): void {
    const dead = new Set(members.flatMap(({ id, liveness }) => (liveness === 'dead' ? id : [])));
    for (const id of this.#sinceMs.keys()) if (!dead.has(id)) this.#sinceMs.delete(id);
    for (const id of dead) if (!this.#sinceMs.has(id)) this.#sinceMs.set(id, nowMs);
    this.#nowMs = nowMs;
  }

  /** Must be called for each plan, with whether the storage has a copy that is ready and waits for a move. */
  isMoveAbandoned(storage: string, isWaiting: boolean): boolean {
    if (!isWaiting) this.#readyMs.delete(storage);
    else if (!this.#readyMs.has(storage)) this.#readyMs.set(storage, this.#nowMs);
    return this.#nowMs - (this.#readyMs.get(storage) ?? Infinity) >= unusedCopyMsMax;
  }

  isLost(host: HostId, timeoutMs = standbyTimeoutMsDefault): boolean {
    return this.#nowMs - (this.#sinceMs.get(host) ?? Infinity) >= timeoutMs;
  }
}

/** Returns the time until the next check, which is infinite if every host has a copy of everything. */
export function upkeepIntervalMs(inputs: PlanInputs): number {
  const alive = new Set(inputs.hosts.flatMap(({ id, isAlive }) => (isAlive ? id : [])));
  let intervalMs = Infinity;
  for (const storage of inputs.storage ?? []) {
    const { hosts, isNew, requested, lacks } = inputs.replicaHosts?.[storage.id] ?? {};
    if (hosts === undefined) continue;
    const hasSurplus =
      lacks !== 'room' &&
      hosts.filter((id) => alive.has(id)).length > 1 + wantedStandbys(storage, inputs);
    if (isNew === true || requested !== undefined || lacks === 'turn' || hasSurplus)
      return busyIntervalMs;
    intervalMs = idleIntervalMs;
  }
  return intervalMs;
}

/** Describes the copies that a plan adds and removes. Returns null if there are none. */
export function describeCopyChanges(before: PlanInputs, after: PlanInputs): string | null {
  const changes = (after.storage ?? []).flatMap(({ id, name, role }) =>
    after.hosts.flatMap((host) => {
      const has = isReplicaHost(after, id, host.id);
      if (has === isReplicaHost(before, id, host.id) || !host.roles.includes(role)) return [];
      return has
        ? `added a copy of ${name} on ${host.name}`
        : `removed the copy of ${name} on ${host.name}`;
    }),
  );
  return changes.length === 0 ? null : firstOf(changes);
}
