/** Generates Traefik configurations, labeled projects and requests from a seed. */
import * as fc from 'fast-check';

export type Labels = Record<string, string>;

export interface Project {
  readonly name: string;
  readonly twist: string;
  readonly services: Record<string, Labels>;
  /** The labels of a container of another project. */
  neighbor?: Labels;
}

export interface Request {
  readonly host: string;
  readonly path: string;
  readonly method: string;
  readonly isSecure: boolean;
  readonly from: string;
  readonly headers: Labels;
}

export interface Proxy {
  readonly title: string;
  readonly form: 'flags' | 'variables' | 'yml' | 'toml';
  readonly settings: Labels;
  readonly address?: string;
  readonly labels?: Labels;
  readonly dynamic?: object;
}

export const authPort = 9_000;
const [routers, services, middlewares] = ['routers', 'services', 'middlewares'].map(
  (kind) => `traefik.http.${kind}`,
);

const usual = {
  'api.insecure': 'true',
  'global.checkNewVersion': 'false',
  'providers.providersThrottleDuration': '1ms',
  'providers.docker.exposedByDefault': 'false',
  'entryPoints.web.address': ':80',
  'entryPoints.websecure.address': ':443',
  'entryPoints.lan.address': ':8000',
};
const tls = { 'entryPoints.websecure.http.tls': 'true' };
const withFile = { ...usual, 'providers.file.filename': '/config/dynamic.yml' };
const closed = {
  http: { middlewares: { closed: { ipAllowList: { sourceRange: ['192.0.2.1'] } } } },
};

/** Setups from Traefik's documentation and from tutorials. */
export const usualProxies: readonly Proxy[] = [
  { title: 'flags', form: 'flags', settings: usual },
  {
    title: 'variables',
    form: 'variables',
    settings: { ...usual, ...tls, 'providers.docker.exposedByDefault': 'true' },
  },
  {
    title: 'redirection',
    form: 'yml',
    settings: {
      ...withFile,
      ...tls,
      'entryPoints.web.http.redirections.entryPoint.to': 'websecure',
    },
    dynamic: { ...closed, tls: { options: { default: { minVersion: 'VersionTLS12' } } } },
  },
  {
    title: 'catch-all redirect',
    form: 'toml',
    settings: {
      ...usual,
      'entryPoints.websecure.asDefault': 'true',
      'providers.docker.constraints': 'Label(`zone`, `public`)',
    },
    labels: {
      'traefik.enable': 'true',
      [`${routers}.all.rule`]: 'HostRegexp(`.+`)',
      [`${routers}.all.priority`]: '1000',
      [`${routers}.all.entrypoints`]: 'web',
      [`${routers}.all.middlewares`]: 'https',
      [`${middlewares}.https.redirectscheme.scheme`]: 'https',
    },
  },
];

/** Each of these restricts every project. */
export const restrictingProxies: readonly Proxy[] = [
  { title: 'loopback', form: 'flags', settings: usual, address: '127.0.0.1' },
  {
    title: 'entry point middleware',
    form: 'variables',
    settings: { ...withFile, 'entryPoints.web.http.middlewares': 'closed@file' },
    dynamic: closed,
  },
  {
    title: 'client certificates',
    form: 'yml',
    settings: withFile,
    dynamic: {
      tls: { options: { default: { clientAuth: { clientAuthType: 'RequireAnyClientCert' } } } },
    },
  },
  {
    title: 'file router',
    form: 'toml',
    settings: withFile,
    dynamic: {
      http: {
        routers: {
          admin: { rule: 'PathPrefix(`/admin`)', priority: 999, service: 'noop@internal' },
        },
      },
    },
  },
  {
    title: 'constraint',
    form: 'flags',
    settings: { ...usual, 'providers.docker.constraints': '!Label(`zone`, `public`)' },
  },
];

/** The router, service and middlewares of `web` all have the project's name `n`. */
type Twist = (web: Labels, n: string, project: Project) => unknown;

const set =
  (labels: (n: string) => Labels): Twist =>
  (web, n) =>
    Object.assign(web, labels(n));
const router = (option: string, value: (n: string) => string): Twist =>
  set((n) => ({ [`${routers}.${n}.${option}`]: value(n) }));
const middleware = (options: Labels, suffix = ''): Twist =>
  set((n) => ({
    [`${routers}.${n}.middlewares`]: `${n}-x${suffix}`,
    ...Object.fromEntries(
      Object.entries(options).map(([key, value]) => [`${middlewares}.${n}-x.${key}`, value]),
    ),
  }));
const neighbor =
  (labels: (n: string) => Labels): Twist =>
  (_, n, project) => {
    project.neighbor = { 'traefik.enable': 'true', ...labels(n) };
  };
