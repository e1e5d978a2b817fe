import { describe, expect, test } from 'vitest';
import type { LeaseEvaluation } from '../../../daemon/exclusive/desired.ts';
import {
  liveHostWaitMs,
  PrimaryWait,
  silentPrimaryWaitMs,
} from '../../../daemon/exclusive/primary-wait.ts';

const lease = 'storage/prod/00000000000000bb';
const storage = { id: '00000000000000bb', name: 'pg', driver: 'sync' };
const replica = (version: number) => ({ ...storage, state: 'replica', epoch: 4, version });
const primary = { ...replica(7), state: 'active' };

interface World {
  /** Each host's reported replica. The decision is made on h1. */
  readonly copies: Readonly<Record<string, object>>;
  readonly dead?: readonly string[];
  readonly reachable?: readonly string[];
  readonly holder?: string;
  readonly hasHeard?: boolean;
}

function reasonAt(wait: PrimaryWait, nowMs: number, world: World): string | undefined {
  const { copies, dead = [], holder, hasHeard = true } = world;
  const outlook = { subject: { lease, storage }, candidates: { hosts: Object.keys(copies) } };
  const input = {
    self: 'h1',
    inputs: {},
    reachable: world.reachable ?? [],
    hosts: ['h1', 'h2', 'h3'].map((id) => ({
      id,
      name: id,
      liveness: dead.includes(id) ? 'dead' : 'alive',
    })),
    holders: new Map(holder === undefined ? [] : [[lease, { host: holder, epoch: 5 }]]),
    storageFacts: new Map(Object.entries(copies).map(([id, copy]) => [id, { storage: [copy] }])),
    storageEpochs: new Map([[storage.id, 4]]),
  };
  const outlooks = [outlook as unknown as LeaseEvaluation];
  return wait
    .refusals(outlooks, input as unknown as Parameters<PrimaryWait['refusals']>[1], {
      hasHeard,
      nowMs,
    })
    .get(lease);
}

describe('after an outage, a host with a replica', () => {
  const allBack = { copies: { h1: replica(7), h2: replica(7), h3: primary } };

  test('waits a limited time for a live primary, even if both report the same version', () => {
    const wait = new PrimaryWait();
    expect(reasonAt(wait, 0, allBack)).toContain('h3');
    expect(reasonAt(wait, liveHostWaitMs - 1, allBack)).toContain('h3');
    expect(wait.isWaiting).toBe(true);
    expect(reasonAt(wait, liveHostWaitMs, allBack)).toBeUndefined();
    expect(wait.isWaiting).toBe(false);
  });

  test('waits a shorter time for a primary that has not booted', () => {
    const wait = new PrimaryWait();
    const world = { copies: { h1: replica(7), h2: replica(7) }, dead: ['h3'] };
    expect(reasonAt(wait, 0, world)).toContain('last primary');
    expect(reasonAt(wait, silentPrimaryWaitMs, world)).toBeUndefined();
  });

  test('does not wait for a primary that is known to have died, but does for a newer replica', () => {
    const world = { ...allBack, dead: ['h3'] };
    expect(reasonAt(new PrimaryWait(), 0, world)).toBeUndefined();
    const copies = { ...world.copies, h1: replica(6) };
    expect(reasonAt(new PrimaryWait(), 0, { ...world, copies })).toContain('h2');
  });

  test('counts a host as alive as soon as its guard responds', () => {
    const world = { ...allBack, dead: ['h3'], reachable: ['h3'] };
    expect(reasonAt(new PrimaryWait(), 0, world)).toContain('h3');
  });

  test('stops waiting once the lease was held, and waits again after the next outage', () => {
    const wait = new PrimaryWait();
    expect(reasonAt(wait, 0, { ...allBack, holder: 'h3' })).toBeUndefined();
    expect(reasonAt(wait, 1_000, allBack)).toBeUndefined();
    reasonAt(wait, 2_000, { ...allBack, hasHeard: false });
    expect(reasonAt(wait, 3_000, allBack)).toContain('h3');
  });
});

test('after an outage, the last primary waits for no other host', () => {
  const world = { copies: { h1: primary }, dead: ['h3'] };
  expect(reasonAt(new PrimaryWait(), 0, world)).toBeUndefined();
});
