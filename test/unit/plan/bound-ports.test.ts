/** Tests ports bound to one address: their syntax, their conflicts with other ports, and the iptables rules for them. */
import { describe, expect, test } from 'vitest';
import { formatPortClash, clusterPortClashes } from '../../../crdt/addresses/cluster-ports.ts';
import { readHostAddress } from '../../../crdt/addresses/host-address.ts';
import { levelOfPuts } from '../../../crdt/levels.ts';
import type { PortReach } from '../../../crdt/objects.ts';
import type { DesiredView } from '../../../plugins/api.ts';
import { fixedRules, openPortsOf } from '../../../plugins/names/host/fixed-rules.ts';
import type { RuleInputs } from '../../../plugins/names/host/rule-inputs.ts';
import { entryPointsOf } from '../../../plugins/names/host/entry-points.ts';
import { exportedAgain, service } from '../compose/project.ts';
import { serviceOf } from '../../property/plan/plan-arbitraries.ts';
import type { RoutePort, FixedPort } from '../../../plugins/routes-api.ts';
import { withVirtualAddress } from '../../../plugins/names/host/usable-routes.ts';

test.each([
  ['192.168.1.5', '192.168.1.5'],
  ['[2001:DB8:0:0:0:0:0:5]', '2001:db8::5'],
  ['2001:db8:0:0:1:0:0:5', '2001:db8::1:0:0:5'],
  ['fd00:1:2:3:4:5:6:7', 'fd00:1:2:3:4:5:6:7'],
])('accepts %s as a host address', (text, address) => {
  expect(readHostAddress(text)).toBe(address);
});

test.each([
  '0.0.0.0',
  '127.0.0.1',
  '192.168.1.256',
  '10.1',
  '::',
  '::1',
  'fe80::1',
  'ff02::1',
  'web',
])('rejects %s as a host address', (text) => expect(readHostAddress(text)).toBeNull());

describe('bound ports in a Compose file', () => {
  test('binds a port to the given address only, and exports it unchanged', () => {
    const ports = [
      '192.168.1.5:80:8080',
      '192.168.1.6:80:8080',
      '127.0.0.1:80:8080',
      '[2001:db8::5]:80:8080',
    ];
    const made = service(`ports: ${JSON.stringify(ports)}`);
    expect(made.errors).toEqual([]);
    const port = { container: 8080, host: 80 };
    expect(made.a['ports']).toEqual([
      { name: 'p8080', ...port, reach: '192.168.1.5' },
      { name: 'p8080-192-168-1-6', ...port, reach: '192.168.1.6' },
      { name: 'p8080-80', ...port, reach: 'loopback' },
      { name: 'p8080-2001-db8-5', ...port, reach: '2001:db8::5' },
    ]);
    const { before, after, file } = exportedAgain(made, {});
    expect(after).toBe(before);
    expect(file).toContain('192.168.1.5:80:8080');
    expect(file).toContain('[2001:db8::5]:80:8080');
    const long = 'ports: [{ target: 8080, published: 80, host_ip: 192.168.1.5 }]';
    expect(service(long).a['ports']).toEqual([{ name: 'p8080', ...port, reach: '192.168.1.5' }]);
  });

  test('rejects an invalid address', () => {
    const { errors } = service('ports: ["192.168.1.500:80:80"]');
    expect(errors.join()).toContain('is not a host IP address');
  });

  test('accepts UDP on an IPv6 address', () => {
    expect(service('ports: ["[2001:db8::5]:53:53/udp"]').a['ports']).toMatchObject([
      { host: 53, protocol: 'udp', reach: '2001:db8::5' },
    ]);
  });
});

test('a port number has one owner per address and one cluster-wide, and single-host ports do not conflict', () => {
  const at = (n: number, reach: PortReach | 'host') =>
    serviceOf(n, {
      ports: [{ name: 'p', container: 80, host: 8080 }],
      ...(reach === 'host' ? {} : { publish: { p: reach } }),
    });
  const clashes = (...reaches: (PortReach | 'host')[]) =>
    clusterPortClashes(reaches.map((reach, n) => at(n, reach))).map(formatPortClash);
  expect(clashes('10.0.0.5', '10.0.0.6', 'loopback')).toEqual([]);
  expect(clashes('10.0.0.5', '10.0.0.5')).toEqual([
    'service s1: port 10.0.0.5:8080/tcp belongs to service s0; publish another',
  ]);
  expect(clashes('cluster', 'cluster')).toHaveLength(1);
  // Conflicts between single-host ports depend on placement, so the planner checks them.
  expect(clashes('host', 'host')).toEqual([]);
  expect(clashes('cluster', 'host', 'loopback', '10.0.0.5')).toEqual([]);
  const all = (['cluster', 'host', 'loopback', '10.0.0.5'] as const).map((reach, n) =>
    at(n, reach),
  );
  expect(clusterPortClashes(all, { isWide: true })).toHaveLength(3);
});

test('requires a higher feature level for a bound port, because older releases would open it on all addresses', () => {
  const level = (value: string) => {
    const object = serviceOf(0, {}).id;
    const kind = { object, pointer: '/kind', value: 'service' };
    const puts = [kind, { object, pointer: '/publish/p', value }];
    return levelOfPuts(puts, { leaf: () => null, leaves: () => new Map() })?.level;
  };
  expect([level('loopback'), level('192.168.1.5')]).toEqual([2, 4]);
});

