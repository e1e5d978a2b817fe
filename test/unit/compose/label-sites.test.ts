/** With `sitesFromLabels`, a route keeps its access rules or is refused. */
import { expect, test } from 'vitest';
import { withoutNewLimits } from '../../../daemon/compose/older-hosts.ts';
import { read } from './project.ts';

const hash = '$2a$06$Zk0uQ1lS8wq3nV5tY7xB2eJ4hR6mC9pD1fG3kL5oN7sT9vX0zA2cW';
const escaped = hash.replaceAll('$', () => '$$');
const [router, middleware] = ['traefik.http.routers.web', 'traefik.http.middlewares'];
const route = [
  `${router}.rule=Host(\`a.test\`)`,
  'traefik.http.services.web.loadbalancer.server.port=3000',
];
const traefik = (...more: string[]) => [
  ...route,
  `${router}.middlewares=m`,
  ...more.map((one) => `${middleware}.${one}`),
];
const caddy = (...more: string[]) => [
  'caddy=a.test',
  'caddy.reverse_proxy={{upstreams 3000}}',
  ...more,
];

function project(labels: string[], other: object = {}, sites?: object, proxy?: object) {
  const services = {
    web: { image: 'web', labels },
    sso: { image: 'sso', container_name: 'login', ...other },
  };
  return read(
    JSON.stringify({ name: 'p', 'x-trellis': { sitesFromLabels: true, sites, proxy }, services }),
  );
}

test.each([
  [route, {}],
  [
    traefik(`m.basicauth.users=ann:${escaped}`, 'm.basicauth.removeHeader=true'),
    { basicAuth: [`ann:${hash}`] },
  ],
  [
    [
      'traefik.enable=true',
      ...route,
      `${router}.service=web@docker`,
      `${router}.tls.certResolver=le`,
    ],
    {},
  ],
  [
    [
      'caddy=a.test',
      'caddy.reverse_proxy=web:3000',
      'caddy.tls=ann@a.test',
      'caddy_1.email=ann@a.test',
    ],
    {},
  ],
  [
    traefik(`m.basicauth.users=ann:${escaped}`),
    { basicAuth: [`ann:${hash}`], keepAuthorization: true },
  ],
  [
    traefik(
      'm.chain.middlewares=a,b,c',
      'a.ipallowlist.sourcerange=10.0.0.0/8',
      'b.forwardauth.address=http://login:9091/v?rd=x',
      'c.compress=true',
    ),
    { allow: ['10.0.0.0/8'], forwardAuth: 'http://p-sso:9091/v?rd=x' },
  ],
  [
    caddy(
      'caddy.forward_auth=sso:9091',
      'caddy.forward_auth.uri=/v',
      'caddy.forward_auth.copy_headers=X-User X-Team',
    ),
    { forwardAuth: 'http://p-sso:9091/v', authHeaders: ['X-User', 'X-Team'] },
  ],
  [
    caddy(`caddy.basic_auth.ann=${escaped}`, 'caddy.encode=gzip'),
    { basicAuth: [`ann:${hash}`], keepAuthorization: true },
  ],
])('%j becomes a site with its port', (labels, fields) => {
  const { errors, sites, services } = project(labels);
  expect([errors, sites]).toEqual([
    [],
    { 'a.test': { service: 'p-web', port: '3000', ...fields } },
  ]);
  expect(services['p-web']!['ports']).toMatchObject([{ container: 3000 }]);
});

test.each<[string, string[], object?]>([
  ['middleware m', traefik()],
  ['middleware m', traefik('m.digestauth.users=ann:realm:x')],
  ['middleware m', traefik('m.chain.middlewares=m')],
  [
    'middleware b',
    traefik(
      'm.chain.middlewares=a,b',
      'a.forwardauth.address=http://sso',
      'b.forwardauth.address=http://sso/2',
    ),
  ],
  ['basicAuth', traefik('m.basicauth.users=ann:$$apr1$$H6uskkkW$$IgXLP6ewTrSuBkTrqE8wj/')],
  ['forwardAuth', traefik('m.forwardauth.address=https://sso.example.com/')],
  ['forwardAuth', traefik("m.forwardauth.address=http://sso/' if FALSE")],
  ['tls.options', [...route, `${router}.tls.options=mtls@file`]],
  ['entry point lan', [...route, `${router}.entrypoints=lan`]],
  ['without an equivalent', [`${router}.rule=Host(\`a.test\`) && ClientIP(\`10.0.0.1\`)`]],
  [
    'several different routes',
    [...traefik('m.forwardauth.address=http://sso'), `${router}2.rule=Host(\`a.test\`)`],
  ],
  ['other routes', route, { command: '--entrypoints.websecure.http.middlewares=sso@file' }],
  ['label caddy of sso', caddy(), { labels: ['caddy=a.test', `caddy.basic_auth.ann=${escaped}`] }],
  [
    'priority over a.test/api',
    [
      ...traefik('m.forwardauth.address=http://sso'),
      `${router}.priority=999`,
      `${router}2.rule=Host(\`a.test\`) && PathPrefix(\`/api\`)`,
    ],
  ],
  ['traefik.enable=true', route, { labels: ['traefik.enable=true'] }],
  ['traefik.enable=true', route, { command: '--providers.docker.exposedByDefault=false' }],
  [
    'providers.docker.constraints',
    route,
    { environment: ['TRAEFIK_PROVIDERS_DOCKER_CONSTRAINTS=x'] },
  ],
  ['service gate', [...route, `${router}.service=gate`]],
  ['service web', route, { labels: [route[1]] }],
  ['server.url', [route[0]!, 'traefik.http.services.web.loadbalancer.server.url=http://sso']],
  [
    'headers.customrequestheaders.remote-user',
    traefik('m.headers.customrequestheaders.Remote-User='),
  ],
  [
    'middleware m',
    traefik('m.compress=true'),
    { labels: [`${middleware}.m.basicauth.users=ann:${escaped}`] },
  ],
  [
    'a redirect without',
    [...traefik('m.redirectscheme.scheme=https'), `${router}.entrypoints=web`],
  ],
  [
    'traefik.frontend.auth.basic',
    ['traefik.frontend.rule=Host:a.test', 'traefik.frontend.auth.basic=x'],
  ],
  ['upstream sso:4180', ['caddy=a.test', 'caddy.reverse_proxy=sso:4180']],
  ['matcher /health', ['caddy=a.test', 'caddy.reverse_proxy=/health {{upstreams 80}}']],
  ['has handle', caddy('caddy.handle=/admin/*')],
  ['has tls', caddy('caddy.tls=internal')],
  ['caddy.servers', caddy(), { labels: ['caddy.servers.listener_wrappers=x'] }],
  ['NETWORK_ACCESS', [], { environment: { VIRTUAL_HOST: 'a.test', NETWORK_ACCESS: 'internal' } }],
  ['EXTERNAL_HTTP_PORT', [], { environment: { VIRTUAL_HOST: 'a.test', EXTERNAL_HTTP_PORT: '81' } }],
  ['without an equivalent', [], { environment: { VIRTUAL_HOST: '5432' } }],
  ['import', caddy('caddy.import=sso')],
  ['basic_auth', caddy('caddy.basic_auth=/admin/*', `caddy.basic_auth.ann=${escaped}`)],
])('a route is refused for: %s', (text, labels, other) => {
  expect(project(labels, other).errors.join()).toContain(text);
});

