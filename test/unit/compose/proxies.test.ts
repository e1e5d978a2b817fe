/** Tests Compose files that were written for another reverse proxy. */
import { expect, test } from 'vitest';
import { service } from './project.ts';

const labels = (...lines: string[]): string => `labels: ${JSON.stringify(lines)}`;
const router = 'traefik.http.routers.web';
const backend = 'traefik.http.services.web.loadbalancer.server';

function commands(fields: string): string[] {
  const { hints, errors, warnings } = service(fields);
  expect([...errors, ...warnings]).toEqual([]);
  return hints.map(
    (hint) =>
      /`trellis site add (.*?)`/.exec(hint)?.[1]?.replace(' --service my-shop1-a', '') ?? '',
  );
}

test.each([
  [
    labels(
      `${router}.rule=Host(\`a.test\`) || Host(\`b.test\`) && PathPrefix(\`/api\`)`,
      `${backend}.port=8080`,
    ),
    ['a.test --port 8080', 'b.test/api --port 8080'],
  ],
  [
    labels(`${router}.rule=(Host(\`a.test\`) || Host(\`b.test\`)) && PathPrefix(\`/x\`)`),
    ['a.test/x', 'b.test/x'],
  ],
  [labels(`${router}.rule=Host(\`a.test\`)`, `${router}.entryPoints=web`), ['a.test --tls off']],
  [
    labels(
      `${router}.rule=Host(\`a.test\`)`,
      `${router}.entrypoints=web`,
      `${router}2.rule=Host(\`a.test\`)`,
      `${router}2.tls.certresolver=le`,
    ),
    ['a.test'],
  ],
  [
    labels(
      `${router}.rule=Host(\`a.test\`)`,
      `${router}.middlewares=lan`,
      'traefik.http.middlewares.lan.ipallowlist.sourcerange=10.0.0.0/8, 192.0.2.0/24',
    ),
    ['a.test --allow 10.0.0.0/8 --allow 192.0.2.0/24'],
  ],
  [labels(`${router}.rule=Host(\`a.test\`)`, 'traefik.enable=false'), []],
  [labels(`${router}.rule=Host(\`a.test\`) && !PathPrefix(\`/admin\`)`), ['--help']],
  [labels(`${router}.rule=Host(\`a.test;reboot\`)`), ['--help']],
  [
    labels('traefik.frontend.rule=Host:a.test,b.test', 'traefik.port=80'),
    ['a.test --port 80', 'b.test --port 80'],
  ],
  [
    'environment: { VIRTUAL_HOST: "a.test,*.b.test" }',
    ['a.test --tls off', "'*.b.test' --tls off"],
  ],
  [
    'environment: { VIRTUAL_HOST: a.test, VIRTUAL_PATH: /x/, VIRTUAL_PORT: 81, LETSENCRYPT_HOST: a.test }',
    ['a.test/x --port 81'],
  ],
  [
    labels('caddy=a.test, http://b.test', 'caddy.reverse_proxy={{upstreams 3000}}'),
    ['a.test --port 3000', 'b.test --port 3000 --tls off'],
  ],
  [
    labels(
      'caddy_0=a.test',
      'caddy_0.handle=/api/*',
      'caddy_0.handle.0_reverse_proxy={{upstreams}}',
    ),
    ['a.test/api --port 80'],
  ],
])('translates %s to site commands', (fields, expected) => {
  expect(commands(fields)).toEqual(expected);
});

test('names an unexposed port and untranslated settings in the hint', () => {
  const fields = labels(
    `${router}.rule=Host(\`a.test\`)`,
    `${router}.middlewares=sso@file`,
    `${backend}.port=81`,
  );
  expect(service(fields).hints).toEqual([
    expect.stringMatching(/^4: .* --port 81`; the command does not cover middleware sso@file$/),
  ]);
});

test.each([
  labels(
    `${router}.rule=Host(\`a.test\`) && PathPrefix(\`/x\`)`,
    `${router}.middlewares=cut`,
    'traefik.http.middlewares.cut.stripprefix.prefixes=/x',
    `${backend}.port=81`,
    `${backend}.scheme=h2c`,
  ),
  labels(
    'caddy=a.test',
    'caddy.handle_path=/x/*',
    'caddy.handle_path.0_reverse_proxy={{upstreams h2c 81}}',
  ),
  'environment: [VIRTUAL_HOST=a.test, VIRTUAL_PATH=/x/, VIRTUAL_DEST=/, VIRTUAL_PORT=81, VIRTUAL_PROTO=grpc, CERT_NAME=a]',
])('keeps the protocol and prefix stripping of %s', (fields) => {
  expect(commands(fields)).toEqual(['a.test/x --port 81 --protocol h2c --strip-prefix']);
  expect(service(fields).hints[0]).not.toContain('does not cover');
});
