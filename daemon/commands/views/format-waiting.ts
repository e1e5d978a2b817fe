/** Formats the list of services that wait for others. */
import type { WaitingService } from '../../answers/apply.ts';

const namedMax = 5;

/** Formats messages such as 'shop-job is waiting for shop-cache'. */
export function formatWaiting(waiting: readonly WaitingService[]): readonly string[] {
  const named = waiting.slice(0, namedMax);
  const more = waiting.length - named.length;
  return [
    ...named.map(({ service, waitsFor }) => `${service} is waiting for ${waitsFor}`),
    ...(more > 0 ? [`${more} more services are waiting`] : []),
  ];
}
