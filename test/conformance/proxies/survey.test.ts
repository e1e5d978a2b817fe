/**
 * What `trellis adopt` concludes from the containers of a real engine. They are only created, with the commands,
 * variables and files of each proxy's image, and have none of its programs.
 */
import { lchownSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { composeProjects, docker, inspectContainers } from '../../../plugins/adopt/originals.ts';
import { factsOf, findProxy, obstaclesTo } from '../../../plugins/adopt/proxy.ts';
import { assertTrustedLinks } from '../../../plugins/adopt/trusted-paths.ts';
import { createTestHost, importBusybox, type TestHost } from '../docker/engine.ts';

let host: TestHost;
let count = 0;

beforeAll(async () => {
  host = await createTestHost('survey');
  await host.startEngine();
  await importBusybox(host, 'box');
  process.env['DOCKER_HOST'] = `unix://${host.socket}`;
}, 120_000);

afterAll(() => host?.destroy());

async function create(...args: string[]): Promise<string> {
  const id = (await docker('create', ...args)).trim();
  onTestFinished(async () => {
    await docker('rm', id);
  });
  return id;
}

const proxies = {
  traefik: [
    '--entrypoint=/entrypoint.sh',
    '-lorg.opencontainers.image.title=Traefik',
    'box',
    'traefik',
  ],
  nginx: [
    '--entrypoint=/app/docker-entrypoint.sh',
    '-eNGINX_VERSION=1',
    'box',
    'forego',
    'start',
    '-r',
  ],
  caddy: ['--entrypoint=/bin/caddy', '-eCADDY_INGRESS_NETWORKS=caddy', 'box', 'docker-proxy'],
  other: ['box', 'nginx'],
};
const application = [
  '--name=web',
  '--expose=81',
  '-eVIRTUAL_HOST=a.test',
  '-lcaddy=a.test',
  '-lcaddy.reverse_proxy={{upstreams}}',
  '-ltraefik.enable=true',
  '-ltraefik.http.routers.a.rule=Host(`a.test`)',
  '-ltraefik.http.routers.a.tls=true',
];

async function survey(
  kind: keyof typeof proxies,
  files: Record<string, string>,
  ...options: string[]
) {
  const id = await create('-p80:80', '-p443:443', ...options, ...proxies[kind]);
  const root = join(host.dir, `files-${++count}`);
  mkdirSync(root);
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, text);
  }
  await docker('cp', `${root}/.`, `${id}:/`);
  await create(...application, 'box');
  const all = await inspectContainers();
  const proxy = (await findProxy(all))!;
  const routing = { proxy, own: all.filter(({ Id }) => Id !== id), others: [proxy.container] };
  const obstacles = (hasDnsValidation = false) =>
    obstaclesTo(routing, { declared: [], existing: [], hasDnsValidation }).join();
  return { facts: factsOf(routing), obstacles };
}

const traefikYaml = `api: { dashboard: true }
log: { level: INFO }
entryPoints:
  http:
    address: ':80'
    http: { redirections: { entryPoint: { to: https, scheme: https } } }
  https: { address: ':443' }
serversTransport: { insecureSkipVerify: true }
providers:
  docker:
    endpoint: unix:///var/run/docker.sock
    exposedByDefault: false
  file: { directory: /rules }
certificatesResolvers:
  le:
    acme:
      email: ann@a.test
      storage: acme.json
`;

test('a usual traefik.yml is understood, and its DNS challenge needs one in Trellis', async () => {
  const { facts, obstacles } = await survey('traefik', {
    '/traefik.yml': `${traefikYaml}      dnsChallenge: { provider: cloudflare }`,
    '/rules/tls.toml':
      '[[tls.certificates]]\ncertFile = "/a.crt"\n[tls.options.default]\ncipherSuites = [\n"A",\n"B"\n]',
  });
  expect(facts).toMatchObject({
    exposedByDefault: false,
    entryPoints: { http: 'redirect', https: 'https' },
    ports: { web: 81 },
  });
  expect([obstacles(), obstacles(true)]).toEqual([expect.stringContaining('acme.dnsSecret'), '']);
});

