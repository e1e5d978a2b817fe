import { describe, expect, test } from 'vitest';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { InstanceFact, InstancesFact } from '../../../crdt/facts/instances-fact.ts';
import type { LeaseEvaluation } from '../../../daemon/exclusive/desired.ts';
import { FirstPlacement } from '../../../daemon/exclusive/first-placement.ts';
import type { FirstPlacementInput } from '../../../daemon/exclusive/first-placement.ts';

const [h1, h2, h3] = ['1', '2', '3'].map((digit) => digit.repeat(32)) as [HostId, HostId, HostId];
const service = '00000000000000aa' as ObjectId;
const lease = `service/prod/${service}`;
const outlook = {
  subject: { lease, services: [{ id: service, isEnabled: true, stopGraceMs: 10_000 }] },
  candidates: { hosts: [h1, h2, h3], passedOver: [], leaving: null },
} as unknown as LeaseEvaluation;

const docker = (state: InstanceFact['state'], more: Partial<InstanceFact> = {}): InstancesFact =>
  ({
    v: 1,
    instances: [
      {
        service: 'db',
        serviceId: service,
        slot: '0',
        instance: 'db-0',
        state,
        health: 'none',
        lease,
        ...more,
      },
    ],
  }) as unknown as InstancesFact;

/** Returns the reason why h3 defers the lease, given the 'docker' fact of each host that could start it. */
function turnOf(
  turns: FirstPlacement,
  reported: ReadonlyMap<HostId, InstancesFact | undefined>,
  nowMs: number,
  more: Partial<FirstPlacementInput> = {},
): string | null {
  const refusals = turns.refusals([outlook], {
    self: h3,
    nowMs,
    known: [],
    held: new Map(),
    placements: [],
    rival: (id) => (reported.has(id) ? { name: `h${id[0]}`, docker: reported.get(id) } : null),
    ...more,
  });
  return refusals.get(lease) ?? null;
}

describe('a lease that has never been held', () => {
  test('is deferred by a host that cannot start it because it is missing the files', () => {
    const { subject } = outlook;
    const candidates = { hosts: [h1], passedOver: [], leaving: null };
    const refusals = new FirstPlacement().refusals([{ subject, candidates } as never], {
      self: h3,
      nowMs: 0,
      known: [],
      held: new Map(),
      placements: [],
      rival: (id) => ({ name: `h${id[0]}`, docker: docker('pulling') }),
    });
    expect(refusals.get(lease)).toBe('h1 is the preferred host and is preparing to start it');
  });

  test('goes to the best available host, and the others wait while it prepares', () => {
    const turns = new FirstPlacement();
    const reported = new Map<HostId, InstancesFact | undefined>([
      [h1, docker('pulling')],
      [h2, docker('created')],
    ]);
    expect(turnOf(turns, reported, 0)).toBe(
      'h1 is the preferred host and is preparing to start it',
    );
    expect(turnOf(turns, reported, 29_000)).toBe(
      'h1 is the preferred host and is preparing to start it',
    );
    expect(turnOf(turns, reported, 30_000)).toBeNull();
  });

  test('waits only briefly for a host that reports no progress, or is ready and does not start', () => {
    for (const fact of [undefined, docker('created'), docker('running', { lease: 'another' })]) {
      const turns = new FirstPlacement();
      const reported = new Map([[h2, fact]]);
      expect(turnOf(turns, reported, 1_000)).toBe(
        'h2 is the preferred host and is preparing to start it',
      );
      expect(turnOf(turns, reported, 6_000)).toBeNull();
    }
  });

  test('does not wait for a host that is offline or reports a failure', () => {
    expect(turnOf(new FirstPlacement(), new Map(), 0)).toBeNull();
    expect(turnOf(new FirstPlacement(), new Map([[h1, docker('failed')]]), 0)).toBeNull();
  });

  test('goes to the host that has the files from before the service became exclusive', () => {
    const placements = [{ service, host: h2 }];
    const reported = new Map<HostId, InstancesFact | undefined>([
      [h1, docker('created')],
      [h2, docker('running', { lease: null })],
    ]);
    const turns = new FirstPlacement();
    expect(turnOf(turns, reported, 0, { placements })).toBe(
      'h2 is the preferred host and is preparing to start it',
    );
    expect(turnOf(turns, reported, 29_000, { placements })).toBe(
      'h2 is the preferred host and is preparing to start it',
    );
    expect(turnOf(turns, reported, 29_000, { placements, self: h2 })).toBeNull();
    expect(turnOf(turns, reported, 39_000, { placements })).toBe(
      'h2 is the preferred host and is preparing to start it',
    );
    expect(turnOf(turns, reported, 40_000, { placements })).toBeNull();
    // The wait is shorter for a host that does not report the service at all.
    const silent = new Map<HostId, InstancesFact | undefined>([[h2, undefined]]);
    expect(turnOf(new FirstPlacement(), silent, 0, { placements })).toBe(
      'h2 is the preferred host and is preparing to start it',
    );
    const later = new FirstPlacement();
    turnOf(later, silent, 0, { placements });
    expect(turnOf(later, silent, 6_000, { placements })).toBeNull();
  });

  test('goes to the host with the files even if the old instance is slow to stop', () => {
    const placements = [{ service, host: h2 }];
    const turns = new FirstPlacement();
    const turnAt = (fact: InstancesFact | undefined, nowMs: number) =>
      turnOf(turns, new Map([[h2, fact]]), nowMs, { placements });
    const h2First = 'h2 is the preferred host and is preparing to start it';
    expect(turnAt(docker('running', { lease: null }), 0)).toBe(h2First);
    expect(turnAt(docker('running', { lease: null }), 35_000)).toBe(h2First);
    // The old container has been removed, and the new one does not exist yet.
    expect(turnAt(undefined, 36_000)).toBe(h2First);
    expect(turnAt(docker('created'), 37_000)).toBe(h2First);
    expect(turnAt(docker('created'), 64_000)).toBe(h2First);
    expect(turnAt(docker('created'), 65_000)).toBeNull();
  });

  test('is acquired immediately by the preferred host', () => {
    expect(
      turnOf(new FirstPlacement(), new Map([[h2, docker('pulling')]]), 0, { self: h1 }),
    ).toBeNull();
  });

  test('delays only the first start, not a failover', () => {
    const reported = new Map([[h1, docker('pulling')]]);
    const entry = { epoch: 1, host: h1, what: 'acquired', why: '', atWallMs: 0 } as const;
    for (const more of [
      { held: new Set([lease]) },
      { known: [{ name: lease, epoch: 4, history: [] }] },
      { known: [{ name: lease, epoch: 0, history: [entry] }] },
    ])
      expect(turnOf(new FirstPlacement(), reported, 0, more)).toBeNull();
  });
});
