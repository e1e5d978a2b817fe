/** Tests how the firewall rules of each host are derived from a desired-state file. */
import { expect, test } from 'vitest';
import { applyEdits } from '../../../crdt/file/apply-file.ts';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import {
  firewallDefaults,
  readFirewallSettings,
  firewallLevel,
} from '../../../plugins/firewall/schema/settings.ts';
import type { FirewallSettings, PortSetting } from '../../../plugins/firewall/schema/settings.ts';
import type { ClusterId, HostId, NodeId } from '../../../crdt/ids.ts';
import { levelOfPuts, levelPut } from '../../../crdt/levels.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { isolationOf } from '../../../crdt/projects/isolation.ts';
import { buildEnvView } from '../../../crdt/view.ts';
import { firewallOf, renderFirewall } from '../../../plugins/firewall/plan/render-firewall.ts';
import type { RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import { decidedInputs } from '../../../daemon/plan/inputs.ts';
import type { DesiredFirewall } from '../../../plugins/firewall/schema/desired.ts';
import { idMaker, MemoryDocument } from '../../property/plan/arbitraries.ts';
import { declaredListeners } from '../../../daemon/plan/listeners.ts';
import { sha256 } from '../../property/plan/plan-arbitraries.ts';
import { readFact } from '../../../crdt/facts/topic.ts';

const roles = { w1: 'web', w2: 'web', d1: 'data', d2: 'data', l1: 'lb' };
type Name = keyof typeof roles;

const hosts = Object.entries(roles).map(([name, role], index): HostView => ({
  id: name as HostId,
  node: name as NodeId,
  name,
  env: 'prod',
  roles: [role],
  meta: {},
  liveness: 'alive',
  isDrained: false,
  capacity: null,
  address: `10.0.0.${index + 1}`,
  level: firewallLevel,
}));

const image = 'demo/site:1';
const db = { role: 'data', image, ports: [{ name: 'sql', container: 5432 }] };
const shop = {
  role: 'web',
  image,
  ports: [{ name: 'http', container: 80 }],
  dependsOn: [{ service: 'db' }],
};
const fixed = (port: object, more: object = {}) => ({
  role: 'web',
  image,
  ports: [{ name: 'http', container: 80, ...port }],
  ...more,
});

interface Scene {
  readonly services: object;
  readonly sites?: object;
  readonly settings?: Partial<FirewallSettings>;
  /** The host that runs the single instance of each service. */
  readonly running?: Readonly<Record<string, Name>>;
  /** The `names` fact of the host whose firewall is computed. */
  readonly names?: object;
}

function firewallOn(
  self: Name,
  { services, sites = {}, settings, running = {}, names }: Scene,
): DesiredFirewall {
  const doc = new MemoryDocument();
  doc.put([levelPut(firewallLevel)]);
  const parsed = parseDesiredFile(
    JSON.stringify({ apiVersion: 'trellis/v1', services, sites }),
    'file',
  );
  if ('errors' in parsed) throw new Error(JSON.stringify(parsed.errors));
  const current = { view: buildEnvView('prod', doc), reader: doc };
  const options = { prune: false, overwrite: false };
  doc.put(
    applyEdits({
      file: parsed.ok,
      source: 'file',
      current,
      lastApplied: null,
      options,
      newId: idMaker(),
    }).edit.puts,
  );
  const view = buildEnvView('prod', doc);
  const planHosts = hosts.map(({ address: _address, ...host }) => ({
    ...host,
    isAlive: true,
    cpu: 1,
    memoryBytes: 1,
  }));
  const inputs: PlanInputs = {
    ...decidedInputs(view, null, sha256),
    v: 1,
    env: 'prod',
    hosts: planHosts,
    previous: [],
  };
  return firewallOf({
    clusterId: 'c1'.repeat(16) as ClusterId,
    self: self as HostId,
    advertise: hosts.find(({ name }) => name === self)?.address ?? '',
    settings: { ...firewallDefaults, ...settings },
    inputs,
    isolation: isolationOf(inputs, view),
    listeners: declaredListeners(inputs),
    addresses: view.addresses,
    hosts,
    instances: Object.entries(running).map(([serviceName, host]) => ({
      serviceName,
      slot: '0',
      host: host as HostId,
    })),
    facts: (topic) => {
      const value = topic === 'names' ? readFact(topic, names) : null;
      return value === null ? [] : [{ owner: self as NodeId, topic, value, ageMs: 0 }];
    },
  });
}

/** Formats each rule as one line. Cluster ports are assigned automatically, so they are shown as N. */
function rulesOn(self: Name, scene: Scene): readonly string[] {
  const { rules, groups } = firewallOn(self, scene);
  return rules.map(({ kind, port, at, from, askedBy }) => {
    const who =
      from === undefined
        ? ['everybody']
        : [...(from.group === 0 ? ['members'] : groups[from.group]!), ...from.networks];
    return `${kind === 'number' ? 'N' : port}${at === undefined ? '' : ` at ${at}`} < ${who.join(' ')}: ${askedBy}`;
  });
}

const declared = { policy: 'declared' } as const;

test('own: opens a cluster port to members on every eligible host, and does not filter between containers', () => {
  const scene = { services: { db, shop } };
  expect(rulesOn('d2', scene)).toEqual(['N at 10.0.0.4 < members: db/sql']);
  expect(rulesOn('l1', scene)).toEqual([]);
  expect(firewallOn('l1', scene).serviceAddresses).toHaveLength(3);
  expect(firewallOn('w1', scene).inside).toBeUndefined();
});

test('own: keeps all published ports open to everyone, unless `allow` restricts them', () => {
  const services = {
    a: fixed({ host: 8080 }),
    game: fixed({ host: 25_565 }),
    c: fixed({ host: 8081, expose: 'public' }, { allow: ['192.0.2.0/24'] }),
  };
  const rules = rulesOn('w1', { services, running: { a: 'w1', game: 'w1', c: 'w1' } });
  expect(rules.toSorted()).toEqual([
    '25565 at 10.0.0.1 < everybody: game/http, its published port',
    '8080 at 10.0.0.1 < everybody: a/http, its published port',
    '8081 < members 192.0.2.0/24: c/http, its published port',
    'N at 10.0.0.1 < members: a/http',
    'N at 10.0.0.1 < members: c/http',
  ]);
});

test('does not close a port that another process uses or may use', () => {
  const services = {
    wiki: fixed({ host: 8080, reach: 'cluster' }, { allow: ['192.0.2.0/24'] }),
    c: fixed({ host: 8081 }, { allow: ['192.0.2.0/24'] }),
  };
  const ports = (names?: object) =>
    firewallOn('w2', { services, running: { c: 'w1' }, ...(names && { names }) }).rules.map(
      ({ port }) => port,
    );
  const [cluster, ...numbers] = ports();
  expect([cluster, numbers.length]).toEqual([8080, 2]);
  const faults = [
    {
      item: 'wiki/http',
      message: 'port tcp/8080 is in use by nginx (process 7): wiki/http is not reachable on it',
    },
  ];
  expect(ports({ faults, open: [], taken: [`tcp/${numbers[0]}`] })).toEqual([numbers[1]]);
  const reworded = [{ item: 'wiki/http', message: 'reworded', isDisputed: true }];
  expect(ports({ faults: reworded, open: [] })).toEqual(numbers);
});

test('F1, F2: a dependency adds a rule at both ends, and removing it removes both', () => {
  const running = { db: 'd1', shop: 'w1' } as const;
  const callers = (services: object) =>
    firewallOn('w1', { services, settings: declared, running }).inside?.callees.find(
      ({ service }) => service === 'db',
    )?.callers;
  expect(rulesOn('d1', { services: { db, shop }, settings: declared, running })).toEqual([
    'N at 10.0.0.3 < d1 d2 w1 w2: db/sql, for shop',
  ]);
  expect(callers({ db, shop })).toEqual(['shop']);
  const apart = { db, shop: { ...shop, dependsOn: [] } };
  expect(rulesOn('d1', { services: apart, settings: declared, running })).toEqual([
    'N at 10.0.0.3 < d1 d2: db/sql, for its own instances only',
  ]);
  expect(callers(apart)).toEqual([]);
  const network = { networks: { project: [] } };
  expect(callers({ db: { ...db, ...network }, shop: { ...apart.shop, ...network } })).toEqual([
    'shop',
  ]);
});

test('F3: with `potential`, no rule changes when instances move', () => {
  for (const host of ['d1', 'd2', 'w1'] as const)
    expect(
      rulesOn(host, {
        services: { db, shop },
        settings: declared,
        running: { db: 'd2', shop: 'w2' },
      }),
    ).toEqual(
      rulesOn(host, {
        services: { db, shop },
        settings: declared,
        running: { db: 'd1', shop: 'w1' },
      }),
    );
});

test('F4: a pinned service gets rules only for its own host', () => {
  const pinned = (host: string) => ({
    exclusive: true,
    placement: { policy: 'pinned', hosts: [host] },
  });
  const scene = {
    services: { db: { ...db, ...pinned('d2') }, shop: { ...shop, ...pinned('w1') } },
    settings: declared,
  };
  expect(rulesOn('d2', scene)).toEqual(['N at 10.0.0.4 < d2 w1: db/sql, for shop']);
  expect(rulesOn('d1', scene)).toEqual([]);
});

test('F5: with `actual`, a rule exists only where the instance runs, for the hosts of its callers', () => {
  const scene = {
    services: { db, shop },
    settings: { ...declared, hosts: 'actual' },
    running: { db: 'd2', shop: 'w2' },
  } as const;
  expect(rulesOn('d2', scene)).toEqual(['N at 10.0.0.4 < d2 w2: db/sql, for shop']);
  expect(rulesOn('d1', scene)).toEqual([]);
});

test('sites: load balancers open their ports and can reach the service, and all members can reach a cluster-wide port', () => {
  const sites = {
    'a.example.com': { service: 'shop' },
    'b.example.com': { service: 'shop', tls: 'off', allow: ['192.0.2.0/24'] },
    ':5432': { service: 'db', allow: ['10.0.0.0/8'] },
  };
  const scene = {
    services: { db, shop, wiki: { ...fixed({ host: 8080, reach: 'cluster' }), role: 'data' } },
    sites,
    settings: declared,
  };
  expect(rulesOn('l1', scene)).toEqual([
    '5432 < members 10.0.0.0/8: site :5432',
    '80 < everybody: site a.example.com and 1 more',
    '443 < everybody: site a.example.com',
    '8080 at 10.0.0.5 < everybody: wiki/http, its published port',
  ]);
  expect(rulesOn('w1', scene)).toContain(
    'N at 10.0.0.1 < l1 w1 w2: shop/http, for load balancers l1',
  );
  expect(rulesOn('d1', scene)).toContain('N at 10.0.0.3 < members: wiki/http');
});

test('F6: a host rule overrides a role rule, which overrides a rule for all hosts', () => {
  const reported = (scope: string, from: PortSetting['from']): PortSetting => ({
    scope,
    from,
    protocol: 'tcp',
    first: 9100,
    last: 9100,
  });
  const ports = [
    reported('all', true),
    reported('role web', ['10.0.0.0/8']),
    reported('host w2', false),
  ];
  const on = (host: Name) =>
    firewallOn(host, { services: {}, settings: { ports } }).hostPorts.map(({ from, askedBy }) => [
      from,
      askedBy,
    ]);
  expect([on('d1'), on('w1'), on('w2')]).toEqual([
    [[true, 'allowed for all hosts']],
    [[['10.0.0.0/8'], 'allowed for role web']],
    [[false, 'closed for this host']],
  ]);
});

test('requires the firewall feature level, renders no firewall below it, and ignores invalid settings', () => {
  const doc = new MemoryDocument();
  expect(
    levelOfPuts([{ object: 'settings', pointer: '/firewall/policy', value: 'closed' }], doc)?.level,
  ).toBe(firewallLevel);
  expect(renderFirewall({ document: { needs: firewallLevel - 1 } } as RenderContext)).toEqual({});
  const leaves = {
    '/firewall/policy': 'shut',
    '/firewall/ports/all/0~1tcp': true,
    '/firewall/ports/all/80': true,
    '/firewall/ports/all/90-80~1tcp': true,
    '/firewall/ports/all/81~1tcp': ['10.0.0.1 accept'],
    '/firewall/ports/all/82~1tcp': [],
    '/firewall/ports/some/83~1tcp': true,
  };
  expect(readFirewallSettings(new Map(Object.entries(leaves)))).toBeUndefined();
});
