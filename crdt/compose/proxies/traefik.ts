/** Reads the labels of Traefik's Docker provider. */
import type { ProxyFacts } from './proxy-facts.ts';
import { anyOf, itemsIn, notIn, type Route, type Settings, type Target } from './route.ts';
import {
  boolean,
  duration,
  isTrue,
  middlewareOptions,
  middlewaresOf,
} from './traefik-middlewares.ts';
import { sitesOf } from './traefik-rules.ts';

/** Traefik reads only these labels, and ignores the whole container if one of them is invalid. */
const readNames = /^traefik\.(enable|docker|http|tcp|udp|tls)/i;
const known = anyOf(
  String.raw`traefik\.(enable=${boolean}|docker\.network=.*|docker\.lbswarm=${boolean})`,
  ...[
    '(rule|entrypoints|middlewares|service)=[^]*',
    String.raw`priority=\d{1,9}`,
    'rulesyntax=v[23]',
    'tls=(true|false)',
    String.raw`tls\.(certresolver|domains\[\d+\]\.(main|sans))=.*`,
  ].map((option) => String.raw`traefik\.http\.routers\.[\w-]+\.${option}`),
  ...[
    String.raw`server\.(port=\d+|scheme=(https?|h2c))`,
    'passhostheader=true',
    String.raw`(healthcheck\.(interval|timeout)|responseforwarding\.flushinterval)=${duration}`,
    String.raw`(healthcheck\.path|sticky\.cookie\.name)=.*`,
    String.raw`sticky(\.cookie(\.secure|\.httponly)?)?=true`,
  ].map((option) => String.raw`traefik\.http\.services\.[\w-]+\.loadbalancer\.${option}`),
  ...middlewareOptions.map((option) => String.raw`traefik\.http\.middlewares\.[\w-]+\.${option}`),
);

export function isEnabled(labels: Settings, byDefault: boolean): boolean {
  const value = [...labels].find(([key]) => key.toLowerCase() === 'traefik.enable')?.[1];
  return value === undefined ? byDefault : isTrue(value);
}

/** Option names ignore case. The root, and references to a router, service or middleware do not. */
function normalized(labels: Settings): readonly (readonly [string, string])[] {
  return [...labels].flatMap(([key, value]) => {
    const parts = key
      .split('.')
      .map((part, at) => (at === 0 || at === 3 ? part : part.toLowerCase()));
    return readNames.test(key) ? [[parts.join('.'), value] as const] : [];
  });
}

/** Returns the options of each router, service or middleware, by a name such as `http.routers.web`. */
function definitionsIn(labels: Settings): ReadonlyMap<string, Settings> {
  const found = new Map<string, Map<string, string>>();
  for (const [key, value] of normalized(labels)) {
    const [, name, option] = /^traefik\.(\w+\.\w+\.[^.]+)\.(.+)/.exec(key) ?? [];
    if (name !== undefined) found.set(name, (found.get(name) ?? new Map()).set(option, value));
  }
  return found;
}

function unknownLabels(labels: Settings): string[] {
  const all = normalized(labels);
  // Traefik merges names that differ only in case.
  const spellings = Map.groupBy(all, ([key]) => key.toLowerCase().split('.', 4).join('.'));
  const ambiguous = [...spellings.values()].flatMap((same) => {
    const keys = same.map(([key]) => key);
    const names = new Set(keys.map((key) => key.split('.')[3]));
    return names.size > 1 || new Set(keys).size < keys.length ? keys : [];
  });
  return [...new Set([...notIn(known, all), ...ambiguous])].map((key) => `label ${key}`);
}

/** Whether Traefik makes a router for the container from its `defaultRule`. */
export function usesDefaultRule(
  { labels }: Target,
  { exposedByDefault = true }: ProxyFacts,
): boolean {
  const routers = [...definitionsIn(labels)].filter(([name]) => name.includes('.routers.'));
  const hasRules = routers.length > 0 && routers.every(([, options]) => options.get('rule'));
  return isEnabled(labels, exposedByDefault) && !hasRules;
}

export function traefikRoutes(
  target: Target,
  others: readonly Target[],
  facts: ProxyFacts,
): Route[] {
  const { exposedByDefault = true } = facts;
  if (!isEnabled(target.labels, exposedByDefault)) return [];
  const own = definitionsIn(target.labels);
  const foreign = others
    .filter(({ labels }) => isEnabled(labels, exposedByDefault))
    .map(({ labels }) => definitionsIn(labels));
  const shared = (name: string): Settings[] => foreign.flatMap((all) => all.get(name) ?? []);
  const assumption =
    facts.exposedByDefault !== undefined || isEnabled(target.labels, false)
      ? undefined
      : 'without traefik.enable=true, which Traefik may require; add that label, or set `x-trellis.proxy.exposedByDefault`';
  const context = { own, shared, facts, unknown: unknownLabels(target.labels) };
  const routes = [...own].flatMap(([name, options]): Route[] => {
    const [protocol, kind, router] = name.split('.');
    const [id, rule] = [`router ${router} of ${target.name}`, options.get('rule')];
    if (kind !== 'routers' || (protocol !== 'udp' && !rule)) return [];
    if (protocol === 'http') return httpRoutes(id, name, context);
    // TCP routers come before all HTTP routers of their entry point.
    const isShared = protocol === 'tcp' && rolesOf(options, facts).length > 0;
    return sitesOf(rule ?? '', undefined).map(({ domains }) => ({
      id,
      site: `${protocol} router ${router}`,
      domains: isShared ? domains : [],
      priority: Infinity,
      isPlainHttp: false,
      untranslated: [],
    }));
  });
  const legacy = facts.kind === undefined ? frontendRoutes(target) : [];
  return [...routes, ...legacy].map((route) => ({ ...route, assumption }));
}

