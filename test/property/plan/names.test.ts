/** Checks the name tables of generated projects against a model of Docker's resolver, on any placement. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Service } from '../../../crdt/objects.ts';
import { namesInNetworks } from '../../../daemon/plan/render/network-names.ts';
import { isRoutable, sharesHost } from '../../../daemon/plan/render/render-settings.ts';
import { testSize } from '../../run/test-size.ts';
import { serviceOf } from './plan-arbitraries.ts';
import type { ServiceRoute } from '../../../plugins/routes-api.ts';

const names = ['db', 'api', 'web', 'store'];

const projectOf = (source: string) =>
  fc
    .uniqueArray(
      fc.record({
        key: fc.constantFrom(...names),
        hostname: fc.option(fc.constantFrom(...names), { nil: undefined, freq: 2 }),
        networks: fc.subarray([`${source}.default`, `${source}.back`, 'shared'], { minLength: 1 }),
        shape: fc.constantFrom('single', 'single', 'spread', 'internal'),
      }),
      { selector: ({ key }) => key, minLength: 1, maxLength: 3 },
    )
    .map((services) =>
      services.map(({ key, hostname, networks, shape }) => ({
        source,
        name: `${source}-${key}`,
        networks: Object.fromEntries(
          networks.map((one) => [one, [...new Set([key, hostname ?? key])]]),
        ),
        ...(hostname !== undefined && { hostname }),
        // Compose files cannot spread a service that shares a network with an internal one.
        ...(shape === 'spread' && services.every((one) => one.shape !== 'internal')
          ? { count: { perRole: { min: 2, max: 2 } } }
          : { follows: source }),
        ...(shape === 'internal' && { internal: true }),
      })),
    );

const anyServices = fc
  .tuple(projectOf('shop'), projectOf('blog'), projectOf('wiki'))
  .map((projects): Service[] =>
    projects.flat().map(({ source, ...spec }, n) => ({ ...serviceOf(n, spec), source })),
  );

const networksOf = ({ networks = {} }: Service) => Object.keys(networks);

/** Returns the services that a name means under Docker Compose, with the project's own names first. */
function meantBy(name: string, client: Service, services: readonly Service[]): Service[] {
  const has = (one: Service, network: string) => one.networks?.[network]?.includes(name) === true;
  const own = services.filter(({ source }) => source === client.source);
  const isOwn = own.some((one) => networksOf(one).some((network) => has(one, network)));
  return (isOwn ? own : services).filter((one) =>
    networksOf(client).some((network) => has(one, network)),
  );
}

test('a name reaches the services that it means, whichever others run on the same host', async () => {
  await fc.assert(
    fc.property(anyServices, (services) => {
      const routes = services
        .filter(isRoutable)
        .map(({ name }) => ({ service: name, address: name }));
      const namesOf = namesInNetworks(services, routes as ServiceRoute[]);
      /** Docker answers from the first network that has the name, and the Trellis bridge comes first. */
      const askDocker = (name: string, client: Service, here: readonly Service[]): string[] => {
        const onBridge = here.filter(
          (one) => one.hostname === name && isRoutable(one) && isRoutable(client),
        );
        const onNetworks = networksOf(client).map((network) =>
          here.filter((one) => {
            const isHidden = namesOf(one).hiddenAliases?.[network]?.includes(name) === true;
            return (
              one.networks?.[network]?.includes(name) === true &&
              (!isHidden || one.hostname === name)
            );
          }),
        );
        return ([onBridge, ...onNetworks].find((found) => found.length > 0) ?? []).map(
          (one) => one.name,
        );
      };
      for (const client of services)
        for (const name of names.filter((one) => one !== client.hostname)) {
          const meant = meantBy(name, client, services);
          // The plan names this difference as `internal-shared-network`.
          if (
            meant.some(
              (one) => one.source !== client.source && !(isRoutable(one) && isRoutable(client)),
            )
          )
            continue;
          const target = namesOf(client).networkNames?.[name] ?? [];
          const listed =
            target === 'self' ? [client.name] : 'peers' in target ? target.peers : target;
          const isListed = listed.length > 0 || !Array.isArray(target);
          for (const here of [
            services,
            services.filter((one) => one === client || sharesHost(client, one)),
          ]) {
            const reached = isListed ? listed : askDocker(name, client, here);
            const what = `${name} in ${client.name}`;
            expect(
              meant.map((one) => one.name),
              what,
            ).toEqual(expect.arrayContaining([...reached]));
            expect(reached.length > 0, what).toBe(meant.length > 0);
          }
        }
    }),
    { numRuns: testSize({ quick: 500, full: 20_000 }) },
  );
});
