/**
 * Runs inside a test host. For each configuration, it starts Traefik as a container, translates the projects as
 * `trellis adopt` does, and sends the same requests to Traefik and then to haproxy. It prints the outcomes as JSON.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { objectsIn } from '../../../crdt/compose/export/objects.ts';
import { entriesOf } from '../../../crdt/compose/nodes.ts';
import { FileErrors, parseTree } from '../../../crdt/file/file-tree.ts';
import { readObject } from '../../../crdt/kinds/object.ts';
import {
  composeLabel,
  docker,
  inspectContainers,
  type Container,
} from '../../../plugins/adopt/originals.ts';
import {
  factsOf,
  findProxy,
  obstaclesTo,
  type Proxy as FoundProxy,
} from '../../../plugins/adopt/proxy.ts';
import { Control } from '../../../plugins/sites/host/control.ts';
import { computeFingerprint, draftFiles } from '../../../plugins/sites/host/draft.ts';
import { validateFiles } from '../../../plugins/sites/host/generations.ts';
import { buildTlsFiles } from '../../../plugins/sites/host/tls-files.ts';
import {
  desiredSite,
  poolKey,
  withAuthBackends,
} from '../../../plugins/sites/plan/render-balancer.ts';
import { resolveSites, type ResolvedSite } from '../../../plugins/sites/schema/resolve.ts';
import { eventually } from '../../await.ts';
import { read } from '../../unit/compose/project.ts';
import { candidate } from '../balancer/haproxy.ts';
import { authPort, Generator, restrictingProxies, usualProxies } from './generated.ts';
import type { Labels, Project, Proxy, Request } from './generated.ts';

export interface Outcome {
  readonly proxy: string;
  readonly project: Project;
  readonly refusals: readonly string[];
  /** What each request has reached: a service's port with the `Authorization` header that it got, or null. */
  readonly answers: readonly { request: Request; traefik: string | null; trellis: string | null }[];
}

const [directory, traefik, seed, hash] = process.argv.slice(2) as [string, string, string, string];
const generator = await Generator.create(Number(seed), hash);
const projects = generator.projects(15);
const requests = new Map(
  projects.map((one) => [one, generator.requests(one, one.twist === '' ? 100 : 40)]),
);
const pem = execFileSync(
  'openssl',
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=test'.split(
    ' ',
  ),
  { encoding: 'utf8', stdio: 'pipe' },
);

const labelFlags = (labels: Labels): string[] =>
  Object.entries(labels).map((one) => `--label=${one.join('=')}`);

/** The containers share the host's network, so that this process can answer on their ports. */
async function startProjects(): Promise<void> {
  const ports = [
    authPort,
    ...projects.flatMap((_, index) => [10_000 + 2 * index, 10_001 + 2 * index]),
  ];
  for (const port of ports)
    http
      .createServer(({ headers }, response) => {
        if (port === authPort) response.statusCode = headers.cookie === 'session=valid' ? 200 : 401;
        else response.setHeader('reached', `${port} ${headers.authorization ?? 'none'}`);
        response.end();
      })
      .listen(port);
  const start = (project: string, service: string, labels: Labels): Promise<string> => {
    const compose = {
      'com.docker.compose.project': project,
      'com.docker.compose.service': service,
    };
    return docker(
      'run',
      '-d',
      '--network=host',
      `--name=${project}-${service}`,
      ...labelFlags({ ...labels, ...compose }),
      'box',
    );
  };
  for (const { name, services, neighbor } of projects)
    await Promise.all([
      ...Object.entries(services).map(([service, labels]) => start(name, service, labels)),
      neighbor &&
        start(`beside-${name}`, 'other', {
          zone: 'public',
          'traefik.http.services.none.loadbalancer.server.port': '1',
          ...neighbor,
        }),
    ]);
}

