import { describe, expect, test } from 'vitest';
import { encode } from '../../../crdt/codec.ts';
import { decidedOf } from '../../../crdt/decided.ts';
import { hex } from '../../../crdt/ids.ts';
import type { Hash, HostId, ObjectId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Plan, PlanInputs } from '../../../crdt/plan.ts';
import { seal } from '../../../crdt/records.ts';
import type { PlanRecord, SignedBytes } from '../../../crdt/records.ts';
import { Plans } from '../../../daemon/replication/plans/plans.ts';
import { planPartBytes } from '../../../daemon/replication/blob-parts.ts';
import { objectKinds, tableOf } from '../../../crdt/kinds/kinds.ts';
import { decidedHash } from '../../../daemon/replication/plans/plan-pointer.ts';
import { ClusterKit } from '../../cluster-kit.ts';
import type { KitHost } from '../../cluster-kit.ts';
import { SimCrypto } from '../../sim/sim-crypto.ts';

const crypto = new SimCrypto();
const kit = new ClusterKit(crypto);
const login = kit.session(kit.host(0));
const env = 'prod';

function service(name: string, image = 'x:1'): Service {
  return {
    id: hex(crypto.sha256(encode(name))).slice(0, 16) as ObjectId,
    name,
    source: 'test',
    role: 'web',
    image,
    command: [],
    count: { perRole: { min: 1, max: 1 } },
    ports: [],
    env: {},
    resources: {},
    dependsOn: [],
    placement: { policy: 'spread', where: {} },
    onIsolation: 'keep',
    stopGraceMs: 1,
    isEnabled: true,
    restarts: 0,
  };
}

function inputsOf(services: readonly Service[], hosts: readonly string[] = ['h1']): PlanInputs {
  return {
    v: 1,
    env,
    roles: [],
    services,
    images: [],
    numbers: [],
    previous: [],
    hosts: hosts.map((name) => ({
      id: name as HostId,
      name,
      roles: ['web'],
      meta: {},
      isAlive: true,
      isDrained: false,
      cpu: 1,
      memoryBytes: 1,
    })),
  };
}

/** A trivial planner that places everything on the first host. */
function compute(inputs: PlanInputs): Plan {
  const host = inputs.hosts[0]?.id ?? ('' as HostId);
  return {
    v: 1,
    env: inputs.env,
    inputHash: '' as Hash,
    unplaceable: [],
    warnings: [],
    placements: inputs.services.map(({ id, name }) => ({
      service: id,
      serviceName: name,
      slot: '0',
      host,
    })),
  };
}

interface SignedPlan {
  readonly signed: SignedBytes;
  readonly blobs: ReadonlyMap<Hash, Uint8Array>;
}

const hashOf = (bytes: Uint8Array): Hash => hex(crypto.sha256(bytes)) as Hash;

class Peer {
  readonly plans: Plans;
  /** The document's current content, as plan inputs. */
  now: PlanInputs = inputsOf([]);
  isSessionKnown = true;
  isLimited = false;
  isAdmin = true;
  /** The feature level that the document requires. This host supports only level 1. */
  level = 1;
  nowMs = 0;
  hosts: readonly string[] = ['h1', 'h2', 'h3'];
  /** The edit hashes that this host has not received yet. */
  readonly missing = new Set<Hash>();

  constructor() {
    this.plans = new Plans({
      clusterId: kit.clusterId,
      crypto,
      blobBytesMax: 4 << 20,
      sessionKey: () => (this.isSessionKnown ? login.keys.publicKey : null),
      counts: () => true,
      isOtherEnv: () => false,
      isLimited: () => this.isLimited,
      isAdmin: () => this.isAdmin,
      isMemberOf: (node, of) => of === env && node !== kit.host(9).node,
      compute,
      desired: () => decidedOf(this.now),
      areHosts: (_env, reported) => reported.every(({ id }) => this.hosts.includes(id)),
      approved: () => undefined,
      level: 1,
      levelOf: () => this.level,
      rulesOf: () => ({ allowedPaths: [] }),
      nowMs: () => this.nowMs,
      hasHeads: (heads) =>
        Object.values(heads).every((known) => known.every((head) => !this.missing.has(head))),
    });
  }