const rival = (rule: (n: string) => string, priority = '0'): Twist =>
  neighbor((n) =>
    Object.fromEntries(
      ['plain', 'secure'].flatMap((kind) => [
        [`${routers}.${n}-${kind}.rule`, rule(n)],
        [`${routers}.${n}-${kind}.priority`, priority],
        [`${routers}.${n}-${kind}.tls`, String(kind === 'secure')],
      ]),
    ),
  );
const host = (n: string): string => `Host(\`${n}.test\`)`;

const twists: Readonly<Record<string, Twist>> = {
  'no enable label': (web) => delete web['traefik.enable'],
  'enable=0': set(() => ({ 'traefik.enable': '0' })),
  'enable=yes': set(() => ({ 'traefik.enable': 'yes' })),
  'outside the constraint': set(() => ({ zone: 'private' })),
  'uppercase root': set(() => ({ 'Traefik.docker.network': 'host' })),
  'uppercase options': set((n) => ({
    [`traefik.HTTP.Routers.${n}.Middlewares`]: `${n}-x`,
    [`${middlewares}.${n}-x.IPAllowList.SourceRange`]: '10.99.0.2',
  })),
  'uppercase reference': set((n) => ({
    [`${routers}.${n}.middlewares`]: `${n}-X`,
    [`${middlewares}.${n}-x.compress`]: 'true',
  })),
  'misspelled option': router('middleware', () => 'auth'),
  'private entry point': router('entrypoints', () => 'lan'),
  'TLS on port 80': set((n) => ({
    [`${routers}.${n}.entrypoints`]: 'web',
    [`${routers}.${n}.tls`]: 'true',
  })),
  'high priority': router('priority', () => '500'),
  'two domains': router(
    'rule',
    (n) => `${host(n)} || Host(\`www.${n}.test\`) || Host(\`old.${n}.test\`)`,
  ),
  'list of domains': router('rule', (n) => `Host(\`${n}.test\`, \`www.${n}.test\`)`),
  'both domains at once': router('rule', (n) => `${host(n)} && Host(\`www.${n}.test\`)`),
  'two prefixes at once': router(
    'rule',
    (n) => `${host(n)} && PathPrefix(\`/app\`) && PathPrefix(\`/admin\`)`,
  ),
  'only a prefix': router(
    'rule',
    (n) => `${host(n)} && (PathPrefix(\`/app\`) || PathPrefix(\`/api/\`))`,
  ),
  negation: router('rule', (n) => `${host(n)} && !PathPrefix(\`/admin\`)`),
  method: router('rule', (n) => `${host(n)} && Method(\`GET\`)`),
  'server URL': (web, n) => {
    web[`${services}.${n}.loadbalancer.server.url`] = `http://sso:${authPort}`;
  },
  'login gateway': (web, n, project) => {
    web[`${routers}.${n}.service`] = `${n}-gate`;
    project.neighbor = {
      'traefik.enable': 'true',
      [`${services}.${n}-gate.loadbalancer.server.port`]: String(authPort),
    };
  },
  'allowed hosts': middleware({ 'headers.allowedhosts': 'other.test' }),
  'response headers': middleware(
    { 'headers.stsSeconds': '60', 'headers.frameDeny': 'true' },
    '@docker',
  ),
  'file middleware': middleware({}, '@file'),
  'address strategy': middleware({
    'ipallowlist.sourcerange': '10.99.0.2',
    'ipallowlist.ipstrategy.depth': '1',
  }),
  'redirect alone': middleware({ 'redirectscheme.scheme': 'https' }),
  dashboard: set((n) => ({
    [`${routers}.${n}-d.rule`]: `${host(n)} && PathPrefix(\`/app\`)`,
    [`${routers}.${n}-d.service`]: 'noop@internal',
  })),
  'neighbor with a path': rival((n) => `${host(n)} && PathPrefix(\`/app\`)`),
  'neighbor with a priority': rival(host, '900'),
  'neighbor with an expression': rival((n) => `${host(n)} && PathRegexp(\`x$\`)`),
  'neighbor as a fallback': rival(host, '1'),
  'neighbor with the same router': neighbor((n) => ({
    [`${routers}.${n}.rule`]: `Host(\`other.${n}.test\`)`,
  })),
  'neighbor with TCP': neighbor((n) => ({
    [`traefik.tcp.routers.${n}.rule`]: `HostSNI(\`${n}.test\`)`,
    [`traefik.tcp.routers.${n}.tls.passthrough`]: 'true',
    [`traefik.tcp.services.${n}.loadbalancer.server.port`]: '1',
  })),
};

export class Generator {
  readonly #numbers: number[];
  readonly #hash: string;

  /** `hash` is that of the password 'right'. */
  static async create(seed: number, hash: string): Promise<Generator> {
    return new Generator(await fc.sample(fc.noBias(fc.nat()), { seed, numRuns: 50_000 }), hash);
  }

