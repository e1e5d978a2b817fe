/** Reads the static configuration of a Traefik container, and the files of its file provider. */
import { posix } from 'node:path';
import type { ProxyFacts } from '../../crdt/compose/proxies/proxy-facts.ts';
import { anyOf, notIn, type Settings } from '../../crdt/compose/proxies/route.ts';
import { isTrue } from '../../crdt/compose/proxies/traefik-middlewares.ts';
import {
  flagSettings,
  inLowercase,
  unknownSettings,
  variableSettings,
} from '../../crdt/compose/proxies/traefik-settings.ts';
import { filesAt, settingsIn } from './container-files.ts';
import { envOf, publicPortOf, type Container } from './originals.ts';

export interface ProxyConfig {
  readonly facts: ProxyFacts;
  /** The settings and files that are not understood. */
  readonly unknown: readonly string[];
  readonly usesDnsChallenge?: boolean;
  readonly hasDefaultRule?: boolean;
  /** The label, with its value, that a container must have. */
  readonly constraint?: readonly string[] | undefined;
}

/** Middlewares, services and transports act only on the routers that name them, and those are refused. */
const knownInFiles = anyOf(
  String.raw`(http|tls|tls\.options)=true`,
  String.raw`(http\.(middlewares|services|serverstransports)|tls\.(certificates|stores))(\..*)?=[^]*`,
  String.raw`tls\.options\.[\w-]+\.(m(in|ax)version|ciphersuites|curvepreferences|snistrict|preferserverciphersuites|alpnprotocols)(\.\d+)?=[^]*`,
);

export async function traefikConfig(proxy: Container): Promise<ProxyConfig> {
  const { file, written } = await staticSettings(proxy);
  if (written === null) return { facts: { kind: 'traefik' }, unknown: [`file ${file}`] };
  const settings = inLowercase(written);
  const has = (pattern: RegExp): boolean => [...settings.keys()].some((key) => pattern.test(key));
  const constraints = 'providers.docker.constraints';
  const constraint = /^Label\(`([^`]+)`, ?`([^`]*)`\)$/
    .exec(settings.get(constraints) ?? '')
    ?.slice(1);
  const { entryPoints, defaultEntryPoints, unused } = entryPointsOf(proxy, written);
  const isVersion2 = /^v?2\./.test(proxy.Config.Labels['org.opencontainers.image.version'] ?? '');
  const unknown = unknownSettings(settings).filter(
    (key) =>
      !(key === constraints && constraint) &&
      !unused.some((name) => key.startsWith(`entrypoints.${name}.`)),
  );
  return {
    facts: {
      kind: 'traefik',
      exposedByDefault: isTrue(settings.get('providers.docker.exposedbydefault') ?? 'true'),
      ruleSyntax: isVersion2 || settings.get('core.defaultrulesyntax') === 'v2' ? 'v2' : 'v3',
      entryPoints,
      ...(defaultEntryPoints.length > 0 && { defaultEntryPoints }),
    },
    unknown: [
      ...unknown.map((key) => (file === undefined ? key : `${key} in ${file}`)),
      ...(has(/^providers\.docker(\.|$)/) && settings.get('providers.docker') !== 'false'
        ? []
        : ['no Docker provider']),
      ...(await unknownInFiles(proxy, settings)),
    ],
    usesDnsChallenge: has(/^certificatesresolvers\.[^.]+\.(acme\.dnschallenge|tailscale)/),
    hasDefaultRule: settings.has('providers.docker.defaultrule'),
    constraint,
  };
}

function absolute({ Config }: Container, path: string): string {
  return posix.resolve(Config.WorkingDir || '/', path);
}

/** Traefik uses only the first of these that it finds: a file, flags, or variables. */
async function staticSettings(
  proxy: Container,
): Promise<{ readonly file?: string; readonly written: Settings | null }> {
  const [flags, env] = [flagSettings(proxy.Args), envOf(proxy)];
  const directories = [
    '/etc/traefik',
    env.get('XDG_CONFIG_HOME') || '/',
    `${env.get('HOME') ?? '/root'}/.config`,
    '.',
  ];
  const paths = directories.flatMap((directory) =>
    ['toml', 'yaml', 'yml'].map((end) => `${directory}/traefik.${end}`),
  );
  const named = inLowercase(flags).get('configfile');
  for (const file of new Set([named ?? [], paths].flat().map((path) => absolute(proxy, path)))) {
    const files = await filesAt(proxy, file);
    if (files.size > 0) return { file, written: settingsIn(file, files.get(file) ?? null) };
  }
  return { written: flags.size > 0 ? flags : variableSettings(env) };
}

/** `unused` are the entry points that are not published on port 80 or 443. Their routers are refused. */
function entryPointsOf(proxy: Container, written: Settings) {
  const declared = [...written.keys()].flatMap(
    (key) => /^entrypoints\.([^.]+)/i.exec(key)?.[1] ?? [],
  );
  const settings =
    declared.length > 0 ? inLowercase(written) : new Map([['entrypoints.http.address', ':80']]);
  const entryPoints: NonNullable<ProxyFacts['entryPoints']> = {};
  const [defaultEntryPoints, unused] = [[] as string[], [] as string[]];
  for (const name of new Set(declared.length > 0 ? declared : ['http'])) {
    const prefix = `entrypoints.${name.toLowerCase()}.`;
    const has = (start: string): boolean =>
      [...settings].some(([key, value]) => key.startsWith(prefix + start) && value !== 'false');
    const own = /^(?:0\.0\.0\.0|\[::\])?:(\d+)(?:\/tcp)?$/.exec(
      settings.get(`${prefix}address`) ?? '',
    )?.[1];
    const port = own === undefined ? undefined : publicPortOf(proxy, own);
    if (isTrue(settings.get(`${prefix}asdefault`))) defaultEntryPoints.push(name);
    if (port === '80' && !has('http.tls'))
      entryPoints[name] = has('http.redirections') ? 'redirect' : 'http';
    else if (port === '443' && !has('http.redirections'))
      entryPoints[name] = has('http.tls') ? 'tls' : 'https';
    else unused.push(name.toLowerCase());
  }
  return { entryPoints, defaultEntryPoints, unused };
}

async function unknownInFiles(proxy: Container, settings: Settings): Promise<readonly string[]> {
  const path = settings.get('providers.file.directory') ?? settings.get('providers.file.filename');
  if (path === undefined) return [];
  return [...(await filesAt(proxy, absolute(proxy, path)))].flatMap(([file, content]) => {
    if (content !== null && !/\.(toml|ya?ml)$/i.test(file)) return [];
    const found = settingsIn(file, content);
    if (found === null) return `file ${file}`;
    // The static configuration may name its own file, whose other sections the provider ignores.
    const dynamic = [...inLowercase(found)].filter(([key]) =>
      /^(http|tcp|udp|tls)(\.|$)/.test(key),
    );
    return notIn(knownInFiles, dynamic).map((key) => `${key} in ${file}`);
  });
}