  make(
    inputs: PlanInputs,
    by: KitHost | null = null,
    changes: Partial<PlanRecord> = {},
  ): SignedPlan {
    return this.makeFrom(encode(compute(inputs)), encode(inputs), by, {
      decided: decidedHash(inputs, crypto),
      ...changes,
    });
  }

  makeFrom(
    plan: Uint8Array,
    inputs: Uint8Array,
    by: KitHost | null,
    changes: Partial<PlanRecord>,
  ): SignedPlan {
    const next = this.plans.next(env);
    const record: PlanRecord = {
      kind: 'plan',
      v: 1,
      clusterId: kit.clusterId,
      env,
      ...next,
      past: [...next.past],
      inputHash: hashOf(inputs),
      inputBlob: hashOf(inputs),
      blob: hashOf(plan),
      ...(by === null ? { session: login.session.id } : { host: by.keys.publicKey }),
      at: 0,
      ...changes,
    };
    const keys = by === null ? login.keys : by.keys;
    const signed = seal(record, (bytes) => keys.sign(bytes));
    return { signed, blobs: new Map([plan, inputs].map((blob) => [hashOf(blob), blob])) };
  }

  commit(
    inputs: PlanInputs,
    by: KitHost | null = null,
    changes: Partial<PlanRecord> = {},
  ): SignedPlan {
    const made = this.make(inputs, by, changes);
    expect(this.take(made)).toBe('adopted');
    return made;
  }

  take(made: SignedPlan): string {
    return this.plans.accept(made.signed, made.blobs);
  }

  images(): readonly string[] {
    return this.plans.current(env)?.committed.inputs.services.map((one) => one.image) ?? [];
  }
}

const image = (name: string): PlanInputs => inputsOf([service('site', name)]);

describe('a privileged plan signed by a non-admin operator', () => {
  const privileged = inputsOf([{ ...service('site', 'x:2'), privileged: true }]);

  function peers(): [Peer, Peer] {
    const [author, receiver] = [new Peer(), new Peer()];
    receiver.take(author.commit(image('x:1')));
    return [author, Object.assign(receiver, { isAdmin: false, level: 7 })];
  }

  test('is rejected until the document grants that privilege', () => {
    const [author, receiver] = peers();
    expect(receiver.take(author.commit(privileged))).toBe('refused');
    receiver.now = privileged;
    receiver.plans.retry();
    expect(receiver.images()).toEqual(['x:2']);
  });

  test('is also rejected as evidence for a plan signed by a host', () => {
    const [author, receiver] = peers();
    const decidedBy = author.commit(privileged).signed;
    const shown = author.make(privileged, kit.host(1), { decidedBy });
    expect(receiver.take(shown)).toBe('refused');
    receiver.isAdmin = true;
    receiver.plans.retry();
    expect(receiver.images()).toEqual(['x:2']);
  });
});

test('a plan of an operator who is limited to projects must match the configuration', () => {
  const [author, receiver] = [new Peer(), new Peer()];
  receiver.take(author.commit(image('x:1')));
  Object.assign(receiver, { isAdmin: false, isLimited: true });
  expect(receiver.take(author.commit(image('x:2')))).toBe('refused');
  receiver.now = image('x:2');
  receiver.plans.retry();
  expect(receiver.images()).toEqual(['x:2']);
});