  private constructor(numbers: number[], hash: string) {
    this.#numbers = numbers;
    this.#hash = hash;
  }

  #pick<T>(...choices: readonly T[]): T {
    return choices[this.#numbers.pop()! % choices.length]!;
  }

  /** Returns one project for each twist, and `plainCount` without one. */
  projects(plainCount: number): readonly Project[] {
    const names = [...Object.keys(twists), ...Array.from({ length: plainCount }, () => '')];
    return names.map((twist, index) => {
      const [name, port] = [`p${index}`, 10_000 + 2 * index];
      const exposure = this.#pick<Labels>(
        { entrypoints: 'web' },
        { entrypoints: 'websecure', tls: 'true' },
        { entryPoints: 'web,websecure', tls: 'true' },
        { tls: 'true' },
        twist === '' ? { entrypoints: 'websecure' } : { tls: 'true' },
        {},
      );
      const path = this.#pick('/admin', '/admin/', '/api');
      const inner = this.#router(
        `${name}-api`,
        `${host(name)} && PathPrefix(\`${path}\`)`,
        exposure,
        path,
      );
      const backend = (of: string, number: number): Labels => ({
        'traefik.enable': 'true',
        zone: 'public',
        [`${services}.${of}.loadbalancer.server.port`]: String(number),
      });
      const web = {
        ...backend(name, port),
        ...this.#router(name, host(name), exposure, twist === '' ? '/' : null),
      };
      const api = { ...backend(`${name}-api`, port + 1), ...inner };
      const layouts: Project['services'][] = [{ web, api }, { web: { ...web, ...inner } }, { api }];
      const project = {
        name,
        twist,
        services:
          twist === '' || twist === 'high priority'
            ? layouts[twist === '' ? index % 3 : 0]!
            : { web },
      };
      twists[twist]?.(web, name, project);
      if (twist === 'server URL')
        Reflect.deleteProperty(web, `${services}.${name}.loadbalancer.server.port`);
      return project;
    });
  }

  /** Without a `path`, the router gets no middlewares. */
  #router(name: string, rule: string, exposure: Labels, path: string | null): Labels {
    const choices: Labels[] = [
      {},
      {},
      { 'ipallowlist.sourcerange': '10.99.0.2/32, 192.0.2.0/24' },
      { 'basicauth.users': `ann:${this.#hash}` },
      { 'basicauth.users': `ann:${this.#hash}`, 'basicauth.removeheader': 'true' },
      { 'forwardauth.address': `http://sso:${authPort}/check` },
      path === '/' ? { compress: 'true' } : { 'stripprefix.prefixes': path ?? '' },
    ];
    const options = Object.entries(path === null ? {} : this.#pick(...choices));
    const own = { rule, ...exposure, ...(options.length > 0 && { middlewares: name }) };
    return Object.fromEntries([
      ...Object.entries(own).map(([key, value]) => [`${routers}.${name}.${key}`, value]),
      ...options.map(([key, value]) => [`${middlewares}.${name}.${key}`, value]),
    ]);
  }

  requests({ name }: Project, count: number): readonly Request[] {
    const basic = (password: string): string => `Basic ${btoa(`ann:${password}`)}`;
    return Array.from({ length: count }, () => {
      const [word, domain] = [this.#pick('admin', 'admin', 'api', 'app'), `${name}.test`];
      const encoded = `%${word.charCodeAt(0).toString(16)}${word.slice(1)}`;
      const usualPath = this.#pick(
        '/',
        `/${word}`,
        `/${word}/`,
        `/${word}/x?y=1`,
        `/${word}x`,
        `/${word}.php`,
      );
      const oddPath = this.#pick(
        `//${word}`,
        `/a/../${word}/`,
        `/${word}/../x`,
        `/${word}/%2e%2e/x`,
        `/./${word}`,
        `/${encoded}/`,
        `/${word.toUpperCase()}/`,
        `/;x/${word}/`,
        `/${word};x/`,
        `/${word}%2fx`,
        `/%2f${word}/`,
        `/${word}/..%2fx`,
      );
      return {
        host: this.#pick(
          domain,
          domain,
          domain,
          domain,
          domain.toUpperCase(),
          `${domain}:8080`,
          `${domain}.`,
          `www.${domain}`,
        ),
        path: this.#pick(usualPath, usualPath, oddPath),
        method: this.#pick('GET', 'GET', 'POST', 'HEAD', 'OPTIONS', 'DELETE'),
        isSecure: this.#pick(true, false),
        from: this.#pick('10.99.0.2', '10.99.0.3'),
        headers: this.#pick<Labels>(
          {},
          { authorization: basic('right'), cookie: 'session=valid' },
          {
            authorization: basic('wrong'),
            cookie: 'session=forged',
            'x-forwarded-for': '10.99.0.2',
            'x-forwarded-proto': 'https',
          },
        ),
      };
    });
  }
}