interface Context {
  readonly own: ReadonlyMap<string, Settings>;
  /** Returns the definitions that other containers have under a name. */
  readonly shared: (name: string) => readonly Settings[];
  readonly facts: ProxyFacts;
  readonly unknown: readonly string[];
}

/** Without facts, only the usual names of entry points count as public. */
function rolesOf(router: Settings, { entryPoints, defaultEntryPoints }: ProxyFacts): string[] {
  const named = itemsIn(router.get('entrypoints'));
  if (entryPoints !== undefined) {
    const used = named.length > 0 ? named : (defaultEntryPoints ?? Object.keys(entryPoints));
    return Object.entries(entryPoints).flatMap(([name, role]) => (used.includes(name) ? role : []));
  }
  return (named.length > 0 ? named : ['web', 'websecure']).flatMap((name) => {
    if (/^(web|http)$/i.test(name)) return ['http', 'https'];
    return /^(web|https?)(-?secured?)?$/i.test(name) ? 'tls' : [];
  });
}

function httpRoutes(id: string, name: string, context: Context): Route[] {
  const { own, shared, facts, unknown } = context;
  const router = own.get(name)!;
  const rule = router.get('rule')!;
  const roles = rolesOf(router, facts);
  const hasTls = [...router].some(([key, value]) => key.startsWith('tls') && value !== 'false');
  const isSecure = roles.includes('tls') || (hasTls && roles.includes('https'));
  const isPlain = !hasTls && roles.includes('http');
  if (
    !isSecure &&
    !isPlain &&
    !hasTls &&
    roles.length > 0 &&
    roles.every((role) => role === 'redirect')
  )
    return [];
  const backend = backendOf(router.get('service'), context);
  const problems = [
    ...unknown,
    ...backend.untranslated,
    ...(isSecure || isPlain ? [] : [`entry point ${router.get('entrypoints') ?? 'by default'}`]),
    ...(shared(name).length > 0 ? [`${name}, which another container also defines`] : []),
  ];
  const optionsOf = (middleware: string): Settings => {
    const key = `http.middlewares.${middleware}`;
    const all = [own.get(key) ?? [], shared(key)].flat();
    const texts = new Set(
      all.map((options) => JSON.stringify([...options].map(String).toSorted())),
    );
    return texts.size === 1 ? all[0]! : new Map();
  };
  return sitesOf(rule, router.get('rulesyntax') ?? facts.ruleSyntax).map((place) => {
    const fields = middlewaresOf(
      router.get('middlewares'),
      optionsOf,
      place.site.replace(/^[^/]*/, ''),
    );
    const isPlainHttp = isPlain && !isSecure;
    const loop =
      isPlainHttp && fields.isRedirect === true ? ['a redirect without an HTTPS router'] : [];
    return {
      id,
      ...place,
      ...backend,
      ...fields,
      isPlainHttp,
      isHttpsOnly: !isPlain,
      isObstacle: router.get('service')?.endsWith('@internal') === true,
      // A router that no public entry point has takes no requests from the others.
      priority: roles.length === 0 ? -1 : Number(router.get('priority')) || rule.length,
      untranslated: [...problems, ...fields.untranslated, ...loop],
    };
  });
}

/** A site can only stand for a service that leads to the labeled container alone. */
function backendOf(
  reference: string | undefined,
  { own, shared }: Context,
): Pick<Route, 'port' | 'protocol' | 'untranslated'> {
  const services = [...own.keys()].filter((name) => name.startsWith('http.services.'));
  if (!reference && services.length === 0) return { untranslated: [] };
  if (!reference && services.length > 1)
    return { untranslated: ['several services for one router'] };
  const name = reference
    ? `http.services.${reference.replace(/@(docker|swarm)$/, '')}`
    : services[0]!;
  const options = own.get(name);
  const isOwn = options !== undefined && shared(name).length === 0;
  return {
    port: options?.get('loadbalancer.server.port'),
    protocol: options?.get('loadbalancer.server.scheme'),
    untranslated: isOwn
      ? []
      : [`service ${name.split('.')[2]}, which may lead to another container`],
  };
}

const knownInVersion1 = anyOf(
  String.raw`traefik\.(enable|backend|docker\.network)=.*`,
  String.raw`traefik\.([^.]+\.)?(port=\d+|frontend\.rule=.*)`,
);

/** Reads the rules of Traefik 1, such as `Host:a.example.com,b.example.com;PathPrefix:/api`. */
function frontendRoutes({ name, labels }: Target): Route[] {
  const all = [...labels].filter(
    ([key]) => key.startsWith('traefik.') && !/^traefik\.(http|tcp)\./.test(key),
  );
  return all.flatMap(([key, rule]) => {
    const [, prefix] = /^(traefik\.(?:[^.]+\.)?)frontend\.rule$/.exec(key) ?? [];
    if (prefix === undefined) return [];
    const [, hosts, paths] = /^Host:([^;:]+)(?:; ?PathPrefix:([^;:]+))?$/.exec(rule) ?? [];
    const sites = itemsIn(hosts).flatMap((host) =>
      (paths ? itemsIn(paths) : ['']).map((path) => host + path),
    );
    return (sites.length > 0 ? sites : [`rule ${rule}`]).map((site) => ({
      id: `label ${key} of ${name}`,
      site,
      priority: rule.length,
      port: labels.get(`${prefix}port`),
      isPlainHttp: false,
      untranslated: notIn(knownInVersion1, all),
    }));
  });
}