describe('plan ordering', () => {
  test('the highest plan wins in its entirety, regardless of arrival order', () => {
    const [a, b] = [new Peer(), new Peer()];
    const first = a.commit(image('x:1'));
    const second = a.commit(image('x:2'));
    b.take(second);
    expect(b.take(first)).toBe('known');
    expect(b.images()).toEqual(['x:2']);
    expect(b.plans.heads()).toEqual(a.plans.heads());
    expect(b.plans.isMergePending(env)).toBe(false);
  });

  test('the same one of two concurrent plans wins everywhere, and both sides know that a merge is pending', () => {
    const [a, b] = [new Peer(), new Peer()];
    b.take(a.commit(image('x:1')));
    const [onA, onB] = [a.commit(image('x:2')), b.commit(image('x:3'))];
    a.take(onB);
    b.take(onA);
    expect(a.plans.heads()).toEqual(b.plans.heads());
    for (const peer of [a, b]) expect(peer.plans.isMergePending(env)).toBe(true);
    const merged = a.commit(inputsOf([service('site', 'x:2'), service('other', 'x:3')]));
    b.take(merged);
    for (const peer of [a, b]) expect(peer.plans.isMergePending(env)).toBe(false);
    // A late copy of the losing plan must not trigger another merge.
    for (const late of [onA, onB]) b.take(late);
    expect(b.plans.isMergePending(env)).toBe(false);
  });

  test('two competing plans are not merged until the edits behind them have arrived', () => {
    const [a, b] = [new Peer(), new Peer()];
    b.take(a.commit(image('x:1')));
    const [mine, yours] = [hashOf(new Uint8Array([1])), hashOf(new Uint8Array([2]))];
    const onA = a.commit(image('x:2'), null, { heads: { cluster: [], 'env/prod': [mine] } });
    const onB = b.commit(image('x:3'), null, { heads: { cluster: [], 'env/prod': [yours] } });
    a.missing.add(yours);
    b.missing.add(mine);
    a.take(onB);
    b.take(onA);
    for (const [peer, other] of [
      [a, b],
      [b, a],
    ] as const) {
      // One host follows a plan whose edits it lacks, and the other is waiting for the edits of the losing plan.
      expect(peer.plans.isMergePending(env)).toBe(false);
      const early = peer.make(image('x:4'));
      const third = new Peer();
      for (const made of [onA, onB, early]) third.take(made);
      expect(third.images()).toEqual(['x:4']);
      expect(third.plans.isMergePending(env)).toBe(true);
      peer.missing.clear();
      expect(peer.plans.isMergePending(env)).toBe(true);
      expect(other.plans.heads()).toEqual(peer.plans.heads());
    }
    b.take(a.commit(inputsOf([service('site', 'x:2'), service('other', 'x:3')])));
    for (const peer of [a, b]) expect(peer.plans.isMergePending(env)).toBe(false);
  });

  test('an old plan from a host that was offline causes no merge, even on a host that just joined or restarted', () => {
    const a = new Peer();
    const old = a.commit(image('x:1'));
    for (let count = 2; count < 60; count++) a.commit(image(`x:${count}`));
    const newest = a.commit(image('x:60'));
    const fresh = new Peer();
    fresh.take(newest);
    expect(fresh.take(old)).toBe('known');
    expect(fresh.plans.isMergePending(env)).toBe(false);
  });

  test('two concurrent automatic plans for the same services need no merge', () => {
    const [a, b] = [new Peer(), new Peer()];
    b.take(a.commit(image('x:1')));
    const inputs = inputsOf([service('site')], ['h2']);
    const onA = a.commit(inputs, kit.host(1));
    const onB = b.commit({ ...inputs, hosts: inputsOf([], ['h3']).hosts }, kit.host(2));
    a.take(onB);
    b.take(onA);
    expect(a.plans.heads()).toEqual(b.plans.heads());
    for (const peer of [a, b]) expect(peer.plans.isMergePending(env)).toBe(false);
  });

  test("an operator's changes are still detected as lost when an automatic plan was built on top of them", () => {
    const [a, b] = [new Peer(), new Peer()];
    b.take(a.commit(image('x:1')));
    a.commit(image('x:2'));
    a.commit(inputsOf([service('site', 'x:2')], ['h2']), kit.host(1));
    for (const name of ['x:3', 'x:4', 'x:5']) a.take(b.commit(image(name)));
    expect(a.images()).toEqual(['x:5']);
    expect(a.plans.isMergePending(env)).toBe(true);
  });
});

