/**
 * Simulates operators who make edits, log out and remove each other while hosts crash and are partitioned. In the end,
 * all hosts must agree on who is authorized, and no removed operator may regain access.
 */
import { seal } from '../../crdt/records.ts';
import type { AnyRecord } from '../../crdt/records.ts';
import type { TrellisNode } from '../../daemon/member/node/node.ts';
import type { KeyPair } from '../../daemon/base/ports.ts';
import type { Signer } from '../../daemon/replication/access/authorization.ts';
import { hex } from '../../crdt/ids.ts';
import { documentsDifference } from './checkers/equal-documents.ts';
import type { SimRandom } from './sim-random.ts';
import type { Target } from './target.ts';
import { worldFor } from './trellis-world.ts';
import type { TrellisWorld } from './trellis-world.ts';

/** The simulated nodes use '' as the name of the first operator. */
const names = ['', 'ben', 'carl'] as const;
const actsMax = 60;
const settleEveryMs = 3_000;

export const operatorsTarget: Target = {
  name: 'operators',
  nodesMin: 2,
  nodesMax: 5,
  forMsMax: 60_000,
  make(options) {
    const world = worldFor(options);
    const workload = new Workload(world, options.random);
    return {
      world,
      convergeWithinMs: 180_000,
      begin: (forMs) => workload.begin(forMs),
      judge: () => workload.judge(),
    };
  },
};

class Workload {
  readonly #world: TrellisWorld;
  readonly #random: SimRandom;
  /** Removals that are durably stored on the host where they were made, with the operator who made them. */
  readonly #removed: { readonly by: string; readonly whom: string }[] = [];
  #acts = 0;

  constructor(world: TrellisWorld, random: SimRandom) {
    this.#world = world;
    this.#random = random;
  }

  begin(forMs: number): void {
    for (const name of ['ben', 'carl'])
      this.#sign(0, '', (by) => operatorRecord(this.#world, name, by));
    const everyMs = Math.max(50, forMs / actsMax);
    const next = (): void => {
      if (this.#acts >= actsMax || this.#world.nowMs > forMs) return;
      this.#acts++;
      this.#act();
      this.#world.scheduler.after(this.#random.between(0, 2 * everyMs), next);
    };
    this.#world.scheduler.after(everyMs, next);
    this.#world.scheduler.after(forMs, () => this.#resolveDisputes());
  }

  #act(): void {
    const index = this.#random.index(this.#world.nodeCount);
    if (!this.#world.isUp(index) || this.#world.isPaused(index)) return;
    const node = this.#world.node(index);
    const name = this.#random.pick([...names]);
    if (this.#random.chance(0.05)) this.#remove(index, name, this.#random.pick([...names]));
    else if (this.#random.chance(0.15)) this.#logOut(index, name);
    else {
      const pointer = `/hosts/${'ab'.repeat(16)}/meta/k${this.#random.index(4)}`;
      const puts = [{ object: 'settings', pointer, value: `v${this.#acts}` }] as const;
      node.edit(puts, () => {}, { operator: name });
    }
  }

  #remove(index: number, by: string, whom: string): void {
    const { node } = this.#world.node(index);
    if (by === whom) return;
    const end = { subject: 'operator', id: this.#idOf(whom) } as const;
    const knew = node.replica.knownOf({ operator: end.id });
    this.#sign(
      index,
      by,
      (session) => ({ ...this.#removal(session), ...end, knew }),
      () => this.#removed.push({ by, whom }),
    );
  }

  #logOut(index: number, name: string): void {
    const simulated = this.#world.node(index);
    const session = simulated.session(name);
    if (session === null) return;
    const login = hex(session.login);
    const knew = simulated.node.replica.knownOf({ login });
    const id = session.session.id;
    const ended = { subject: 'session', id, login: session.login, knew } as const;
    this.#sign(index, name, (by) => ({ ...this.#removal(by), ...ended }));
    simulated.leave(name);
  }

  /** Keeps resolving disputes between operators with the recovery key until none remain. */
  #resolveDisputes(): void {
    const [index] = this.#world.up();
    const replica = index === undefined ? null : this.#world.node(index).node.replica;
    const authorization = replica?.roster.authorization();
    if (index !== undefined && replica !== null && authorization !== undefined) {
      const whom = names.toReversed().find((name) => authorization.isDisputed(this.#idOf(name)));
      if (whom !== undefined) {
        const id = this.#idOf(whom);
        const knew = replica.knownOf({ operator: id });
        const record = { ...this.#removal('authority'), subject: 'operator', id, knew } as const;
        this.#world.node(index).node.addRecord(signed(record, this.#world.kit.authority));
      }
    }
    this.#world.scheduler.after(settleEveryMs, () => this.#resolveDisputes());
  }

  judge(): void {
    const nodes = this.#world.nodesUp();
    const difference = documentsDifference(nodes);
    if (difference !== null) throw new Error(difference);
    const [first, ...others] = nodes.map(({ node }) => this.#answers(node));
    for (const other of others)
      if (other !== first)
        throw new Error(`hosts disagree on whose changes are valid: ${first}, ${other}`);
    const node = nodes[0]?.node;
    if (node === undefined) return;
    const isOut = (name: string): boolean =>
      node.replica.roster.isRemoved('operator', this.#idOf(name)) !== null;
    for (const { by, whom } of this.#removed)
      if (!isOut(by) && !isOut(whom)) throw new Error(`${whom} is back, whom ${by} had removed`);
  }

  #answers({ replica }: TrellisNode): string {
    const { roster } = replica;
    const need = { right: 'operator', env: 'prod' } as const;
    const may = (signer: Signer | null): boolean =>
      signer !== null && roster.authorization().mayAct(signer, need);
    return JSON.stringify([
      roster.operators().map(({ name }) => name),
      [...roster.members().keys()],
      roster
        .sessions()
        .filter(({ id }) => may(roster.signer(id)))
        .map(({ id }) => id)
        .toSorted(),
    ]);
  }

  #sign(
    index: number,
    operator: string,
    make: (session: string) => AnyRecord,
    done: () => void = () => {},
  ): void {
    const simulated = this.#world.node(index);
    const by = simulated.session(operator);
    const signer = by === null ? null : simulated.node.replica.roster.signer(by.session.id);
    if (by === null || signer === null) return;
    // Like the real daemon, check permissions before signing.
    const need = { right: 'admin', env: null } as const;
    if (!simulated.node.replica.roster.authorization().mayAct(signer, need)) return;
    simulated.node.addRecord(signed(make(by.session.id), by.keys), (error) => {
      if (error === undefined) done();
    });
  }

  #removal(by: string) {
    const { clusterId } = this.#world.kit;
    return { kind: 'removal', v: 1, clusterId, by, reason: '' } as const;
  }

  #idOf(name: string): string {
    const { kit } = this.#world;
    return hex((name === '' ? kit.operator : kit.otherOperator(name)).publicKey);
  }
}

function operatorRecord({ kit }: TrellisWorld, name: string, signedBy: string): AnyRecord {
  const { publicKey } = kit.otherOperator(name);
  const { clusterId } = kit;
  const rights = [{ right: 'admin' }];
  return {
    kind: 'operator',
    v: 1,
    clusterId,
    publicKey,
    name,
    seq: 0,
    isFirst: false,
    signedBy,
    rights,
  };
}

function signed(record: AnyRecord, keys: KeyPair) {
  return seal(record, (bytes) => keys.sign(bytes));
}