function staticFile({ form, settings }: Proxy): string {
  const entries = Object.entries(settings).map(([name, value]) => ({
    path: name.split('.'),
    value: name.endsWith('.tls') ? {} : /^(true|false)$/.test(value) ? value === 'true' : value,
  }));
  const tree: Record<string, unknown> = {};
  for (const { path, value } of entries)
    path.slice(0, -1).reduce((node, key) => (node[key] ??= {}) as typeof tree, tree)[path.at(-1)!] =
      value;
  if (form === 'yml') return stringify(tree);
  return [...Map.groupBy(entries, ({ path }) => path.slice(0, -1).join('.'))]
    .map(
      ([table, own]) =>
        `[${table}]\n${own.map(({ path, value }) => `  ${path.at(-1)} = ${JSON.stringify(value)} # comment\n`).join('')}`,
    )
    .join('');
}

async function createTraefik(proxy: Proxy, home: string): Promise<void> {
  const { form, settings, address = '0.0.0.0', labels = {}, dynamic = {} } = proxy;
  writeFileSync(join(home, 'dynamic.yml'), stringify(dynamic));
  if (form === 'yml' || form === 'toml')
    writeFileSync(join(home, `traefik.${form}`), staticFile(proxy));
  const entries = Object.entries(settings);
  const mounts = [
    `${traefik}:/bin/traefik`,
    '/lib:/lib',
    '/lib64:/lib64',
    `${home}:/config`,
    `${home}:/etc/traefik`,
  ];
  await docker(
    'create',
    '--name=traefik',
    `-p${address}:80:80`,
    `-p${address}:443:443`,
    '-p127.0.0.1:8080:8080',
    ...['host.docker.internal', 'sso'].map((name) => `--add-host=${name}:host-gateway`),
    ...[...mounts, `${process.env['DOCKER_HOST']!.slice(7)}:/var/run/docker.sock`].map(
      (mount) => `-v${mount}:ro`,
    ),
    ...labelFlags({
      zone: 'public',
      'traefik.http.services.traefik.loadbalancer.server.port': '1',
      ...labels,
    }),
    ...(form === 'variables'
      ? entries.map(
          ([name, value]) => `-eTRAEFIK_${name.replaceAll('.', '_').toUpperCase()}=${value}`,
        )
      : []),
    'box',
    'traefik',
    // Traefik ignores flags if it finds a file.
    ...(form === 'flags'
      ? entries.map((one) => `--${one.join('=')}`)
      : form === 'variables'
        ? []
        : ['--providers.docker.exposedbydefault=true']),
  );
}

async function startTraefik({ dynamic }: Proxy): Promise<void> {
  await docker('start', 'traefik');
  await eventually(
    async () => {
      const text = await (await fetch('http://127.0.0.1:8080/api/rawdata')).text();
      return text.includes('@docker') && (dynamic === undefined || text.includes('@file'));
    },
    { withinMs: 60_000, what: 'Traefik has read the labels' },
  );
}

/** Returns the sites of a project, or why there are none. */
function translate({ name, services }: Project, proxy: FoundProxy, all: readonly Container[]) {
  const own = all.filter((one) => composeLabel(one, 'project') === name);
  const routing = { proxy, own, others: all.filter((one) => !own.includes(one)) };
  const obstacles = obstaclesTo(routing, { declared: [], existing: [], hasDnsValidation: false });
  if (obstacles.length > 0) return { refusals: obstacles, sites: [] };
  const file = {
    name,
    'x-trellis': { sitesFromLabels: true, proxy: factsOf(routing) },
    services: Object.fromEntries(
      Object.entries({ ...services, sso: {} }).map(([key, labels]) => [
        key,
        { image: 'box', labels },
      ]),
    ),
  };
  const made = read(JSON.stringify(file).replaceAll('$', () => '$$'));
  if (made.errors.length > 0) return { refusals: made.errors, sites: [] };
  const errors = new FileErrors(name);
  const sites = entriesOf(parseTree(JSON.stringify(made.sites ?? {}), errors)!).map((entry) =>
    readObject('site', entry.key, entry, errors),
  );
  const objects = objectsIn(JSON.stringify({ services: made.services }));
  return {
    refusals: [],
    sites: resolveSites({ sites, services: objects.services, hosts: [], roles: [] } as never),
  };
}

