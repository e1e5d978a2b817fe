/** Normalizes services from `docker compose config` and from Trellis to one comparable form. */
import { parseDuration, parseSize } from '../../../crdt/durations.ts';
import { renderTemplate } from '../../../crdt/file/templates.ts';

type Texts = Readonly<Record<string, string>>;
type Meaning = Readonly<Record<string, unknown>>;

export interface ComposeConfig {
  readonly services: Readonly<Record<string, ComposeService>>;
  readonly networks: Readonly<Record<string, { readonly internal?: boolean }>>;
}

interface ComposeService {
  readonly [field: string]: unknown;
  readonly command?: readonly string[] | null;
  readonly entrypoint?: readonly string[] | null;
  readonly environment?: Readonly<Record<string, string | null>>;
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>;
  readonly devices?: readonly (string | Texts)[];
  readonly expose?: readonly string[];
  readonly healthcheck?: { test: string[]; disable?: boolean; retries?: number } & Record<
    'interval' | 'timeout' | 'start_period',
    string | undefined
  >;
  readonly networks?: Readonly<
    Record<string, { aliases?: string[]; ipv4_address?: string } | null>
  >;
  readonly ports?: readonly {
    target: number;
    published?: string;
    protocol?: string;
    host_ip?: string;
  }[];
  readonly ulimits?: Readonly<Record<string, number | { soft: number; hard: number }>>;
  readonly volumes?: readonly {
    type: string;
    source?: string;
    target: string;
    read_only?: boolean;
    volume?: { nocopy?: boolean };
  }[];
}

interface TrellisService {
  readonly [field: string]: unknown;
  readonly command?: readonly string[];
  readonly entrypoint?: readonly string[];
  readonly env?: Texts;
  readonly waitFor?: Texts;
  readonly devices?: readonly string[];
  readonly health?: { exec: string[]; retries: number } & Record<
    'interval' | 'timeout' | 'startPeriod',
    string
  >;
  readonly networks?: Readonly<Record<string, readonly string[]>>;
  readonly addresses?: Texts;
  readonly ports?: readonly {
    container: number;
    host?: number;
    protocol?: string;
    reach?: string;
  }[];
  readonly mounts?: Texts;
  readonly hostPaths?: Texts;
  readonly resources?: { cpu?: number; memory?: string };
}

const conditions: Texts = {
  service_started: 'started',
  service_healthy: 'healthy',
  service_completed_successfully: 'done',
};

export function composeMeaning({ services, networks }: ComposeConfig, id: string): Meaning {
  const service = services[id]!;
  const joined = Object.entries(service.networks ?? {});
  return {
    command: service.command ?? [],
    entrypoint: service.entrypoint ?? null,
    env: mapValues(service.environment, (value) => value ?? undefined),
    labels: service['labels'] ?? {},
    user: service['user'],
    flags: ['init', 'read_only', 'tty', 'privileged'].map((name) => service[name] === true),
    waitFor: mapValues(service.depends_on, ({ condition }) => conditions[condition]),
    devices: sorted(
      (service.devices ?? []).map((one) =>
        device(
          typeof one === 'string' ? one : `${one['source']}:${one['target']}:${one['permissions']}`,
        ),
      ),
    ),
    dns: service['dns'] ?? [],
    health: composeHealth(service),
    networks: sorted(
      joined.map(
        ([name, own]) =>
          `${name.replace('_', '-')} ${sorted([id, ...(own?.aliases ?? [])]).join()} ${own?.ipv4_address}`,
      ),
    ),
    isInternal: joined.every(([name]) => networks[name]?.internal === true),
    ports: composePorts(service),
    ulimits: mapValues(service.ulimits, (one) =>
      typeof one === 'number' ? String(one) : `${one.soft}:${one.hard}`,
    ),
    mounts: sorted(
      (service.volumes ?? []).map(
        ({ source = '', target, read_only: isReadOnly = false, volume }) =>
          `${source} ${target} ${isReadOnly} ${volume?.nocopy === true}`,
      ),
    ),
    stopGraceMs: goMs(service['stop_grace_period'] as string | undefined),
    shmSize: Number(service['shm_size'] ?? 0),
    memory: Number(service['mem_limit'] ?? 0),
    // Trellis counts in thousandths of a core.
    cpus: Number(service['cpus'] ?? 0).toFixed(3),
  };
}