test('a usual nginx-proxy is understood, with the certificates that it finds', async () => {
  const { facts, obstacles } = await survey('nginx', {
    '/etc/nginx/nginx.conf': 'http {}',
    '/etc/nginx/conf.d/default.conf': 'server {}',
    '/etc/nginx/conf.d/uploads.conf': 'client_max_body_size 1g; # for photos\nserver_tokens off;',
    '/etc/nginx/vhost.d/default':
      '## Start\nlocation ^~ /.well-known/acme-challenge/ {\n allow all;\n}\n## End\n',
    '/etc/nginx/certs/a.test.crt': '',
  });
  expect([obstacles(), facts]).toEqual([
    '',
    { kind: 'nginx-proxy', certificates: ['a.test'], ports: { web: 81 } },
  ]);
});

test('a usual caddy-docker-proxy is understood', async () => {
  expect((await survey('caddy', {}, '-lcaddy.email=ann@a.test')).obstacles()).toBe('');
});

test.each<[string, keyof typeof proxies, Record<string, string>, ...string[]]>([
  ['file /etc/nginx/certs/ca.crt', 'nginx', { '/etc/nginx/certs/ca.crt': '' }],
  ['file /etc/nginx/certs/a.test.ca.crt', 'nginx', { '/etc/nginx/certs/a.test.ca.crt': '' }],
  [
    'file /etc/nginx/conf.d/lan.conf',
    'nginx',
    { '/etc/nginx/conf.d/lan.conf': 'if ($bad) { return 403; }' },
  ],
  ['file /etc/nginx/htpasswd/a.test', 'nginx', { '/etc/nginx/htpasswd/a.test': '' }],
  ['mount /app/nginx.tmpl', 'nginx', {}, '-v/app/nginx.tmpl'],
  ['ENABLE_PROXY_PROTOCOL', 'nginx', {}, '-eENABLE_PROXY_PROTOCOL=true'],
  ['CADDY_DOCKER_CADDYFILE_PATH', 'caddy', {}, '-eCADDY_DOCKER_CADDYFILE_PATH=/Caddyfile'],
  ['label caddy.acme_dns', 'caddy', {}, '-lcaddy.acme_dns=cloudflare'],
  ['shares no network', 'caddy', {}, '--network=none'],
  [
    'file /rules/a.yml',
    'traefik',
    { '/traefik.yml': traefikYaml, '/rules/a.yml': '{{ env "RULES" }}' },
  ],
  [
    'file /traefik.toml',
    'traefik',
    { '/traefik.toml': 'entryPoints = { web = { address = ":80" } }' },
  ],
  [
    'defaultRule gives',
    'traefik',
    {
      '/traefik.yml': traefikYaml.replace(
        'exposedByDefault: false',
        'defaultRule: Host(`{{ .Name }}.test`)',
      ),
    },
  ],
  ['a program other than', 'other', {}],
])('refuses by name: %s', async (text, kind, files, ...options) => {
  expect((await survey(kind, files, ...options)).obstacles()).toContain(text);
});

test('the labels of an image neither join a project nor name its files', async () => {
  const claims = [
    'project=shop',
    'oneoff=False',
    'config-hash=1',
    'project.environment_file=/etc/shadow',
  ];
  const flags = (labels: string[]) => labels.map((label) => `-lcom.docker.compose.${label}`);
  const template = (await docker('create', ...flags(claims), 'box')).trim();
  await docker('commit', template, 'claiming');
  await docker('rm', template);
  await create('claiming');
  const id = await create(...flags(['project=shop', 'oneoff=False', 'config-hash=2']), 'claiming');
  const members = composeProjects(await inspectContainers()).get('shop')!;
  expect(members.map(({ Id }) => Id)).toEqual([id]);
  expect(Object.values(members[0]!.Config.Labels)).not.toContain('/etc/shadow');
});

test("a user's link to a file of root is refused", () => {
  const link = join(host.dir, '.env');
  symlinkSync('/etc/passwd', link);
  assertTrustedLinks(link, []);
  lchownSync(link, 1_000, 1_000);
  expect(() => assertTrustedLinks(link, [])).toThrow('another user');
});
