/** Extracts the routes that a Compose file declares for Traefik, caddy-docker-proxy or nginx-proxy. */

/** A route that a Compose file declares for another reverse proxy, expressed as options of `trellis site add`. */
export interface Route {
  /** `DOMAIN` or `DOMAIN/path`, as written in the file. */
  readonly site: string;
  /** The container port, or undefined if the proxy detects it automatically. */
  readonly port: string | undefined;
  readonly isPlainHttp: boolean;
  readonly allow?: readonly string[];
  /** The protocol that the service speaks. Defaults to HTTP. */
  readonly protocol?: string | undefined;
  readonly isPrefixStripped?: boolean;
  /** Traefik prefers the matching route with the highest priority, whatever its path. */
  readonly priority?: number;
  readonly basicAuth?: readonly string[];
  readonly forwardAuth?: string;
  readonly authHeaders?: readonly string[];
  /** The untranslated settings that cannot restrict access. */
  readonly harmless?: readonly string[];
  /** Settings of the route that a site does not reproduce. */
  readonly untranslated: readonly string[];
}

/** The labels or the environment variables of a service. */
type Settings = ReadonlyMap<string, string>;

function itemsIn(text: string | undefined): string[] {
  return (text ?? '').split(/[\s,]+/).filter((item) => item !== '');
}

export function caddyRoutes(labels: Settings): Route[] {
  return [...labels].flatMap(([block, addresses]) => {
    // A name in parentheses defines a snippet.
    if (!/^caddy(_\d+)?$/.test(block) || addresses.startsWith('(')) return [];
    const directives = [...labels]
      .filter(([name]) => name.startsWith(`${block}.`))
      .map(([name, value]) => [name.slice(block.length + 1), value] as const);
    const isProxy = (name: string): boolean => /(^|\.)(\d+_)?reverse_proxy(_\d+)?$/.test(name);
    const auth = caddyAuth(new Map(directives));
    const others = directives.flatMap(([name]) =>
      isProxy(name) || auth.used.includes(name) || /^(\d+_)?handle(_path)?(_\d+)?$/.test(name)
        ? []
        : [name.split('.')[0] ?? ''],
    );
    return directives
      .filter(([name]) => isProxy(name))
      .flatMap(([name, value]) => {
        // The path matcher is the first argument of the directive, or of a `handle` block around it.
        const around = labels.get(`${block}.${name.replace(/\.?[^.]+$/, '')}`) ?? '';
        const [matcher = ''] = [value, around].flatMap((text) => /^[/@]\S*/.exec(text) ?? []);
        const scheme = /\b(https|h2c)\b/.exec(value)?.[1];
        return itemsIn(addresses).map((address) => ({
          site: address.replace(/:(80|443)$/, '') + matcher.replace(/\*$/, ''),
          port:
            /\b(\d{1,5}) ?(?:\}\})?$/.exec(value.trim())?.[1] ??
            (scheme === 'https' ? '443' : '80'),
          isPlainHttp: /^http:\/\/|:80$/.test(address),
          untranslated: [...new Set(others)],
          harmless: [
            'encode',
            'header',
            'log',
            ...(directives.some(([key]) => key.includes('client_auth')) ? [] : ['tls']),
          ],
          ...auth.fields,
          protocol: scheme,
          isPrefixStripped: /^(\d+_)?handle_path/.test(name),
        }));
      });
  });
}

/** Translates the authentication that covers a whole Caddy site. With a matcher, it stays untranslated. */
function caddyAuth(directives: Settings): { used: readonly string[]; fields: Partial<Route> } {
  const forward = ['forward_auth', 'forward_auth.uri', 'forward_auth.copy_headers'];
  const [upstream = '', uri, headers] = forward.map((name) => directives.get(name));
  if (uri !== undefined && /^(http:\/\/)?[\w.:-]+$/.test(upstream)) {
    const forwardAuth = `http://${upstream.replace('http://', '')}${uri}`;
    return { used: forward, fields: { forwardAuth, authHeaders: itemsIn(headers) } };
  }
  const used = [...directives.keys()].filter((name) => /^basic_?auth\.[^.]+$/.test(name));
  const basicAuth = used.map((name) => `${name.split('.')[1]}:${directives.get(name)}`);
  return { used, fields: used.length === 0 ? {} : { basicAuth } };
}

const protocols: Readonly<Record<string, string>> = {
  http: 'http',
  https: 'https',
  grpc: 'h2c',
  grpcs: 'https',
};

