/** A simulated cluster whose environments form a chain. The first host is in `prod`, and commands run there. */
import { ClusterError } from '../../daemon/base/errors.ts';
import type { ChangeList, PromoteAnswer } from '../../plugins/promotion/answers.ts';
import { PageWorld, type Actor } from './world.ts';
import { hostile } from './small.ts';
import { knownLevel } from '../../crdt/levels.ts';

export const shop = { role: 'web', image: 'demo/shop:1' };

export class Chained {
  readonly world: PageWorld;

  private constructor(world: PageWorld) {
    this.world = world;
  }

  /** `envs` has the environment of each host, latest first. */
  static async make(envs = ['prod', 'staging'], level = knownLevel): Promise<Chained> {
    const startWallMs = Date.now() - 3_600_000;
    const world = await PageWorld.make('shop', {
      hostCount: envs.length,
      envs,
      level,
      roles: ['web'],
      startWallMs,
    });
    world.pass(2_000);
    await world.call('env/chain', { names: [...new Set(envs)].toReversed() });
    world.pass(1_000);
    return new Chained(world);
  }

  async call<Data = unknown>(name: string, params: object = {}, actor: Actor = {}): Promise<Data> {
    try {
      return await this.world.call<Data>(name, params, actor);
    } finally {
      this.world.pass(1_000);
    }
  }

  /** Returns the error of a call that must fail. */
  async refused(name: string, params: object = {}, actor: Actor = {}): Promise<ClusterError> {
    const outcome = await this.call(name, params, actor).catch((error: unknown) => error);
    if (outcome instanceof ClusterError) return outcome;
    throw new Error(`${name} was not refused: ${JSON.stringify(outcome)}`);
  }

  /** Calls an operation, and confirms the chain's warnings if there are any. */
  async force<Data>(name: string, params: object, actor: Actor = {}): Promise<Data> {
    let more = {};
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.call<Data>(name, { ...params, ...more }, actor);
      } catch (error) {
        if (!(error instanceof ClusterError) || error.code !== 'UNTESTED_CHANGE' || attempt > 2)
          throw error;
        more = { overrideTicket: error.details['ticket'], overrideEnv: error.details['env'] };
      }
    }
  }

  apply(env: string, sections: object, more: object = {}, actor: Actor = {}): Promise<unknown> {
    return this.force('desired/apply', { ...fileOf(sections), env, ...more }, actor);
  }

  promote(params: object = {}, actor: Actor = {}): Promise<PromoteAnswer> {
    return this.call('cluster/promote', params, actor);
  }

  view(env = 'prod', host = 0) {
    return this.world.host(host).node.at(env).envView();
  }

  /** Returns the states of all changes by name. */
  async states(actor: Actor = {}) {
    const { changes } = await this.call<ChangeList>('change/ls', {}, actor);
    return Object.fromEntries(changes.map(({ name, states }) => [name, states]));
  }
}

export function fileOf(sections: object): object {
  const text = JSON.stringify({ apiVersion: 'trellis/v1', ...sections });
  return { text, source: 'shop.yaml', noPush: true, overwrite: true };
}

/** Returns a chain in which the label `mail` waits in staging, with a conflict and a missing value. */
export async function promotingChain(): Promise<Chained> {
  const chain = await Chained.make();
  await chain.apply('staging', { services: { shop } });
  await chain.promote();
  await chain.apply('prod', { services: { shop: { ...shop, image: 'demo/shop:fix' } } });
  const next = {
    ...shop,
    image: 'demo/shop:2',
    env: { GREETING: hostile, FROM: '{{config.sender}}' },
  };
  await chain.apply(
    'staging',
    { services: { shop: next }, config: { sender: {} } },
    { change: 'mail', set: { sender: 'test' } },
  );
  chain.world.pass(30_000);
  return chain;
}
