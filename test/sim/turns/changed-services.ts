/** Generates the services that operators update in a rollout simulation, each with a different update strategy. */
import type { ObjectId } from '../../../crdt/ids.ts';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import type { ReplacementPolicy } from './replacements.ts';
import { badBehaviors, imageNamed } from '../sim-image.ts';
import type { SimRandom } from '../sim-random.ts';

export interface ChangedService extends ReplacementPolicy {
  readonly id: ObjectId;
  readonly spec: ServiceSpec;
}

/** Generates a random change to a service. `version` must be different for each call. */
export function drawEdit(random: SimRandom, version: number): Partial<ServiceSpec> {
  switch (random.pick(['image', 'bad image', 'env', 'restart', 'count'] as const)) {
    case 'image':
      return { image: imageNamed(version, 'good') };
    case 'bad image':
      return { image: imageNamed(version, random.pick(badBehaviors)) };
    case 'env':
      return { env: { VERSION: String(version) } };
    case 'restart':
      return { restarts: version };
    case 'count': {
      const count = 1 + random.index(5);
      return { count: { perRole: { min: count, max: count } } };
    }
  }
}

const names = ['site', 'shop', 'agent'] as const;
const watchMs = 1_000;

export function changedServices(random: SimRandom): readonly ChangedService[] {
  return names.map((name, index): ChangedService => {
    const isNewFirst = name === 'site';
    const maxUnavailable = random.pick([1, 1, 2]);
    const instances = 1 + random.index(5);
    return {
      name,
      id: String(index + 1).repeat(16) as ObjectId,
      maxUnavailable,
      isNewFirst,
      watchMs,
      spec: {
        name,
        role: 'web',
        image: imageNamed(1, 'good'),
        count:
          name === 'agent'
            ? { perHost: { min: 1, max: 1 } }
            : { perRole: { min: instances, max: instances } },
        update: {
          maxUnavailable,
          order: isNewFirst ? 'start-first' : 'stop-first',
          watchMs,
          healthTimeoutMs: 8_000,
          drainMs: 2_000,
        },
      },
    };
  });
}