describe('plans signed by hosts', () => {
  test('are accepted if operators decided all inputs and this host computes the same result', () => {
    const a = new Peer();
    a.commit(image('x:1'));
    expect(a.take(a.make(inputsOf([service('site')], ['h2']), kit.host(1)))).toBe('adopted');
    a.now = image('x:2');
    expect(a.take(a.make(image('x:2'), kit.host(1)))).toBe('adopted');
    expect(a.plans.refused()).toEqual([]);
  });

  test('are rejected if an input was not decided by an operator or the result cannot be reproduced', () => {
    const a = new Peer();
    a.commit(image('x:1'));
    expect(a.take(a.make(image('evil:1'), kit.host(1)))).toBe('refused');
    const inputs = image('x:1');
    const other = encode({ ...compute(inputs), placements: [] });
    expect(a.take(a.makeFrom(other, encode(inputs), kit.host(1), {}))).toBe('refused');
    expect(a.images()).toEqual(['x:1']);
    expect(a.plans.isRefusing(env)).toBe(true);
    expect(a.plans.isMergePending(env)).toBe(true);
    // The next plan supersedes the rejected ones, so no host stays stuck on them.
    a.commit(image('x:1'));
    expect(a.plans.isRefusing(env)).toBe(false);
    expect(a.plans.isMergePending(env)).toBe(false);
    expect(a.plans.refused()).toEqual([]);
  });

  test('are rejected if they omit something that operators decided or list unknown hosts', () => {
    const a = new Peer();
    const all: PlanInputs = {
      ...inputsOf([service('site'), service('db')], ['h1', 'h2']),
      numbers: [['site/http', 20_000]],
    };
    a.commit(all);
    a.now = all;
    for (const less of [
      { ...all, services: [] },
      { ...all, services: all.services.slice(1) },
      { ...all, numbers: [] },
      { ...all, hosts: inputsOf([], ['stranger']).hosts },
    ])
      expect(a.take(a.make(less, kit.host(1)))).toBe('refused');
    expect(a.plans.current(env)?.committed.inputs).toEqual(all);
    expect(a.plans.isRefusing(env)).toBe(true);
    // A mix of the previous plan and the current document matches neither.
    a.now = { ...all, services: [service('site', 'x:2'), service('db', 'x:2')] };
    const half = { ...all, services: [service('site', 'x:2'), service('db')] };
    expect(a.take(a.make(half, kit.host(1)))).toBe('refused');
    expect(a.take(a.make(a.now, kit.host(1)))).toBe('adopted');
  });

  test('are accepted if only their messages differ, as they may between releases', () => {
    const a = new Peer();
    a.commit(image('x:1'));
    const inputs = inputsOf([service('site')], ['h2']);
    const reported = { ...compute(inputs), warnings: ['said better'], hints: ['new'] };
    expect(a.take(a.makeFrom(encode(reported), encode(inputs), kit.host(1), {}))).toBe('adopted');
  });

  test('are accepted by a newly joined host if an operator signed their inputs, despite later edits', () => {
    const a = new Peer();
    const first = a.commit(image('x:1'));
    const onward = (inputs: PlanInputs) => {
      const decidedBy = a.plans.decisionOf(env, decidedHash(inputs, crypto));
      return a.make(inputs, kit.host(1), decidedBy === null ? {} : { decidedBy });
    };
    const moved = onward(inputsOf([service('site')], ['h2']));
    a.take(moved);
    const again = onward(inputsOf([service('site')], ['h3']));
    const joined = (made: SignedPlan): string => {
      const peer = new Peer();
      peer.now = image('x:2');
      return peer.take(made);
    };
    expect([joined(moved), joined(again)]).toEqual(['adopted', 'adopted']);
    // The operator's plan is not valid evidence for different inputs.
    const decidedBy = first.signed;
    expect(joined(a.make(image('evil:1'), kit.host(1), { decidedBy }))).toBe('refused');
    expect(joined(a.make(image('x:1'), kit.host(1), { decidedBy: moved.signed }))).toBe('refused');
  });

  test.each(objectKinds)("cannot use an operator's plan as evidence for an added %s", (kind) => {
    const inputs = image('x:1');
    const more = { ...inputs, [tableOf(kind).section]: [service('smuggled')] };
    expect(decidedHash(more, crypto)).not.toBe(decidedHash(inputs, crypto));
  });

  test("are accepted by a host that missed the operator's plan, unless it knows a newer one", () => {
    const a = new Peer();
    const first = a.commit(image('x:1'));
    const second = a.commit(image('x:2'));
    const moved = (was: string, decidedBy: SignedBytes): SignedPlan =>
      a.make({ ...image(was), hosts: inputsOf([], ['h2']).hosts }, kit.host(1), { decidedBy });
    const wasAway = new Peer();
    wasAway.take(first);
    wasAway.now = image('x:3');
    expect(wasAway.take(moved('x:2', second.signed))).toBe('adopted');
    const knowsBetter = new Peer();
    knowsBetter.take(second);
    knowsBetter.now = image('x:3');
    expect(knowsBetter.take(moved('x:1', first.signed))).toBe('refused');
  });

  test('stay active after a restart, despite later edits', () => {
    const a = new Peer();
    a.commit(image('x:1'));
    const made = a.commit(inputsOf([service('site')], ['h2']), kit.host(1));
    const again = new Peer();
    again.now = image('x:2');
    expect(again.take(made)).toBe('refused');
    const restarted = new Peer();
    restarted.now = image('x:2');
    expect(restarted.plans.accept(made.signed, made.blobs, true)).toBe('adopted');
  });

  test('are reevaluated after a rejection once the document has caught up', () => {
    const a = new Peer();
    a.commit(image('x:1'));
    const made = a.make(image('x:2'), kit.host(1));
    expect(a.take(made)).toBe('refused');
    expect(a.take(made)).toBe('known');
    a.now = image('x:2');
    a.plans.retry();
    expect(a.images()).toEqual(['x:2']);
    expect(a.plans.isMergePending(env)).toBe(false);
  });

  test('are parked if they come from non-members or other environments, and rejected if their epoch or number jumps', () => {
    const a = new Peer();
    a.commit(image('x:1'));
    const inputs = inputsOf([service('site')], ['h2']);
    expect(a.take(a.make(inputs, kit.host(9)))).toBe('parked');
    expect(a.take(a.make(inputs, kit.host(1), { env: 'test' }))).toBe('parked');
    expect(a.take(a.make(inputs, kit.host(1), { planEpoch: 2 ** 40 }))).toBe('rejected');
    expect(a.take(a.make(inputs, kit.host(1), { seq: 2 ** 53 - 1 }))).toBe('rejected');
    expect(a.plans.next(env).seq).toBe(2);
  });

  test('win if they come from a later planner lease holder, regardless of number, and operators continue in that epoch', () => {
    const a = new Peer();
    for (const name of ['x:1', 'x:2', 'x:3']) a.commit(image(name));
    const inputs = inputsOf([service('site', 'x:3')], ['h2']);
    expect(a.take(a.make(inputs, kit.host(1), { planEpoch: 7, seq: 1, past: [] }))).toBe('adopted');
    expect(a.plans.next(env)).toMatchObject({ planEpoch: 7, seq: 2 });
    expect(a.plans.next(env, 9).planEpoch).toBe(9);
    expect(a.plans.next(env, 3).planEpoch).toBe(7);
    const stale = inputsOf([service('site', 'x:3')], ['h3']);
    expect(a.take(a.make(stale, kit.host(2), { planEpoch: 6, seq: 99 }))).toBe('known');
  });

  test('leave out the jump that forced voters add to the epoch of the planner lease', () => {
    const a = new Peer();
    a.commit(image('x:1'));
    expect(a.plans.next(env, 2 ** 20 + 2).planEpoch).toBe(2);
  });

  test('are adopted if their epoch includes that jump', () => {
    const a = new Peer();
    a.commit(image('x:1'));
    const inputs = inputsOf([service('site', 'x:1')], ['h2']);
    expect(a.take(a.make(inputs, kit.host(1), { planEpoch: 2 ** 20 + 2 }))).toBe('adopted');
  });

  test.each<[string, unknown, unknown]>([
    ['no plan', null, {}],
    ['inputs that are none', compute(image('x:1')), 5],
    ['holes in lists', compute(image('x:1')), { ...image('x:1'), hosts: [null] }],
    ['services without anything', compute(image('x:1')), { ...image('x:1'), services: [{}] }],
    ['placements of nothing', { ...compute(image('x:1')), placements: [{}] }, image('x:1')],
    ['a word of a later release', compute(image('x:1')), later(image('x:1'))],
  ])(
    'with %s are not applied, and not overridden if an operator signed them or the feature level was raised',
    (_, plan, inputs) => {
      for (const [by, needs] of [
        [null, 1],
        [kit.host(1), 2],
      ] as const) {
        const a = new Peer();
        a.commit(image('x:1'));
        a.level = needs;
        const unread = a.makeFrom(encode(plan), encode(inputs), by, { needs });
        expect(a.take(unread)).toBe('beyond');
        expect(a.images()).toEqual(['x:1']);
        expect([a.plans.isBehind(env), a.plans.isRefusing(env)]).toEqual([true, false]);
        expect(a.plans.isMergePending(env)).toBe(false);
        // An operator's next plan supersedes the unreadable one.
        a.commit(image('x:2'));
        expect(a.plans.isBehind(env)).toBe(false);
      }
      // A single host must not be able to block planning, so the next automatic plan supersedes its unreadable plan.
      const a = new Peer();
      a.commit(image('x:1'));
      expect(a.take(a.makeFrom(encode(plan), encode(inputs), kit.host(1), {}))).toBe('refused');
      expect([a.plans.isBehind(env), a.plans.isMergePending(env)]).toEqual([false, true]);
    },
  );

  test('are rejected if their contents are for a different environment than they claim', () => {
    const a = new Peer();
    const inputs = { ...image('x:1'), env: 'test' };
    expect(a.take(a.makeFrom(encode(compute(inputs)), encode(inputs), null, {}))).toBe('refused');
  });
});

