/** Tests that two services that need the same host port never share a host, in planning, in failover and under leases. */
import { describe, expect, test } from 'vitest';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import type { Hash, HostId } from '../../../crdt/ids.ts';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type { Service, ImageEntry } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { filesNow } from '../../../daemon/exclusive/files.ts';
import { candidatesFor, mightHold } from '../../../daemon/plan/leases/candidates.ts';
import { emptyDynamics } from '../../../daemon/plan/leases/leases.ts';
import type { CandidateDynamics } from '../../../daemon/plan/leases/leases.ts';
import { committedInputs, leaseSubjects } from '../../../daemon/plan/leases/leases.ts';
import type { Holder, LeaseSubject } from '../../../daemon/plan/leases/leases.ts';
import type { LeaseName } from '../../../daemon/lease/model.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import {
  hostId,
  hostOf,
  inputsOf,
  serviceOf,
  sha256,
  storageOf,
} from '../../property/plan/plan-arbitraries.ts';
import { createWorld } from '../../property/plan/failover-world.ts';

const imageOf = (reference: string, ...ports: string[]): ImageEntry => ({
  reference,
  manifest: '0'.repeat(64) as Hash,
  imageId: 'sha256:0',
  sizeBytes: 1,
  ports,
});
const images = [
  imageOf('demo/hub:1', '8123/tcp'),
  imageOf('demo/home:2', '1900/udp', '8123/tcp'),
  imageOf('demo/quiet:1'),
];
const hub: Partial<ServiceSpec> = { image: 'demo/hub:1', networkMode: 'host' };
const home: Partial<ServiceSpec> = { image: 'demo/home:2', networkMode: 'host' };
const port = { name: 'p', container: 80, host: 8123 };
const twoHosts = [hostOf(0), hostOf(1)];

/** Returns a line such as 's0 h1' for each placement, followed by the reasons for each unplaceable service. */
function planned(
  specs: readonly Partial<ServiceSpec>[],
  hosts = twoHosts,
  more: Partial<PlanInputs> = {},
): string[] {
  const services = specs.map((spec, n) => serviceOf(n, spec));
  const made = plan(inputsOf(services, hosts, { images, ...more }), sha256);
  const nameOf = (id: HostId) => hosts.find((host) => host.id === id)?.name;
  return [
    ...made.placements.map(({ serviceName, host }) => `${serviceName} ${nameOf(host)}`),
    ...made.unplaceable.map(
      ({ service, perHost }) => `${service}: ${perHost.map(({ reason }) => reason).join('; ')}`,
    ),
  ];
}

