/** Tests placement constraints from container settings: CPU architecture, host networking and shared networks. */
import { expect, test } from 'vitest';
import type { Service, ImageEntry } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { candidatesOf } from '../../../daemon/plan/leases/candidates.ts';
import { emptyDynamics, leaseNameOfService } from '../../../daemon/plan/leases/leases.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import { hostOf, inputsOf, serviceOf, sha256 } from '../../property/plan/plan-arbitraries.ts';

const times = (n: number) => ({ count: { perRole: { min: n, max: n } } });

function planned(services: Service[], hosts: PlanHost[], images: ImageEntry[] = []) {
  const result = plan(inputsOf(services, hosts, { images }), sha256);
  const nameOf = new Map(hosts.map(({ id, name }) => [id, name]));
  const places = result.placements.map((one) => `${one.serviceName}@${nameOf.get(one.host)}`);
  return { places, unplaceable: result.unplaceable };
}

test('skips hosts whose CPU architecture does not match the platform of the service or its image', () => {
  const hosts = [
    hostOf(0, { processors: ['amd64', '386'] }),
    hostOf(1, { processors: ['arm64', 'arm'] }),
  ];
  const reported = serviceOf(0, { ...times(1), platform: 'linux/arm64' });
  expect(planned([reported], hosts).places).toEqual(['s0@h1']);
  const plain = serviceOf(0, times(1));
  const image = { reference: plain.image, platform: 'linux/arm64' } as ImageEntry;
  expect(planned([plain], hosts, [image]).places).toEqual(['s0@h1']);
  expect(planned([reported], hosts.slice(0, 1)).unplaceable).toEqual([
    { service: 's0', slot: '0', perHost: [{ host: 'h0', reason: 'is amd64, not arm64' }] },
  ]);
});

test('never places two instances of a host-network service on the same host', () => {
  const hub = serviceOf(0, { ...times(3), networkMode: 'host' });
  const { places, unplaceable } = planned([hub], [hostOf(0), hostOf(1)]);
  expect(places.toSorted()).toEqual(['s0@h0', 's0@h1']);
  expect(unplaceable[0]?.perHost[0]?.reason).toBe(
    'already runs the maximum number of s0 instances (1)',
  );
});

test('never places two host-network services with the same image on one host, even if their ports are unknown', () => {
  const hubs = [0, 1].map((n) =>
    serviceOf(n, { ...times(1), image: 'demo/hub:1', networkMode: 'host' }),
  );
  const on = [hostOf(0), hostOf(1)];
  expect(new Set(planned(hubs, on).places.map((place) => place.split('@')[1])).size).toBe(2);
  const { unplaceable } = planned(hubs, on.slice(0, 1));
  expect(unplaceable).toMatchObject([
    { perHost: [{ reason: 'runs s0 on the host network with the same image' }] },
  ]);
  // The same applies when each service has its own lease.
  const held = hubs.map((hub) => ({ ...hub, isExclusive: true as const }));
  expect(new Set(planned(held, on).places.map((place) => place.split('@')[1])).size).toBe(2);
});

test('does not give a lease to a host where another lease holder uses the port, regardless of the plan', () => {
  const port = {
    name: 'p',
    container: 80,
    host: 8123,
    protocol: 'tcp',
    expose: 'members',
  } as const;
  const leased = (n: number): Service => ({
    ...serviceOf(n, times(1)),
    isExclusive: true,
    ports: [port],
  });
  const [home, office] = [leased(0), leased(1)];
  const hosts = [0, 1, 2].map((n) => hostOf(n, { isAlive: n > 0 }));
  const inputs = inputsOf([home, office], hosts, {
    previous: [home, office].map((service, n) => ({
      service: service.id,
      serviceName: service.name,
      slot: '0',
      host: hosts[2 * n]!.id,
    })),
  });
  const held = leaseNameOfService(office.id, inputs)!;
  const to = (host: PlanHost | undefined) => {
    const holders = new Map(host === undefined ? [] : [[held, { host: host.id, epoch: 1 }]]);
    const found = candidatesOf(home, inputs, { ...emptyDynamics, holders });
    return hosts.find(({ id }) => id === found.hosts[0])?.name;
  };
  expect([to(undefined), to(hosts[1]), to(hosts[2])]).toEqual(['h1', 'h2', 'h1']);
});

test('places a service on the same host as the service whose network it shares', () => {
  for (const full of [0, 1]) {
    const hosts = [0, 1].map((n) => hostOf(n, n === full ? { cpu: 1 } : {}));
    const client = serviceOf(0, { ...times(1), networkMode: 'with:s1' });
    const vpn = serviceOf(1, { ...times(1), resources: { cpu: 2 } });
    expect(planned([client, vpn], hosts).places).toEqual([`s0@h${1 - full}`, `s1@h${1 - full}`]);
  }
});

test.each([0, 1])('fills the hosts with the preferred metadata first: h%i', (index) => {
  const placement = { policy: 'spread', where: {}, prefer: { disk: 'ssd' } } as const;
  const service = serviceOf(0, { ...times(2), placement });
  const hosts = (isAlive: boolean) =>
    [0, 1].map((n) => hostOf(n, n === index ? { meta: { disk: 'ssd' }, isAlive } : {}));
  expect(planned([service], hosts(true)).places).toEqual([`s0@h${index}`, `s0@h${index}`]);
  expect(planned([service], hosts(false)).places).toEqual([`s0@h${1 - index}`, `s0@h${1 - index}`]);
});

test.each([0, 1])('avoids a host on which a published port is in use: h%i', (index) => {
  const port = {
    name: 'http',
    container: 80,
    host: 8080,
    protocol: 'tcp',
    expose: 'public',
  } as const;
  const service = serviceOf(0, { ...times(1), ports: [port] });
  const hosts = [0, 1].map((n) => hostOf(n, n === index ? { busyPorts: [8080] } : {}));
  expect(planned([service], hosts).places).toEqual([`s0@h${1 - index}`]);
  expect(planned([service], [hosts[index]!]).places).toEqual([`s0@h${index}`]);
});