/** Returns plan inputs in which an existing field has an enum value from a later release. */
function later(inputs: PlanInputs): unknown {
  const dependsOn = [{ service: 'db', onChange: 'reload' }];
  return { ...inputs, services: inputs.services.map((one) => ({ ...one, dependsOn })) };
}

describe('plans that require a higher feature level', () => {
  test('from an operator are applied as far as they are understood, and block further commits', () => {
    const a = new Peer();
    expect(a.plans.needs(env)).toBe(1);
    a.commit(image('x:1'), null, { needs: 2 });
    expect(a.images()).toEqual(['x:1']);
    expect(a.plans.needs(env)).toBe(2);
  });

  test('from a host are deferred if operators have or may have raised the level, and rejected otherwise', () => {
    const a = new Peer();
    a.commit(image('x:1'));
    const made = (heads: PlanRecord['heads'] = {}) =>
      a.make(image('x:2'), kit.host(1), { needs: 2, heads });
    expect(a.take(made())).toBe('refused');
    expect(a.plans.isRefusing(env)).toBe(true);
    a.commit(image('x:1'));
    const edit = hashOf(new Uint8Array([1]));
    a.missing.add(edit);
    expect(a.take(made({ 'env/prod': [edit] }))).toBe('beyond');
    expect([a.plans.isBehind(env), a.plans.isRefusing(env)]).toEqual([true, false]);
    a.missing.clear();
    a.plans.retry();
    expect([a.plans.isBehind(env), a.plans.isRefusing(env)]).toEqual([false, true]);
    a.level = 2;
    a.plans.retry();
    expect(a.plans.isBehind(env)).toBe(true);
    // References to nonexistent edits must block planning only briefly, however often they are repeated.
    a.level = 1;
    const name = (at: number) => {
      const nowhere = hashOf(new Uint8Array([2, at]));
      a.missing.add(nowhere);
      a.take(made({ 'env/prod': [nowhere] }));
      return a.plans.isBehind(env);
    };
    expect(name(0)).toBe(true);
    a.nowMs = 61_000;
    expect([a.plans.isBehind(env), name(1)]).toEqual([false, false]);
    // A single host's claim must not block operators.
    a.level = 1;
    expect(a.plans.needs(env)).toBe(1);
  });
});

