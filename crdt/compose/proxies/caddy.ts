/** Reads the labels of caddy-docker-proxy. */
import { anyOf, itemsIn, notIn, type Route, type Settings, type Target } from './route.ts';

const proxyName = /^(?:((?:\d+_)?handle(?:_path)?(?:_\d+)?)\.)?(?:\d+_)?reverse_proxy(?:_\d+)?$/;
const harmless = anyOf(
  String.raw`(\d+_)?(encode|header|log)(_\d+)?(\..*)?=.*`,
  String.raw`tls=[^\s@]+@\S+`,
  String.raw`(\d+_)?reverse_proxy(_\d+)?\.flush_interval=.*`,
);
const harmlessGlobals = anyOf(String.raw`(email|acme_ca|debug|log(\..*)?)=.*`);

export function caddyRoutes({ name, labels }: Target): Route[] {
  const blocks = new Set(
    [...labels.keys()].flatMap((key) => /^caddy(?:_\d+)?(?=\.|$)/.exec(key) ?? []),
  );
  return [...blocks].flatMap((block) => {
    const directives = new Map(
      [...labels].flatMap(([key, value]) =>
        key.startsWith(`${block}.`) ? [[key.slice(block.length + 1), value.trim()] as const] : [],
      ),
    );
    const [id, addresses] = [`label ${block} of ${name}`, itemsIn(labels.get(block))];
    // A name in parentheses defines a snippet, which has no effect without `import`.
    if (addresses[0]?.startsWith('(') === true) return [];
    if (addresses.length > 0) return blockRoutes({ id, name, addresses, directives });
    return notIn(harmlessGlobals, directives).map((option) => ({
      ...obstacle,
      id: `label ${block}.${option} of ${name}`,
      site: `global option ${option}`,
    }));
  });
}

const obstacle = {
  priority: Infinity,
  isObstacle: true,
  isPlainHttp: false,
  untranslated: [],
} as const;

interface Block {
  readonly id: string;
  /** The service that has the labels. */
  readonly name: string;
  readonly addresses: readonly string[];
  readonly directives: Settings;
}

function blockRoutes({ id, name, addresses, directives }: Block): Route[] {
  const proxies = [...directives.keys()].flatMap((key) => proxyOf(key, directives, name) ?? []);
  const auth = authOf(directives);
  const used = [...auth.used, ...proxies.flatMap((one) => one.used)];
  const rest = [...directives].filter(([key]) => !used.includes(key));
  const unknown = notIn(harmless, rest);
  const leftOut = rest.flatMap(([key]) => (unknown.includes(key) ? [] : key.split('.')[0]!));
  return addresses.flatMap((address): Route[] => {
    const domain = address.replace(/^https?:\/\/|:(80|443)$/g, '');
    const isPlainHttp = /^http:\/\/|:80$/.test(address);
    const place = (path: string): string =>
      /^[^/:]+$/.test(domain) ? domain + path : `address ${address}`;
    const rank = domain.includes('*') || domain === '' ? 0 : 10_000;
    const routes = proxies.map(({ path, priority, fields }) => ({
      id: `${id}${path && ` for ${path}`}`,
      site: place(path),
      priority: rank + priority,
      isPlainHttp,
      isHttpsOnly: !isPlainHttp,
      ...auth.fields,
      ...fields,
      untranslated: [...new Set([...fields.untranslated, ...unknown, ...leftOut])],
      harmless: leftOut,
      block: id,
    }));
    // Caddy merges the blocks of an address, so these directives also apply to the routes of other containers.
    const hasRules = auth.used.length + unknown.length > 0;
    const rules = {
      ...obstacle,
      id,
      site: place(''),
      priority: rank + 9_999,
      isPlainHttp,
      block: id,
    };
    return hasRules ? [...routes, rules] : routes;
  });
}

interface Proxy {
  readonly used: readonly string[];
  readonly path: string;
  readonly priority: number;
  readonly fields: Partial<Route> & Pick<Route, 'untranslated'>;
}

/** Reads a `reverse_proxy` directive, alone or in a `handle` block. */
function proxyOf(key: string, directives: Settings, service: string): Proxy | null {
  const [isProxy, handle] = proxyName.exec(key) ?? [];
  if (isProxy === undefined) return null;
  const [, own, upstream = ''] = /^([/@*]\S*\s+)?(.*)$/s.exec(directives.get(key)!)!;
  const matcher = (handle === undefined ? own?.trim() : directives.get(handle)) || '*';
  const [isTemplate, scheme, port] =
    /^\{\{ ?upstreams(?: (https?|h2c))?(?: (\d+))? ?\}\}$/.exec(upstream) ?? [];
  const [, host, named] = /^(?:http:\/\/)?([\w.-]+):(\d+)$/.exec(upstream) ?? [];
  const isPrefix =
    /^(\/[\w.~/-]*)?\*$/.test(matcher) && (handle === undefined || own === undefined);
  const path = isPrefix ? matcher.slice(0, -1) : '';
  return {
    used: [key, handle ?? key],
    path,
    // `handle` comes before `reverse_proxy` in Caddy's order of directives.
    priority: (handle === undefined ? 0 : 1_000) + path.length,
    fields: {
      port: port ?? named ?? (scheme === 'https' ? '443' : '80'),
      protocol: scheme,
      isPrefixStripped: handle?.includes('handle_path') === true,
      untranslated: [
        ...(isTemplate !== undefined || host === service ? [] : [`upstream ${upstream}`]),
        ...(isPrefix ? [] : [`matcher ${own?.trim() ?? matcher}`]),
      ],
    },
  };
}

/** Translates the authentication that covers a whole Caddy site. With a matcher, it stays untranslated. */
function authOf(directives: Settings): { used: readonly string[]; fields: Partial<Route> } {
  const forward = ['forward_auth', 'forward_auth.uri', 'forward_auth.copy_headers'];
  const [upstream = '', uri, headers] = forward.map((name) => directives.get(name));
  if (uri !== undefined && /^(http:\/\/)?[\w.:-]+$/.test(upstream)) {
    const forwardAuth = `http://${upstream.replace('http://', '')}${uri}`;
    return { used: forward, fields: { forwardAuth, authHeaders: itemsIn(headers) } };
  }
  const users = [...directives.keys()].filter((name) => /^basic_?auth\.[^.]+$/.test(name));
  if (users.length === 0) return { used: [], fields: {} };
  const basicAuth = users.map((name) => `${name.split('.')[1]}:${directives.get(name)}`);
  const openers = ['basic_auth', 'basicauth'].filter((name) =>
    /^(\/?\*)?$/.test(directives.get(name) ?? ''),
  );
  return { used: [...users, ...openers], fields: { basicAuth, keepAuthorization: true } };
}
