import { describe, expect, test } from 'vitest';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { Standbys, type StandbyInput, knownHolders } from '../../../daemon/exclusive/standbys.ts';

const [h1, h2] = ['1', '2'].map((digit) => digit.repeat(32)) as [HostId, HostId];
const [db, app] = ['00000000000000aa', '00000000000000bb'] as [ObjectId, ObjectId];
const lease = 'storage/prod/00000000000000cc';
const why = 'h1 is starting it; this host will prepare as a standby afterward';

const reported = (
  serviceId: ObjectId,
  more: Partial<InstanceFact> = {},
): Partial<InstanceFact> => ({
  serviceId,
  lease,
  state: 'running',
  health: 'none',
  restarts: 0,
  ...more,
});

/** Builds h2's view of a project with `db` and `app` that h1 holds. `instances` is what h1 reports about them. */
function seen(
  instances: readonly Partial<InstanceFact>[],
  more: Partial<StandbyInput> & { readonly isOnPlan?: boolean } = {},
): StandbyInput {
  const services = [db, app].map((id) => ({ id, isEnabled: true }));
  const { isOnPlan = true, ...rest } = more;
  return {
    self: h2,
    nowMs: 0,
    subjects: [{ lease, services }] as unknown as StandbyInput['subjects'],
    holders: new Map([[lease, { host: h1 }]]),
    deferredToOthers: new Map(),
    rival: (id) => (id === h1 ? { name: 'h1', docker: { instances } as never, isOnPlan } : null),
    ...rest,
  };
}

const starting = [reported(db), reported(app, { state: 'created' })];

describe('a standby host', () => {
  const laterOf = (input: StandbyInput, standbys = new Standbys()): string | null =>
    standbys.later(new Set([lease]), input).get(lease) ?? null;

  test('prepares once all services are running on the holder', () => {
    const standbys = new Standbys();
    expect(laterOf(seen(starting), standbys)).toBe(why);
    expect(standbys.isDue(seen([reported(db), reported(app, { health: 'starting' })]))).toBe(false);
    expect(standbys.isWaiting).toBe(true);
    expect(standbys.isDue(seen([reported(db), reported(app, { health: 'healthy' })]))).toBe(true);
    expect(standbys.isWaiting).toBe(false);
  });

  test('waits for a new holder that only the guard knows of, until its lease expires', () => {
    const holdersWith = (remainMs: number) =>
      knownHolders([{ name: lease, holder: { owner: { host: h1 }, remainMs } }], new Map());
    expect(laterOf(seen([], { holders: holdersWith(2_000) }))).toBe(why);
    expect(laterOf(seen([], { holders: holdersWith(0) }))).toBeNull();
  });

  test('does not wait for the next run of a job', () => {
    expect(
      laterOf(seen([reported(db), reported(app, { state: 'created', isDone: true })])),
    ).toBeNull();
  });

  test('does not mistake instances from before a configuration change for current ones', () => {
    const up = [reported(db), reported(app)];
    expect(laterOf(seen(up))).toBeNull();
    expect(laterOf(seen(up, { isOnPlan: false }))).toBe(why);
    expect(laterOf(seen([reported(db), reported(app, { isDue: true })]))).toBe(why);
  });

  test('prepares immediately if the workload is failing or its holder is lost', () => {
    for (const problem of [{ state: 'failed' }, { health: 'unhealthy' }, { restarts: 3 }] as const)
      expect(
        laterOf(seen([reported(db, problem), reported(app, { state: 'created' })])),
      ).toBeNull();
    expect(laterOf(seen(starting, { rival: () => null }))).toBeNull();
    expect(laterOf(seen(starting, { holders: new Map() }))).toBeNull();
    expect(laterOf(seen(starting, { self: h1 }))).toBeNull();
  });

  test('waits for a limited time and does not restart the wait', () => {
    const standbys = new Standbys();
    const at = (nowMs: number): string | null => laterOf(seen(starting, { nowMs }), standbys);
    expect([at(0), at(59_999)]).toEqual([why, why]);
    expect([at(60_000), at(60_001)]).toEqual([null, null]);
  });

  test('waits for less time if the preferred host does not acquire the lease', () => {
    const standbys = new Standbys();
    const deferredToOthers = new Map([[lease, 'h1 comes first']]);
    const at = (nowMs: number): string | null =>
      laterOf(
        seen([], { nowMs, holders: new Map(), deferredToOthers: deferredToOthers }),
        standbys,
      );
    expect([at(0), at(9_999), at(10_000)]).toEqual(['h1 comes first', 'h1 comes first', null]);
  });

  test('does not wait when it is asked to take over', () => {
    const standbys = new Standbys();
    expect(laterOf(seen(starting), standbys)).toBe(why);
    standbys.hurry(lease);
    expect(laterOf(seen(starting), standbys)).toBeNull();
  });
});
