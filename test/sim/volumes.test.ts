/** Runs the real holder and pool rules on a model of md, with crashes, cut links, stalled daemons and stale holders. */
import { expect, test } from 'vitest';
import { Attachment, type OpenCopy } from '../../plugins/block/attachment.ts';
import { CopyGate } from '../../plugins/block/copy-gate.ts';
import type { ArrayStatus } from '../../plugins/block/host/raid-array.ts';
import type { History, CopyState } from '../../plugins/block/records.ts';
import { testSize } from '../run/test-size.ts';
import { SimRandom } from './sim-random.ts';

const [stepMs, timeoutMs, sizeBytes] = [500, 8_000, 1 << 30];
const ids = ['a', 'b'];
type Tamper = (reply: OpenCopy) => OpenCopy;

class Copy {
  isUp = true;
  gate: CopyGate;
  state: CopyState;
  /** `events` is md's counter, which is 0 without a superblock. */
  disk = { events: 0, isPartial: false, writes: new Set<number>() };
  readonly newGate: () => CopyGate;

  constructor(id: string, random: SimRandom) {
    this.newGate = () => new CopyGate(() => random.uint32().toString(16).padEnd(32, '0'));
    this.gate = this.newGate();
    this.state = {
      id,
      sizeBytes,
      isFresh: true,
      generation: 0,
      attached: [],
      owner: '',
      epoch: 0,
    } as unknown as CopyState;
  }
}

class Holder {
  readonly cut = new Set<string>();
  readonly passwords = new Map<string, string>();
  readonly members = new Map<
    string,
    { state: 'complete' | 'rebuilding' | 'failed'; seenMs: number }
  >();
  readonly attachment: Attachment;
  readonly world: World;
  isMounted = false;
  /** md writes a change of its members to the superblocks before it acknowledges another write. */
  isChanged = true;
  leaseEndMs = Infinity;
  stalledUntilMs = 0;

  constructor(world: World, epoch: number) {
    this.world = world;
    const history = {
      now: { generation: 0, attached: [] } as History,
      save: async (next: Partial<History>) => void Object.assign(history.now, next),
    };
    this.attachment = new Attachment({
      history,
      array: this.array(),
      confirmMs: timeoutMs,
      volume: () => ({ id: '', sizeBytes, copies: ids.map((id) => ({ id, pool: id })) }),
      monotonicMs: () => world.nowMs,
      assertHeld: async () => {
        if (!this.isHeld) throw new Error('the lease is lost');
      },
      ask: async ({ id }, request) => {
        const copy = world.copies.get(id)!;
        if (!copy.isUp || this.cut.has(id)) return 'unreachable';
        if (epoch < copy.state.epoch) return 'fenced';
        const full = structuredClone({ ...request, copy: id, owner: 'db', epoch });
        copy.state = copy.gate.admit(copy.state, full, 'iqn', world.nowMs);
        if (request.wipe) copy.disk.events = 0;
        return world.tamper({
          ...copy.gate.reply(copy.state, copy.disk.events > 0, world.nowMs),
          address: '',
        });
      },
    });
  }

  get isHeld() {
    return this.world.nowMs < this.leaseEndMs;
  }

  disk(id: string) {
    return this.world.copies.get(id)!.disk;
  }

  isConnected(id: string) {
    const { isUp, state } = this.world.copies.get(id)!;
    return isUp && !this.cut.has(id) && this.passwords.get(id) === state.password;
  }

  array() {
    const join = (id: string, state: 'complete' | 'rebuilding') =>
      void this.members.set(id, { state, seenMs: this.world.nowMs });
    const nothing = async () => {};
    return {
      device: '',
      close: nothing,
      grow: nothing,
      setSlots: nothing,
      stop: async () => this.members.clear(),
      connect: async (id: string, { password }: { password: string }) =>
        void this.passwords.set(id, password),
      disconnect: async (id: string) => void this.passwords.delete(id),
      remove: async (id: string) => void this.members.delete(id),
      format: async (copies: readonly string[]) => {
        expect(this.world.acknowledged.size).toBe(0);
        for (const id of copies) this.disk(id).events = 1;
        for (const id of copies) join(id, 'complete');
      },
      assemble: async (copies: readonly string[]) => {
        const [newest] = copies
          .filter((id) => !this.disk(id).isPartial)
          .toSorted((a, b) => this.disk(b).events - this.disk(a).events);
        if (newest === undefined) throw new Error('not enough devices');
        for (const id of copies)
          if (!this.disk(id).isPartial && this.disk(id).events === this.disk(newest).events)
            join(id, 'complete');
      },
      add: async (id: string) => {
        if (!this.isConnected(id)) throw new Error('I/O error');
        Object.assign(this.disk(id), { isPartial: true, events: 1 });
        join(id, 'rebuilding');
      },
      status: (): ArrayStatus => ({
        members: [...this.members].map(([id, { state }]) => ({
          id,
          state,
          isConnected: this.isConnected(id),
        })),
        slots: 2,
        sizeBytes,
        isSyncing: false,
        percent: 0,
        isBroken: false,
      }),
    };
  }