export function nginxProxyRoutes(env: Settings): Route[] {
  const isSet = (name: string): boolean => (env.get(name) ?? '') !== '';
  if (isSet('VIRTUAL_HOST_MULTIPORTS'))
    return [{ ...unknownRoute, site: 'VIRTUAL_HOST_MULTIPORTS' }];
  const protocol = env.get('VIRTUAL_PROTO') || 'http';
  const destination = env.get('VIRTUAL_DEST') ?? '';
  const untranslated = [
    ...(Object.hasOwn(protocols, protocol) ? [] : ['VIRTUAL_PROTO']),
    ...(['', '/'].includes(destination) ? [] : ['VIRTUAL_DEST']),
    ...(env.get('NETWORK_ACCESS') === 'internal' ? ['NETWORK_ACCESS (use --allow)'] : []),
  ];
  return itemsIn(env.get('VIRTUAL_HOST')).map((host) => ({
    site: host + (env.get('VIRTUAL_PATH') ?? ''),
    port: env.get('VIRTUAL_PORT') || undefined,
    isPlainHttp: !['LETSENCRYPT_HOST', 'ACME_HOST', 'CERT_NAME'].some(isSet),
    protocol: Object.hasOwn(protocols, protocol) ? protocols[protocol] : undefined,
    isPrefixStripped: destination === '/',
    untranslated,
  }));
}

export function traefikRoutes(written: Settings): Route[] {
  const labels = new Map([...written].map(([name, value]) => [name.toLowerCase(), value]));
  if (labels.get('traefik.enable')?.toLowerCase() === 'false') return [];
  return [...labels].flatMap(([name, rule]) => {
    const [, kind, router] = /^traefik\.(http|tcp|udp)\.routers\.([^.]+)\.rule$/.exec(name) ?? [];
    if (kind === 'http') return httpRoutes(labels, `traefik.http.routers.${router}`, rule);
    if (kind !== undefined) return [{ ...unknownRoute, site: `${kind} router ${router}` }];
    const [, segment] = /^(traefik\.(?:[^.]+\.)?)frontend\.rule$/.exec(name) ?? [];
    return segment === undefined ? [] : frontendRoutes(labels, segment, rule);
  });
}

const unknownRoute = { port: undefined, isPlainHttp: false, untranslated: [] } as const;

function httpRoutes(labels: Settings, router: string, rule: string): Route[] {
  const service = labels.get(`${router}.service`)?.toLowerCase();
  // Skip Traefik's own dashboard.
  if (service?.endsWith('@internal') === true) return [];
  const backend = (setting: string): string | undefined =>
    [...labels].find(([name]) => {
      const [, of, own] =
        /^traefik\.http\.services\.([^.]+)\.loadbalancer\.server\.(\w+)$/.exec(name) ?? [];
      return own === setting && (service === undefined || of === service.replace(/@docker$/, ''));
    })?.[1];
  const hasTls = [...labels].some(
    ([name, value]) => name.startsWith(`${router}.tls`) && value !== 'false',
  );
  const entryPoints = itemsIn(labels.get(`${router}.entrypoints`));
  const route = {
    port: backend('port'),
    // Assume plain HTTP only for Traefik entry points named `web` or `http`. Others may have TLS enabled in Traefik's
    // static configuration, which is not visible here.
    isPlainHttp:
      !hasTls && entryPoints.length > 0 && entryPoints.every((name) => /^(web|http)$/.test(name)),
    protocol: backend('scheme'),
    priority: Number(labels.get(`${router}.priority`)) || rule.length,
  };
  return sitesOf(rule).map((site) => ({ ...route, ...middlewaresOf(labels, router, site), site }));
}

const harmlessMiddlewares = ['buffering', 'compress', 'headers', 'ratelimit', 'retry'];
const middlewaresMax = 100;

function middlewaresOf(
  labels: Settings,
  router: string,
  site: string,
): Partial<Route> & Pick<Route, 'untranslated'> {
  const path = site.replace(/^[^/]*/, '');
  let found: Partial<Route> = {};
  const [untranslated, harmless] = [routerRestrictions(labels, router), [] as string[]];
  const names = itemsIn(labels.get(`${router}.middlewares`));
  for (const name of names) {
    const own = `traefik.http.middlewares.${name.toLowerCase().replace(/@(docker|swarm)$/, '')}.`;
    const keys = [...labels.keys()].flatMap((key) =>
      key.startsWith(own) ? key.slice(own.length) : [],
    );
    const fields = middlewareFields(keys, (key) => labels.get(own + key), path);
    if (keys.includes('chain.middlewares') && names.length < middlewaresMax)
      names.push(...itemsIn(labels.get(`${own}chain.middlewares`)));
    else if (fields !== null && Object.keys(fields).every((key) => !(key in found)))
      found = { ...found, ...fields };
    else untranslated.push(`middleware ${name}`);
    if (harmlessMiddlewares.includes(keys[0]?.split('.')[0] ?? ''))
      harmless.push(`middleware ${name}`);
  }
  return { ...found, untranslated, harmless };
}