describe('a plan', () => {
  test.each([
    ['different images that declare the same port', [hub, home]],
    ['a host-network service and a service that publishes the same port', [hub, { ports: [port] }]],
    [
      'two services with the same image whose ports are unknown',
      [hub, hub].map((one) => ({ ...one, image: 'x' })),
    ],
  ])('uses different hosts for %s', (_, specs) => {
    const hostsOf = (places: string[]) =>
      places.map((place) => place.split(' ')[1] ?? '').toSorted();
    expect(hostsOf(planned(specs))).toEqual(['h0', 'h1']);
    expect(hostsOf(planned(specs.toReversed()))).toEqual(['h0', 'h1']);
    expect(planned(specs, [hostOf(0)])).toHaveLength(2);
    expect(planned(specs, [hostOf(0)])[1]).toMatch(/^s1: .*s0/);
  });

  test('uses the ports that a service declares, and those of its image only if it declares none', () => {
    const reported = { ...home, ports: [{ name: 'p', container: 9000, host: 9000 }] };
    expect(planned([hub, reported], [hostOf(0)])).toEqual(['s0 h0', 's1 h0']);
    expect(planned([hub, { ...home, image: 'demo/quiet:1' }], [hostOf(0)])).toHaveLength(2);
    expect(planned([hub, home], [hostOf(0)])[1]).toContain('use `expose` to list the ports');
  });

  test('keeps the services of one project together, even if their ports overlap', () => {
    const storage = [storageOf(0, { driver: 'sync' })];
    const specs = [hub, home, hub, { ports: [port] }].map((one) => ({ ...one, follows: 'd0' }));
    const places = planned(specs, twoHosts, { storage });
    expect(new Set(places.map((place) => place.split(' ')[1])).size).toBe(1);
    expect(places).toHaveLength(4);
  });

  const open = { ports: [port], publish: { p: 'cluster' as const } };
  const warnings = (specs: readonly Partial<ServiceSpec>[], hosts = twoHosts) =>
    plan(
      inputsOf(
        specs.map((spec, n) => serviceOf(n, spec)),
        hosts,
        { images },
      ),
      sha256,
    ).warnings;

  test('places a service with a warning if the conflicting port is declared only by its image', () => {
    for (const specs of [
      [open, hub],
      [hub, open],
    ]) {
      expect(new Set(planned(specs).map((place) => place.split(' ')[1]))).toEqual(
        new Set(['h0', 'h1']),
      );
      expect(planned(specs, [hostOf(0)])).toEqual(['s0 h0', 's1 h0']);
    }
    expect(warnings([open, hub])).toEqual([
      's1 may be unable to use port 8123, which its image declares: that port routes to s0 on every host. Use `expose` to list the ports that s1 needs',
    ]);
    // Two services whose images both declare the port still never share a host.
    expect(planned([open, hub, home], [hostOf(0)])[2]).toMatch(/^s2: already runs s1 on port 8123/);
    const previous = [
      { service: serviceOf(1, {}).id, serviceName: 's1', slot: '0', host: hostId(0) },
    ];
    expect(planned([open, hub], twoHosts, { previous })).toEqual(['s0 h1', 's1 h0']);
  });

  test('routes a port on one address to the service bound there, and all other addresses to the cluster-wide owner', () => {
    const at = (reach: 'loopback' | '10.0.0.5') => ({ ports: [port], publish: { p: reach } });
    const here = [hostOf(0)];
    expect(planned([open, at('loopback'), at('10.0.0.5')], here)).toHaveLength(3);
    expect(planned([open, at('loopback'), at('10.0.0.5')], here)[2]).toBe('s2 h0');
    expect(warnings([open, at('loopback'), at('10.0.0.5')], here)).toEqual([
      'port 8123 routes to s1 at 127.0.0.1 on the host where it runs, and to s0 at all other addresses',
      'port 8123 routes to s2 at 10.0.0.5, and to s0 at all other addresses',
    ]);
    expect(planned([at('loopback'), at('loopback')], here)[1]).toBe(
      's1: port 127.0.0.1:8123 is taken by s0',
    );
    // A port on all addresses of a host conflicts with the cluster-wide port, as does that of a host-network service.
    const reported = { ...hub, ports: [{ name: 'p', container: 8123, host: 8123 }] };
    for (const one of [{ ports: [port] }, reported]) {
      expect(new Set(planned([open, one]).map((place) => place.split(' ')[1]))).toEqual(
        new Set(['h0', 'h1']),
      );
      expect(warnings([open, one])[0]).toMatch(
        /^port 8123 routes to s1 on the host where it runs, and to s0 on all other hosts$/,
      );
      expect(planned([open, one], here)[1]).toBe('s1: port 8123 is taken by s0');
    }
    expect(planned([reported, at('loopback')], here)).toHaveLength(2);
    expect(planned([reported, at('loopback')], here)[1]).toBe(
      's1: port 127.0.0.1:8123 is taken by s0',
    );
    // While a host runs an older release, the plan allows only one owner per port number.
    const older = [hostOf(0, { level: 3 }), hostOf(1)];
    expect(planned([open, at('loopback')], older)[1]).toContain('belongs to s0 on every host');
  });
});

test("failover without a lease skips hosts on which another service's image uses the port", () => {
  for (const declared of [images, []]) {
    const spec = { count: { perRole: { min: 1, max: 1 } } };
    const world = createWorld(2, [
      { ...hub, ...spec },
      { ...home, ...spec },
    ]);
    world.images = declared;
    const lost = world.placements.find(({ host }) => host === hostId(0));
    expect(lost).toBeDefined();
    world.crash(0);
    world.run(60_000);
    expect(world.holders(lost!)).toEqual(declared === images ? [] : ['h1']);
  }
});

