/** Chooses the version of each service that `status` and `ps` compare its instances with. */
import type { EnvView } from '../../../crdt/model.ts';
import type { CommittedPlan, NodeApi } from '../../node-api.ts';

type Services = EnvView['services'];

const known = new WeakMap<Services, { plan: CommittedPlan; services: Services }>();

/**
 * Returns the configured services, without any start, stop or new image that still awaits approval. That can take days,
 * and a service that is only meant to stop must be reported if it fails in the meantime.
 */
export function reportedServices(node: NodeApi): Services {
  const { services: saved } = node.envView();
  const plan = node.committedPlan();
  if (plan?.inputs.approval === undefined) return saved;
  const cached = known.get(saved);
  if (cached?.plan === plan) return cached.services;
  const approved = new Map(plan.inputs.services.map((one) => [one.id, one]));
  const services = new Map(
    [...saved].map(([name, service]) => {
      const { isEnabled, image } = approved.get(service.id) ?? service;
      const isSame = isEnabled === service.isEnabled && image === service.image;
      return [name, isSame ? service : { ...service, isEnabled, image }];
    }),
  );
  known.set(saved, { plan, services });
  return services;
}