async function startHaproxy(
  resolved: readonly ResolvedSite[],
  home: string,
): Promise<AsyncDisposable> {
  const ports = new Map(
    withAuthBackends(resolved).map((one) => [poolKey(one)!, one.port!.container]),
  );
  const sites = resolved.map((one) => desiredSite(one, new Set(ports.keys())));
  const pools = [...ports].map(([key, number]) => ({
    key,
    number,
    isExclusive: false,
    drainMs: 0,
    check: null,
    candidates: [candidate(1)],
  }));
  const control = new Control(home);
  const input = {
    balancer: { sites, pools, trust: [] },
    machine: {
      socket: control.socket,
      release: 206,
      hasIpv6: false,
      user: null,
      caPem: undefined,
      taken: new Set<number>(),
    },
    program: '',
    secure: buildTlsFiles(sites, { pem: () => pem, thumbprint: null, isHere: () => false }),
    adopted: null,
  };
  const refusal = await validateFiles(
    join(home, 'files'),
    draftFiles(input, computeFingerprint(input)),
  );
  if (refusal !== null) throw new Error(refusal);
  const child = spawn(
    'haproxy',
    ['-db', '-q', '-n', '500', '-C', join(home, 'files'), '-f', 'haproxy.cfg'],
    { stdio: 'ignore' },
  );
  const ended = once(child, 'exit');
  await eventually(() => control.running(), { withinMs: 30_000, what: 'haproxy responds' });
  return {
    [Symbol.asyncDispose]: async () => {
      child.kill('SIGKILL');
      await ended;
    },
  };
}

async function sendAll(project: Project): Promise<(string | null)[]> {
  const agents = [
    new http.Agent({ keepAlive: true }),
    new https.Agent({ keepAlive: true, rejectUnauthorized: false }),
  ];
  const send = ({ host, path, method, isSecure, from, headers }: Request) =>
    new Promise<http.IncomingHttpHeaders>((resolve) => {
      const options = {
        host: '10.99.0.1',
        path,
        method,
        localAddress: from,
        agent: agents[Number(isSecure)]!,
        servername: host.toLowerCase().replace(/(:\d+|\.)$/, ''),
        headers: { ...headers, host },
      };
      (isSecure ? https : http)
        .request(options, (response) =>
          response.resume().on('end', () => resolve(response.headers)),
        )
        .on('error', () => resolve({}))
        .end();
    });
  const reached: (string | null)[] = [];
  for (const request of requests.get(project)!) {
    const [first, host] = [await send(request), request.host.replace(/:\d+$/, '')];
    // Over HTTPS, `redirectScheme` only sends a client to the same URL without the port, which is no refusal.
    const isPortRemoved =
      request.isSecure && host !== request.host && first.location?.startsWith(`https://${host}/`);
    const last = isPortRemoved === true ? await send({ ...request, host }) : first;
    reached.push(last['reached']?.toString() ?? null);
  }
  for (const agent of agents) agent.destroy();
  return reached;
}

async function compare(proxy: Proxy, home: string): Promise<Outcome[]> {
  mkdirSync(home);
  await createTraefik(proxy, home);
  const all = await inspectContainers();
  const found = (await findProxy(all))!;
  const translated = projects.map((project) => ({ project, ...translate(project, found, all) }));
  const send = () =>
    Promise.all(
      translated.map(async ({ project, sites }) =>
        sites.length > 0 ? await sendAll(project) : [],
      ),
    );
  const sites = translated.flatMap((one) => one.sites);
  if (sites.length > 0) await startTraefik(proxy);
  const ofTraefik = await send();
  await docker('rm', '-f', 'traefik');
  await using _ = sites.length > 0 ? await startHaproxy(sites, home) : null;
  const ofTrellis = await send();
  return translated.map(({ project, refusals }, index) => ({
    proxy: proxy.title,
    project,
    refusals,
    answers: ofTrellis[index]!.map((trellis, at) => ({
      request: requests.get(project)![at]!,
      traefik: ofTraefik[index]![at]!,
      trellis,
    })),
  }));
}

await startProjects();
const outcomes: Outcome[] = [];
for (const [index, proxy] of [...usualProxies, ...restrictingProxies].entries())
  outcomes.push(...(await compare(proxy, join(directory, `proxy-${index}`))));
process.stdout.write(JSON.stringify(outcomes), () => process.exit());
