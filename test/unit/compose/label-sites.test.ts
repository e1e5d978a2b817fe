/** With `sitesFromLabels`, a route keeps its access rules or is refused. */
import { expect, test } from 'vitest';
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

function project(labels: string[], other: object = {}, sites?: object) {
  const services = {
    web: { image: 'web', labels },
    sso: { image: 'sso', container_name: 'login', ...other },
  };
  return read(
    JSON.stringify({ name: 'p', 'x-trellis': { sitesFromLabels: true, sites }, services }),
  );
}

test.each([
  [route, {}],
  [traefik(`m.basicauth.users=ann:${escaped}`), { basicAuth: [`ann:${hash}`] }],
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
  [caddy(`caddy.basic_auth.ann=${escaped}`, 'caddy.encode=gzip'), { basicAuth: [`ann:${hash}`] }],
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
  ['other routes', caddy(), { labels: ['caddy=a.test', `caddy.basic_auth.ann=${escaped}`] }],
  [
    'priority over a.test/api',
    [
      ...traefik('m.forwardauth.address=http://sso'),
      `${router}.priority=999`,
      `${router}2.rule=Host(\`a.test\`) && PathPrefix(\`/api\`)`,
    ],
  ],
  [
    'a.test/admin.php',
    [
      ...route,
      `${middleware}.m.forwardauth.address=http://sso`,
      `${router}2.middlewares=m`,
      `${router}2.rule=Host(\`a.test\`) && PathPrefix(\`/admin\`)`,
    ],
  ],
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