describe('iptables rules for bound ports', () => {
  const rulesFor = (fixed: FixedPort, more: Partial<RoutePort> = {}) => {
    const port = { name: 'p', protocol: 'tcp', number: 20_001, container: 80, fixed } as const;
    const [local, remote] = [['172.30.0.2'], ['10.0.0.2']];
    const open = openPortsOf([{ service: 's', port: { ...port, local, remote, ...more } }]);
    const inputs = { open, advertise: '10.0.0.1', isAdvertiseLocal: true, isLoopbackLed: true };
    return fixedRules({ nat: 'N', post: 'P', forward: 'F' }, inputs as unknown as RuleInputs).nat;
  };

  test('exist on every host wherever the service runs, and match only where the address is local', () => {
    const fixed = { number: 80, reach: '192.168.1.5', isPublic: false } as const;
    const place = '-d 192.168.1.5/32 -p tcp -m tcp --dport 80 -m addrtype --dst-type LOCAL';
    const [rule, ...others] = rulesFor(fixed, { local: [] });
    expect(others).toEqual([]);
    expect(rule).toContain(place);
    expect(rule).toContain('--to-destination 10.0.0.2:20001');
    expect(rulesFor(fixed).every((one) => one.includes(place))).toBe(true);
  });

  const route = (service: string, reach: FixedPort['reach'], own: string[]) => ({
    service,
    port: {
      name: 'p',
      protocol: 'tcp',
      number: 20_001,
      container: 80,
      local: own,
      remote: own.length === 0 ? ['10.0.0.2'] : [],
      fixed: { number: 8080, reach, isPublic: reach !== 'loopback' },
    } as RoutePort,
  });

  test('give local ports priority, and route all other addresses to the cluster-wide owner', () => {
    const wiki = route('wiki', 'cluster', []);
    const leads = (...routes: (typeof wiki)[]) => {
      const inputs = { advertise: '10.0.0.1', isAdvertiseLocal: true, isLoopbackLed: true };
      const open = openPortsOf(routes);
      const { nat } = fixedRules({ nat: 'N', post: 'P', forward: 'F' }, {
        ...inputs,
        open,
      } as unknown as RuleInputs);
      return nat.map((rule) => /^-A N (.*?)-p .*"(\w+)\//.exec(rule)?.slice(1).join(''));
    };
    const cloud = route('cloud', 'loopback', ['172.30.0.2']);
    expect(leads(wiki, cloud)).toEqual(['-d 127.0.0.1/32 cloud', '! -d 127.0.0.0/8 wiki']);
    expect(leads(wiki, route('cloud', 'host', ['172.30.0.2']))).toEqual(['cloud']);
    expect(leads(wiki, route('cloud', 'host', []))).toEqual(['! -d 127.0.0.0/8 wiki']);
    // The two ports have separate keys, so moving one service does not close connections to the other.
    const view = { virtualAddress: '169.254.1.2', advertise: '10.0.0.1' } as DesiredView;
    const routes = [wiki, cloud];
    const own = ['127.0.0.1', '10.0.0.1'];
    const ways = entryPointsOf(view, { routes, open: openPortsOf(routes), own });
    expect(ways.filter(({ port }) => port === 8080)).toMatchObject([
      { key: '8080', addresses: ['10.0.0.1'], targets: ['10.0.0.2:20001'] },
      { key: '127.0.0.1:8080', addresses: ['127.0.0.1'], targets: ['172.30.0.2:80'] },
    ]);
  });

  test('have the forwarded targets as entry points on a host behind 1:1 NAT', () => {
    const view = { virtualAddress: '169.254.1.2', advertise: '203.0.113.1' } as DesiredView;
    const routes = [route('cloud', 'host', [view.advertise])];
    const open = openPortsOf(withVirtualAddress(routes, view));
    const entryPoints = entryPointsOf(view, { routes, open, own: ['10.0.0.1'] });
    expect(entryPoints.find(({ port }) => port === 8080)?.targets).toEqual(['169.254.1.2:80']);
    expect(entryPoints[0]?.targets).toContain('169.254.1.2:80');
  });

  test('open the same port number on two addresses', () => {
    const routes = ['10.0.0.5', '10.0.0.6'].map((reach, n) => ({
      service: 's',
      port: {
        name: `p${n}`,
        protocol: 'tcp',
        number: 20_001 + n,
        container: 80,
        local: ['172.30.0.2'],
        remote: [],
        fixed: { number: 80, reach, isPublic: false },
      } as RoutePort,
    }));
    expect(openPortsOf(routes).map(({ key }) => key)).toEqual([
      'tcp/80 at 10.0.0.5',
      'tcp/80 at 10.0.0.6',
    ]);
    const view = { virtualAddress: '169.254.1.2', advertise: '10.0.0.1' } as DesiredView;
    const ways = entryPointsOf(view, {
      routes,
      open: openPortsOf(routes),
      own: ['10.0.0.1', '10.0.0.5'],
    });
    expect(ways.filter(({ port }) => port === 80)).toMatchObject([
      { key: '10.0.0.5:80', addresses: ['10.0.0.5'], targets: ['172.30.0.2:80'] },
      { key: '10.0.0.6:80', addresses: ['10.0.0.6'], targets: ['172.30.0.2:80'] },
    ]);
  });
});
