/** Recognizes a reverse proxy, and checks its flags, variables and files against what Trellis understands. */
import { posix } from 'node:path';
import type { ProxyKind } from '../../crdt/compose/proxies/proxy-facts.ts';
import { anyOf, notIn } from '../../crdt/compose/proxies/route.ts';
import { flagSettings } from '../../crdt/compose/proxies/traefik-settings.ts';
import { filesAt } from './container-files.ts';
import { envOf, publicPortOf, type Container } from './originals.ts';
import { traefikConfig, type ProxyConfig } from './traefik-config.ts';

export function proxyKindOf(container: Container): ProxyKind | undefined {
  const { Path, Args, Config } = container;
  const isOfficial =
    Path === '/entrypoint.sh' && Config.Labels['org.opencontainers.image.title'] === 'Traefik';
  if (posix.basename(Path) === 'traefik' || (isOfficial && /^(-|traefik$)/.test(Args[0] ?? '')))
    return 'traefik';
  if (posix.basename(Path) === 'caddy' && Args[0] === 'docker-proxy') return 'caddy-docker-proxy';
  return Path === '/app/docker-entrypoint.sh' && Args.join(' ') === 'forego start -r'
    ? 'nginx-proxy'
    : undefined;
}

export async function proxyConfig(proxy: Container): Promise<ProxyConfig> {
  const kind = proxyKindOf(proxy);
  if (kind === undefined)
    return {
      facts: {},
      unknown: ['a program other than Traefik, caddy-docker-proxy and nginx-proxy'],
    };
  if (kind === 'traefik') return await traefikConfig(proxy);
  const config = kind === 'nginx-proxy' ? await nginxConfig(proxy) : caddyConfig(proxy);
  // Port 80 is enough for nginx-proxy without certificates.
  const needed = config.facts.certificates?.length === 0 ? ['80'] : ['80', '443'];
  const closed = needed.filter((port) => publicPortOf(proxy, port) !== port);
  return {
    ...config,
    unknown: [...config.unknown, ...closed.map((port) => `no public port ${port}`)],
  };
}

const knownToCaddy = anyOf(
  '(ingress-networks|polling-interval|event-throttle-interval|log-level|log-format|no-scope|process-caddyfile|proxy-service-tasks|version)=.*',
  'mode=standalone',
  'label-prefix=caddy',
);

/** Other variables act only through placeholders in labels, which are not translated. */
function caddyConfig(proxy: Container): ProxyConfig {
  const variables = [...envOf(proxy)].filter(([name, value]) => {
    const flag = name
      .replace(/^CADDY_(DOCKER_)?/, '')
      .toLowerCase()
      .replaceAll('_', '-');
    return name.startsWith('CADDY_') && !knownToCaddy.test(`${flag}=${value}`);
  });
  const flags = notIn(knownToCaddy, flagSettings(proxy.Args)).map((name) => `--${name}`);
  return {
    facts: { kind: 'caddy-docker-proxy' },
    unknown: [...flags, ...variables.map(([name]) => name)],
  };
}

const nginxVariables = anyOf(
  String.raw`(PATH|TZ|\w+_(VERSION|RELEASE)|DOCKER_HOST|DEFAULT_(HOST|EMAIL)|DHPARAM_\w+|LOG_\w+|DISABLE_ACCESS_LOGS)=.*`,
  '(ENABLE_(IPV6|HTTP2|HTTP3)|HSTS|SSL_POLICY|RESOLVERS|TRUST_DOWNSTREAM_PROXY|SHA1_UPSTREAM_NAME|ACME_HTTP_CHALLENGE_LOCATION)=.*',
  'HTTPS_METHOD=(redirect|noredirect|nohttp)',
  'HTTP_PORT=80',
  'HTTPS_PORT=443',
);
const nginxMounts = anyOf(
  String.raw`/etc/nginx/(certs|conf\.d|dhparam|htpasswd|vhost\.d)(/.*)?`,
  String.raw`/(tmp|var/run)/docker\.sock|/etc/(localtime|timezone|acme\.sh)|/(usr/share/nginx/html|var/log)(/.*)?`,
);
/** The files of the image, the generated configuration, and certificates other than those that verify clients. */
const nginxFiles = anyOf(
  String.raw`(nginx|fastcgi|network_internal|conf\.d/default)\.conf|mime\.types|\w+_params|koi-\w+|win-utf|modules`,
  String.raw`dhparam/.*|certs/(?!(.*\.)?ca\.crt$).*`,
);
const nginxDirectives = anyOf(
  String.raw`(client_(max_body_size|body_\w+)|(proxy_(connect|read|send)|send|keepalive)_timeout|proxy_(request_)?buffer\w*|gzip\w*|server_tokens|add_header)\s[^{}]*`,
  '',
);
const challengeBlock = /location \^~ \/\.well-known\/acme-challenge\/ \{[^{}]*\}/;

async function nginxConfig(proxy: Container): Promise<ProxyConfig> {
  const files = await filesAt(proxy, '/etc/nginx');
  const unknownFiles = [...files].filter(([path, content]) => {
    if (nginxFiles.test(posix.relative('/etc/nginx', path))) return false;
    if (content === null || /^\/etc\/nginx\/(certs|htpasswd|proxy\.conf)/.test(path)) return true;
    const directives = content
      .replaceAll(/^[ \t]*#.*|(?<=;) *#.*/gm, '')
      .replace(challengeBlock, '')
      .split(';');
    return !directives.every((one) => nginxDirectives.test(one.trim()));
  });
  const certificates = [...files.keys()].flatMap(
    (path) => /^\/etc\/nginx\/certs\/([^/]+)\.crt$/.exec(path)?.[1] ?? [],
  );
  return {
    facts: { kind: 'nginx-proxy', certificates },
    unknown: [
      ...notIn(nginxVariables, envOf(proxy)),
      ...proxy.Mounts.flatMap(({ Destination }) =>
        nginxMounts.test(Destination) ? [] : `mount ${Destination}`,
      ),
      ...unknownFiles.map(([path]) => `file ${path}`),
    ],
  };
}
