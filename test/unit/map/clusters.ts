/** Deterministic sample clusters of any size for the map tests. */
import type { MapInput, KnownHost, KnownService } from '../../../daemon/map/input.ts';

export const madeAt = '2026-12-20T14:02:03.456Z';

export function hostOf(name: string, changes: Partial<KnownHost> = {}): KnownHost {
  return {
    name,
    state: 'ready',
    silentSince: null,
    roles: ['web'],
    address: '10.0.1.11',
    meta: {},
    ...changes,
  };
}

export function serviceOf(name: string, changes: Partial<KnownService> = {}): KnownService {
  return {
    name,
    role: 'web',
    condition: 'running',
    desired: 1,
    running: 1,
    on: [],
    hostsMax: 1,
    uses: [],
    storage: null,
    lease: null,
    ...changes,
  };
}

export function knownOf(parts: Partial<MapInput>): MapInput {
  return {
    cluster: 'shop',
    env: 'prod',
    at: madeAt,
    seenBy: 'h1',
    hosts: [],
    services: [],
    storage: [],
    ...parts,
  };
}

export function dead(host: KnownHost): KnownHost {
  return { ...host, state: 'dead', silentSince: '2026-12-20T14:01:57.000Z' };
}

const roles = ['web', 'database', 'mail'];

/** Builds a cluster in which each role has a third of the hosts. Every 13th host is dead and every 17th is drained. */
export function clusterOf(count: number): MapInput {
  const hosts = Array.from({ length: count }, (_, i): KnownHost => {
    const role = roles[i % 3] ?? '';
    const host = hostOf(`${role}-${Math.floor(i / 3) + 1}`, {
      roles: [role],
      address: `10.0.${1 + Math.floor(i / 100)}.${(i % 100) + 11}`,
    });
    if (i % 13 === 5) return dead(host);
    return i % 17 === 7 ? { ...host, state: 'drained' } : host;
  });
  const able = (role: string): string[] =>
    hosts
      .filter((host) => host.state === 'ready' && host.roles.includes(role))
      .map(({ name }) => name);
  const web = able('web');
  const [holder = null, ...next] = able('database');
  const services = [
    serviceOf('site', {
      on: web,
      hostsMax: count,
      desired: web.length,
      running: web.length,
      uses: ['db', 'cache'],
    }),
    serviceOf('cache', { on: web.slice(0, 1) }),
    serviceOf('db', {
      role: 'database',
      on: holder === null ? [] : [holder],
      ...(holder === null ? { running: 0, condition: 'down' as const } : {}),
      storage: 'dbdata',
      lease: { holder, next },
    }),
    serviceOf('smtp', {
      role: 'mail',
      desired: 2,
      hostsMax: 2,
      on: able('mail').slice(0, 2),
      condition: 'failing',
      uses: ['db'],
    }),
  ];
  const others = next.slice(0, 3).map((host, i) => ({ host, hasFiles: true, isInSync: i < 2 }));
  const lease = { holder, next };
  const dbdata = {
    name: 'dbdata',
    role: 'database',
    kind: 'copied' as const,
    activeOn: holder,
    others,
    lease,
  };
  return knownOf({ hosts, services, storage: [dbdata] });
}

/**
 * Awkward names: they contain markup, bidirectional marks, invisible characters or characters missing from the font, or
 * have the maximum length.
 */
export const oddNames = [
  'a</text><script>alert(1)</script>',
  'quote"\'&amp;<!--]]>',
  'turned\u202egnp.exe',
  'nothing\u200bhere',
  'line\nfeed\ttab\u0000null',
  'half\ud83d',
  'Zürich–Łódź',
  '東京第二',
  '(paren) \\ backslash',
  `${'long-'.repeat(12)}one`,
  `${'long-'.repeat(12)}two`,
  'w'.repeat(63),
  `e${'\u0301'.repeat(20)}`,
];

export function oddCluster(): MapInput {
  const hosts = oddNames.map((name, i) =>
    hostOf(name, {
      address: i % 2 === 0 ? '2001:db8:85a3:1234:5678:8a2e:370:7334' : '10.0.1.7',
      meta: { dc: i < 3 ? 'Zürich "1" & <2>' : '東京' },
      roles: i === 3 ? Array.from({ length: 40 }, (_, n) => `role-${n}`) : ['web'],
    }),
  );
  const on = oddNames.slice(0, 4);
  return knownOf({
    hosts,
    services: oddNames.map((name) => serviceOf(name, { on, hostsMax: 4, uses: oddNames.slice(9) })),
  });
}