  /** What md does without the daemon. It goes on after the lease has ended, but nothing is acknowledged then. */
  runKernel() {
    const { nowMs, random, acknowledged } = this.world;
    const working = () => [...this.members].filter(([, { state }]) => state !== 'failed');
    const complete = () => working().flatMap(([id, { state }]) => (state === 'complete' ? id : []));
    const bump = () => {
      const events = Math.max(...complete().map((id) => this.disk(id).events)) + 1;
      for (const id of complete()) if (this.isConnected(id)) this.disk(id).events = events;
    };
    for (const [id, member] of working()) {
      const [source] = complete().filter((one) => one !== id);
      if (this.isConnected(id)) member.seenMs = nowMs;
      if (source === undefined) continue;
      if (nowMs - member.seenMs >= timeoutMs) member.state = 'failed';
      else if (
        member.state === 'rebuilding' &&
        [id, source].every((one) => this.isConnected(one)) &&
        random.next() < 0.2
      ) {
        Object.assign(this.disk(id), {
          isPartial: false,
          writes: new Set(this.disk(source).writes),
        });
        member.state = 'complete';
        this.world.rebuilds++;
      } else continue;
      this.isChanged = true;
      bump();
    }
    const reached = working().filter(([id]) => this.isConnected(id));
    for (const [id] of reached) this.disk(id).writes.add(nowMs);
    if (reached.length < working().length) return;
    if (this.isChanged || random.next() < 0.3) bump();
    this.isChanged = false;
    if (this.isHeld) acknowledged.add(nowMs);
  }

  async runDaemon() {
    if (this.world.nowMs < this.stalledUntilMs) return;
    // A failed step is repeated, as in the daemon.
    if (this.isMounted)
      return await Promise.allSettled([this.attachment.report(), this.attachment.repair()]);
    const [{ status }] = await Promise.allSettled([this.attachment.start()]);
    if (status === 'rejected') return;
    this.isMounted = true;
    this.world.starts[this.members.size === 2 ? 'whole' : 'degraded']++;
    for (const id of this.members.keys())
      this.world.lost += this.world.acknowledged.difference(this.disk(id).writes).size;
  }
}

class World {
  readonly random: SimRandom;
  readonly tamper: Tamper;
  readonly copies: ReadonlyMap<string, Copy>;
  readonly acknowledged = new Set<number>();
  readonly starts = { whole: 0, degraded: 0 };
  nowMs = 0;
  lost = 0;
  rebuilds = 0;

  constructor(seed: number, tamper: Tamper) {
    [this.random, this.tamper] = [new SimRandom(seed), tamper];
    this.copies = new Map(ids.map((id) => [id, new Copy(id, this.random)]));
  }

  async run() {
    const happens = (chance: number) => this.random.next() < chance;
    let holders: Holder[] = [];
    let [epoch, freeMs] = [0, 0];
    for (; this.nowMs < 300_000; this.nowMs += stepMs) {
      if (this.nowMs >= freeMs)
        [holders, freeMs] = [[new Holder(this, ++epoch), ...holders.slice(0, 1)], Infinity];
      const [holder] = holders;
      if (freeMs === Infinity && happens(holder!.isMounted ? 0.02 : 0.05)) {
        holder!.leaseEndMs = this.nowMs + stepMs;
        freeMs = this.nowMs + 2 * stepMs + (happens(0.8) ? 0 : 20_000);
        // Half of the holders crash. The others only lose their quorum.
        if (happens(0.5)) holders.shift();
      }
      for (const [id, copy] of this.copies) {
        if (happens(copy.isUp ? 0.01 : 0.04)) [copy.isUp, copy.gate] = [!copy.isUp, copy.newGate()];
        for (const { cut } of holders) if (happens(0.03) && !cut.delete(id)) cut.add(id);
      }
      if (happens(0.01) && holder) holder.stalledUntilMs = this.nowMs + 15_000;
      for (const one of holders) {
        if (one.isMounted) one.runKernel();
        await one.runDaemon();
      }
    }
    return this;
  }
}

const seeds = testSize({ quick: 30, full: 500, soak: 2_000 });

test('no volume starts from a copy that lacks an acknowledged write', async () => {
  const totals = { whole: 0, degraded: 0, rebuilds: 0 };
  for (let seed = 0; seed < seeds; seed++) {
    const { lost, starts, rebuilds } = await new World(seed, (reply) => reply).run();
    expect(lost, `seed ${seed}`).toBe(0);
    totals.whole += starts.whole;
    totals.degraded += starts.degraded;
    totals.rebuilds += rebuilds;
  }
  expect(Math.min(...Object.values(totals))).toBeGreaterThan(seeds);
}, 300_000);

test.each<[string, Tamper]>([
  [
    "trusts md's counter on any reachable copy",
    (reply) => ({ ...reply, attached: ids, isConfirmed: true }),
  ],
  ['starts from one copy without a confirmation', (reply) => ({ ...reply, isConfirmed: true })],
  ['ignores generations', (reply) => ({ ...reply, generation: Math.min(1, reply.generation) })],
])(
  'the model loses writes if the holder %s',
  async (_, tamper) => {
    let lost = 0;
    for (let seed = 0; seed < 1_000 && lost === 0; seed++)
      ({ lost } = await new World(seed, tamper).run());
    expect(lost).toBeGreaterThan(0);
  },
  300_000,
);