describe('a plan that arrives in chunks', () => {
  const large = inputsOf([
    service('site', `x:${'1'.repeat(60_000)}`),
    ...Array.from({ length: 12 }, (_, at) => service(`s${at}`, 'y'.repeat(50_000))),
  ]);

  function fetch(
    from: Peer,
    to: Peer,
    garble: (bytes: Uint8Array, offset: number) => Uint8Array,
  ): string {
    let last = '';
    for (let turn = 0; turn < 50; turn++) {
      const [want] = to.plans.wanted();
      if (want === undefined) break;
      const part = from.plans.part(want.hash, want.offset);
      if (part === null) throw new Error('the other side has it');
      last = to.plans.takePart(want.hash, want.offset, part.total, garble(part.bytes, want.offset));
      if (last === 'rejected') return last;
    }
    return last;
  }

  test('replaces the previous plan only once both of its blobs are complete', () => {
    const [a, b] = [new Peer(), new Peer()];
    b.take(a.commit(image('x:1')));
    const { signed, blobs } = a.commit(large);
    expect(Math.max(...[...blobs.values()].map((blob) => blob.length))).toBeGreaterThan(
      planPartBytes,
    );
    expect(b.plans.accept(signed)).toBe('waiting-for-blobs');
    expect(b.plans.accept(signed)).toBe('known');
    expect(b.images()).toEqual(['x:1']);
    expect(fetch(a, b, (bytes) => bytes)).toBe('adopted');
    expect(b.plans.heads()).toEqual(a.plans.heads());
    expect(b.plans.wanted()).toEqual([]);
  });

  test('is requested again after a corrupt chunk, and unrequested chunks are ignored', () => {
    const [a, b] = [new Peer(), new Peer()];
    const { signed } = a.commit(large);
    b.plans.accept(signed);
    const outcome = fetch(a, b, (bytes, offset) =>
      offset > 0 ? bytes.map((byte) => byte ^ 1) : bytes,
    );
    expect(outcome).toBe('rejected');
    expect(b.plans.current(env)).toBeNull();
    const [want] = b.plans.wanted();
    const { hash } = want ?? { hash: '' as Hash };
    expect(b.plans.takePart(hash, 77, 1_000, new Uint8Array(10))).toBe('known');
    expect(b.plans.takePart('0'.repeat(64) as Hash, 0, 10, new Uint8Array(10))).toBe('known');
    expect(b.plans.takePart(hash, 0, 2 ** 40, new Uint8Array(10))).toBe('known');
    expect(b.plans.takePart(hash, 0, 5, new Uint8Array(10))).toBe('rejected');
    expect(b.plans.takePart(hash, 0, 5, new Uint8Array(0))).toBe('rejected');
    expect(fetch(a, b, (bytes) => bytes)).toBe('adopted');
  });

  test('is not replaced by an older plan that waited for the same blobs', () => {
    const [a, b] = [new Peer(), new Peer()];
    const [older, newer] = [a.commit(image('x:1')), a.commit(image('x:1'))];
    b.plans.accept(newer.signed);
    b.plans.accept(older.signed);
    fetch(a, b, (bytes) => bytes);
    expect(b.plans.heads()).toEqual(a.plans.heads());
  });

  test('waits in a bounded queue that always includes the highest plan', () => {
    const [a, b] = [new Peer(), new Peer()];
    const all = Array.from({ length: 30 }, (_, at) => a.commit(image(`x:${at}`)));
    for (const made of all) b.plans.accept(made.signed);
    expect(b.plans.wanted().length).toBeLessThanOrEqual(2 * 16);
    b.take(all.at(-1) as SignedPlan);
    expect(b.images()).toEqual(['x:29']);
    expect(b.plans.wanted()).toEqual([]);
  });

  test('is parked until its signing session is known', () => {
    const [a, b] = [new Peer(), new Peer()];
    const made = a.commit(image('x:1'));
    b.isSessionKnown = false;
    expect(b.take(made)).toBe('parked');
    b.isSessionKnown = true;
    expect(b.plans.retry()).toEqual(['waiting-for-blobs']);
  });
});