describe('under leases', () => {
  const threeHosts = [0, 1, 2].map((n) => hostOf(n));
  const names = (ids: readonly HostId[]) =>
    threeHosts.flatMap(({ id, name }) => (ids.includes(id) ? [name] : []));
  /** Builds the plan inputs for two projects that both use the host network. */
  const projects = (begin?: HostId) => {
    const storage = [0, 1].map((n) =>
      storageOf(n, {
        driver: 'sync',
        ...(begin === undefined ? {} : { begin: { host: begin, use: 1 } }),
      }),
    );
    const services = [hub, home].map((one, n) => serviceOf(n, { ...one, follows: `d${n}` }));
    return inputsOf(services, threeHosts, { images, storage });
  };
  const committed = (inputs: PlanInputs) => {
    const { placements } = plan(inputs, sha256);
    const all = committedInputs(inputs, placements);
    const [first, second] = [...leaseSubjects(all).values()].toSorted((a, b) =>
      a.title < b.title ? -1 : 1,
    ) as [LeaseSubject, LeaseSubject];
    return { inputs: all, places: placements.map(({ host }) => host), first, second };
  };
  const holding = (...held: [LeaseSubject, number][]): ReadonlyMap<LeaseName, Holder> =>
    new Map(held.map(([{ lease }, n]) => [lease, { host: hostId(n), epoch: 1 }]));
  const may = (subject: LeaseSubject, inputs: PlanInputs, dynamic: Partial<CandidateDynamics>) =>
    candidatesFor(subject, inputs, { ...emptyDynamics, ...dynamic });

  test('a project never fails over to a host where another project uses its port', () => {
    const { inputs, first, second } = committed(projects());
    const holders = holding([first, 0], [second, 1]);
    expect(names(may(first, inputs, { holders, lastHolder: hostId(0) }).hosts)).toEqual([
      'h0',
      'h2',
    ]);
    const { passedOver } = may(first, inputs, { holders, lastHolder: hostId(0) });
    expect(passedOver).toMatchObject([
      { name: 'h1', reason: 'already uses port 8123, which s0 needs, for s1' },
    ]);
  });

  test('one of two conflicting projects moves on if a host took over both at the same time', () => {
    const { inputs, places, first, second } = committed(projects());
    const free = [0, 1, 2].find((n) => !places.includes(hostId(n))) ?? 0;
    const holders = holding([first, free], [second, free]);
    const here = { holders, lastHolder: hostId(free) };
    expect(may(first, inputs, here).leaving).toBeNull();
    const { hosts, leaving } = may(second, inputs, here);
    expect(leaving).toMatchObject({ name: `h${free}`, reason: 'runs s0, which conflicts with s1' });
    expect(names(hosts)).toEqual(['h0', 'h1', 'h2']);
    // If the plan places one of them on that host, the other one moves.
    const home = [0, 1, 2].find((n) => places[1] === hostId(n)) ?? 0;
    const met = { holders: holding([first, home], [second, home]), lastHolder: hostId(home) };
    expect(may(first, inputs, met).leaving).toMatchObject({
      reason: 'runs s1, which conflicts with s0',
    });
    expect(may(second, inputs, met).leaving).toBeNull();
  });

  test('the second of two conflicting projects with the same initial host starts elsewhere if it has no files yet', () => {
    const { inputs, places, first, second } = committed(projects(hostId(0)));
    expect(places[0]).toBe(hostId(0));
    expect(places[1]).not.toBe(hostId(0));
    const begins = (subject: LeaseSubject, hasFiles: boolean): string[] => {
      const rows = inputs.storage?.map(({ id }) => ({
        id,
        epoch: 0,
        version: 0,
        use: 0,
        hasFiles,
      }));
      const fact = { v: 1, storage: rows } as unknown as StorageFact;
      const storageFacts = new Map(threeHosts.map(({ id }) => [id, fact]));
      const [storageEpochs, storageUses] = [new Map<string, number>(), new Map<string, number>()];
      const files = filesNow(subject, inputs, { storageFacts, storageEpochs, storageUses });
      return names(may(subject, inputs, { files }).hosts);
    };
    expect(begins(first, false)).toEqual(['h0']);
    expect(begins(second, false)).toEqual(['h1', 'h2']);
    expect(begins(second, true)).toEqual([]);
    // A host skipped for a port conflict must remain a possible holder, or it would never report that its storage is
    // empty.
    expect(threeHosts.map(({ id }) => mightHold(second, inputs, id))).toEqual([true, true, true]);
  });

  test('the initial host of a storage is ignored while any host runs an older release', () => {
    const storage = (begin: object) => [storageOf(0, { driver: 'sync', ...begin })];
    const services: Service[] = [serviceOf(0, { follows: 'd0' })];
    const placed = (hosts: typeof threeHosts, begin: object = {}) =>
      plan(inputsOf(services, hosts, { storage: storage(begin) }), sha256).placements;
    const beginOn = (n: number) => ({ begin: { host: hostId(n), use: 1 } });
    const older = [hostOf(0), hostOf(1), hostOf(2, { level: 3 })];
    const without = placed(older);
    expect([0, 1, 2].map((n) => placed(older, beginOn(n)))).toEqual([without, without, without]);
    expect([0, 1, 2].map((n) => placed(threeHosts, beginOn(n))[0]?.host)).toEqual(
      [0, 1, 2].map(hostId),
    );
  });
});