export function trellisMeaning(fields: Meaning): Meaning {
  const service = fields as TrellisService;
  const { health, entrypoint } = service;
  const mount = (
    target: string,
    source: string,
    options: readonly string[],
    isNoCopy: boolean,
  ): string => `${source} ${target} ${options.includes('ro')} ${isNoCopy}`;
  return {
    command: (service.command ?? []).map(rendered),
    entrypoint: entrypoint?.join() === '' ? [] : (entrypoint ?? null),
    env: mapValues(service.env, rendered),
    labels: service['labels'] ?? {},
    user: service['user'],
    flags: ['init', 'readOnly', 'tty', 'privileged'].map((name) => service[name] === true),
    waitFor: Object.fromEntries(
      Object.entries(service.waitFor ?? {}).map(([name, state]) => [
        name.slice('p-'.length),
        state,
      ]),
    ),
    devices: sorted((service.devices ?? []).map(device)),
    dns: service['dns'] ?? [],
    health:
      health === undefined
        ? service['imageHealth']
        : [
            health.exec,
            health.retries,
            ...[health.interval, health.timeout, health.startPeriod].map(parseDuration),
          ],
    networks: sorted(
      Object.entries(service.networks ?? {}).map(
        ([name, names]) =>
          `${name.slice('p.'.length)} ${sorted(names).join()} ${service.addresses?.[name]}`,
      ),
    ),
    isInternal: service['internal'] === true,
    ports: withoutCovered(
      (service.ports ?? []).map(
        ({ container, host, protocol = 'tcp', reach }) =>
          `${container}/${protocol}${host === undefined ? '' : ` ${reach} ${host}`}`,
      ),
    ),
    ulimits: service['ulimits'] ?? {},
    mounts: sorted([
      ...Object.entries(service.mounts ?? {}).map(([target, text]) => {
        const [part = '', ...options] = text.split(/[:,]/);
        return mount(
          target,
          /^volumes\/(.*)/.exec(part)?.[1] ?? '',
          options,
          !options.includes('image'),
        );
      }),
      ...Object.entries(service.hostPaths ?? {}).map(([target, text]) => {
        const [source = '', ...options] = text.split(/[:,]/);
        return mount(target, source, options, false);
      }),
    ]),
    stopGraceMs: parseDuration(service['stopGrace']),
    shmSize: service['shmSize'] ?? 0,
    memory: parseSize(service.resources?.memory ?? 0),
    cpus: (service.resources?.cpu ?? 0).toFixed(3),
  };
}

/** Normalizes a health check, replacing zeros with Docker's defaults. Returns false if the check is disabled. */
function composeHealth({ healthcheck }: ComposeService): unknown {
  if (healthcheck === undefined) return undefined;
  const [kind, ...words] = healthcheck.test;
  if (healthcheck.disable === true || kind === 'NONE') return false;
  return [
    kind === 'CMD' ? words : ['/bin/sh', '-c', ...words],
    healthcheck.retries || 3,
    goMs(healthcheck.interval) || 30_000,
    goMs(healthcheck.timeout) || 30_000,
    goMs(healthcheck.start_period) ?? 0,
  ];
}

const reaches: Texts = { '0.0.0.0': 'cluster', '127.0.0.1': 'loopback', '::1': 'loopback' };

function composePorts({ ports = [], expose = [] }: ComposeService): readonly string[] {
  const published = ports.map(
    ({ target, published: host, protocol = 'tcp', host_ip: ip = '0.0.0.0' }) =>
      // Docker may choose any port of a range; Trellis chooses the first.
      `${target}/${protocol}${host === undefined ? '' : ` ${reaches[ip] ?? ip} ${Number.parseInt(host, 10)}`}`,
  );
  const exposed = expose.flatMap((text) => {
    const [range = '', protocol = 'tcp'] = text.split('/');
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, i) => `${first + i}/${protocol}`);
  });
  return withoutCovered([...published, ...exposed]);
}

/** Drops exposed ports that are also published, since publishing implies exposing. */
function withoutCovered(ports: readonly string[]): readonly string[] {
  return sorted(ports.filter((port) => !ports.some((other) => other.startsWith(`${port} `))));
}

function device(text: string): string {
  const [source = '', target = source, permissions = 'rwm'] = text.split(':');
  return `${source}:${target}:${permissions}`;
}

/** Parses a duration as Go prints it, such as `1h2m3.5s` or `250ms`. */
function goMs(text: string | undefined): number | null {
  if (text === undefined) return null;
  const [, h = 0, m = 0, s = 0, ms = 0] =
    /^(?:(\d+)h)?(?:(\d+)m(?!s))?(?:([\d.]+)s)?(?:([\d.]+)ms)?$/.exec(text)!;
  return Math.round(((Number(h) * 60 + Number(m)) * 60 + Number(s)) * 1_000 + Number(ms));
}

function rendered(text: string): string {
  return renderTemplate(text, () => '{{');
}

function sorted(texts: readonly string[]): string[] {
  return [...new Set(texts)].toSorted();
}

function mapValues<T>(
  map: Readonly<Record<string, T>> | undefined,
  change: (value: T) => unknown,
): Meaning {
  const entries = Object.entries(map ?? {}).map(([key, value]) => [key, change(value)] as const);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}