/** Translates one middleware, given the names and values of its options. */
function middlewareFields(
  keys: readonly string[],
  option: (key: string) => string | undefined,
  path: string,
): Partial<Route> | null {
  // These decide where the client's address and identity come from.
  if (keys.some((key) => /ipstrategy|headerfield|headersregex|usersfile/.test(key))) return null;
  const ranges = option('ipallowlist.sourcerange') ?? option('ipwhitelist.sourcerange');
  const [users, forwardAuth] = [option('basicauth.users'), option('forwardauth.address')];
  if (ranges) return { allow: itemsIn(ranges) };
  if (users) return { basicAuth: itemsIn(users) };
  if (forwardAuth) {
    const lists = keys.filter((key) => key.startsWith('forwardauth.authresponseheaders'));
    return { forwardAuth, authHeaders: lists.flatMap((key) => itemsIn(option(key))) };
  }
  if (itemsIn(option('stripprefix.prefixes')).includes(path)) return { isPrefixStripped: true };
  // Trellis already redirects to HTTPS for every site that has a certificate.
  return option('redirectscheme.scheme') === 'https' ? {} : null;
}

/** TLS options can require a client certificate, and another entry point can be a private port. */
function routerRestrictions(labels: Settings, router: string): string[] {
  const entryPoints = itemsIn(labels.get(`${router}.entrypoints`));
  const isPublic = entryPoints.some((name) => /^(web|https?)(-?secured?)?$/i.test(name));
  return [
    ...(labels.has(`${router}.tls.options`) ? ['tls.options'] : []),
    ...(isPublic ? [] : entryPoints.map((name) => `entry point ${name}`)),
  ];
}

/**
 * Converts a Traefik rule of `Host` and `PathPrefix` matchers to site names (`DOMAIN` or `DOMAIN/path`). Any other rule
 * is returned as 'rule …', which the caller reports as having no equivalent.
 */
function sitesOf(rule: string): string[] {
  const matchers = [...rule.matchAll(/(!?\w+)\(([^()]*)\)/g)];
  const valuesOf = (matcher: string, text: string): string[] =>
    [...text.matchAll(new RegExp(`\\b${matcher}\\(([^()]*)\\)`, 'g'))].flatMap(([, list]) =>
      itemsIn(list?.replaceAll(/[`"]/g, '')),
    );
  const isSimple =
    !rule.includes('!') && matchers.every(([, name]) => name === 'Host' || name === 'PathPrefix');
  const sites = alternativesOf(rule).map((part) => {
    const paths = valuesOf('PathPrefix', part);
    return valuesOf('Host', part).flatMap((host) =>
      paths.length === 0 ? [host] : paths.map((path) => host + path),
    );
  });
  return isSimple && sites.every((some) => some.length > 0) ? sites.flat() : [`rule ${rule}`];
}

function alternativesOf(rule: string): string[] {
  const parts = [''];
  let depth = 0;
  for (const piece of rule.split(/(\|\||[()])/)) {
    depth += Number(piece === '(') - Number(piece === ')');
    if (piece === '||' && depth === 0) parts.push('');
    else parts[parts.length - 1] += piece;
  }
  return parts;
}

/** Parses a Traefik 1 rule such as `Host:a.example.com,b.example.com;PathPrefix:/api`. */
function frontendRoutes(labels: Settings, prefix: string, rule: string): Route[] {
  const matchers = new Map(
    rule.split(';').map((part) => [part.split(':')[0]?.trim(), itemsIn(part.split(':')[1])]),
  );
  const [hosts = [], paths = ['']] = [matchers.get('Host'), matchers.get('PathPrefix')];
  if (hosts.length === 0 || matchers.size > (matchers.has('PathPrefix') ? 2 : 1))
    return [{ ...unknownRoute, site: `rule ${rule}` }];
  const untranslated = [...labels.keys()].filter(
    (name) => name.startsWith(`${prefix}frontend.`) && !name.endsWith('.rule'),
  );
  const route = { port: labels.get(`${prefix}port`), isPlainHttp: false, untranslated };
  return hosts.flatMap((host) => paths.map((path) => ({ ...route, site: host + path })));
}

/** Whether the arguments, variables or mount points of a proxy add access rules that no route's labels show. */
export function hasGlobalRules(settings: readonly string[]): boolean {
  return settings.some((text) =>
    /entrypoints\S*(middlewares|tls.options)|\/etc\/nginx\/htpasswd/i.test(text),
  );
}