test('a declared site replaces its route, and may use the authentication of another project', () => {
  const forwardAuth = 'http://auth-server:9000/check';
  const { errors, sites } = project(
    traefik(),
    {},
    { 'a.test': { service: 'web', port: 3000, forwardAuth } },
  );
  expect([errors, sites]).toEqual([
    [],
    { 'a.test': { service: 'p-web', port: 3000, forwardAuth } },
  ]);
});

test('declaring a protected site does not open a path that its route has priority over', () => {
  const labels = [
    ...traefik(),
    `${router}.priority=999`,
    `${router}2.rule=Host(\`a.test\`) && PathPrefix(\`/api\`)`,
  ];
  expect(project(labels, {}, { 'a.test': { service: 'web' } }).errors.join()).toContain(
    'priority over a.test/api',
  );
});

test('a router without the enable label depends on `exposedByDefault`', () => {
  const behind = (proxy?: object) => project(route, {}, undefined, proxy);
  expect(behind().warnings.join()).toContain('without traefik.enable=true');
  expect(behind({ exposedByDefault: true })).toMatchObject({
    warnings: [],
    sites: { 'a.test': {} },
  });
  expect(behind({ exposedByDefault: false }).sites ?? {}).toEqual({});
  expect(behind({ exposed: false }).errors.join()).toContain('x-trellis.proxy');
});

test.each([
  [['a.b.test'], undefined],
  [['b.test'], undefined],
  [['default'], undefined],
  [['c.test'], 'off'],
])('with the certificates %j, nginx-proxy gives a site tls: %s', (certificates, tls) => {
  const other = { environment: { VIRTUAL_HOST: 'a.b.test', VIRTUAL_ENV: '/venv' } };
  const proxy = { kind: 'nginx-proxy', certificates, ports: { sso: 81 } };
  expect(project(route, other, undefined, proxy).sites).toEqual({
    'a.b.test': { service: 'p-sso', port: '81', tls },
  });
});

test('a path matches as it does in the proxy, and keeps that below level 9 only if its rules need it', () => {
  const path = (name: string, prefix: string) =>
    `${router}${name}.rule=Host(\`a.test\`) && PathPrefix(\`${prefix}\`)`;
  const { sites } = project([
    ...route,
    `${middleware}.m.forwardauth.address=http://sso`,
    `${router}2.middlewares=m`,
    path('2', '/admin'),
    path('3', '/api/'),
  ]);
  expect(sites).toMatchObject({
    'a.test/admin': { pathMatch: 'prefix' },
    'a.test/api': { pathMatch: 'subpaths' },
  });
  const { text, notes } = withoutNewLimits(JSON.stringify({ sites }), 8);
  expect(text.match(/prefix|subpaths/g)).toEqual(['prefix']);
  expect(notes.join()).toContain('level 9`: pathMatch of a.test/api');
});

test('a path without the middleware of its domain stays without it', () => {
  const { sites } = project([
    ...traefik('m.forwardauth.address=http://sso'),
    `${router}2.rule=Host(\`a.test\`) && PathPrefix(\`/hooks\`)`,
  ]);
  expect(sites).toMatchObject({ 'a.test/hooks': { ignoreDomainRules: true } });
});

test('below feature level 10, a path inherits the rules that its file tells it to ignore', () => {
  const text = JSON.stringify({
    sites: { 'a.test/x': { service: 'web', ignoreDomainRules: true } },
  });
  const older = withoutNewLimits(text, 9);
  expect(JSON.parse(older.text)).toEqual({ sites: { 'a.test/x': { service: 'web' } } });
  expect(older.notes.join()).toContain('level 10`: ignoreDomainRules of a.test/x');
  expect(withoutNewLimits(text, 10).text).toBe(text);
});
