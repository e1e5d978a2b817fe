/** Converts a template in Coolify's dialect to a standard Compose project. The reference on templates lists the differences. */
import { isAlias, isScalar, isSeq, parseDocument, visit, type Alias } from 'yaml';
import { splitWords } from '../../../crdt/compose/shell-words.ts';
import { rewriteVariables, variablesIn } from '../../../crdt/compose/variables.ts';
import type { ExtraFile } from '../../../daemon/compose/extra-files.ts';
import { refuse } from '../input.ts';
import type { Template } from './catalogs.ts';
import { generatedKind } from './generated.ts';

type Fields = Record<string, unknown>;
type Service = Fields & { environment: Record<string, string | null> };

/** Where the requests for one of a template's addresses go. */
export interface Route {
  /** The address, as in SERVICE_URL_NAME. */
  readonly name: string;
  readonly service: string;
  readonly port: string;
  /** Begins with a slash, or is empty. */
  readonly path: string;
}

export interface Converted {
  readonly compose: Fields & { readonly services: Readonly<Record<string, Service>> };
  readonly files: readonly ExtraFile[];
  readonly routes: readonly Route[];
  /** Every variable that the template uses, with its default. Null if it has none, but must be set. */
  readonly defaults: ReadonlyMap<string, string | null>;
}

const aliasesMax = 1_000;
const expandedCharsMax = 512 << 10;
/** Containers use UTC without them, and a project that mounts nothing of a host needs no privileges. */
const timeZoneFiles = ['/etc/localtime', '/etc/timezone'];

/** Any other directory of the host only holds data, which fails over if it is in the project. */
const systemDirectory = /^\/(bin|boot|dev|etc|lib\w*|proc|run|sbin|sys|tmp|usr|var)(\/|$)/;

export function convert(template: Template): Converted {
  const top = parse(template);
  const services = Object.fromEntries(
    Object.entries(top['services'] as Fields).map(([name, fields]) => {
      if (!isMap(fields)) refuse(template.name, `services.${name} must be a map`);
      return [name, { ...fields, environment: environmentOf(fields['environment']) } as Service];
    }),
  );
  const routes = routesOf(services, template.port);
  const volumes = isMap(top['volumes']) ? { ...top['volumes'] } : {};
  const files = new Map<string, ExtraFile>();
  for (const [name, service] of Object.entries(services)) {
    const { exclude_from_hc: isUnchecked, volumes: written } = service;
    const mounts = isMap(written) ? Object.keys(written) : written;
    delete service['exclude_from_hc'];
    if (!isUnchecked && !isAwaited(services, name)) service['restart'] ??= 'unless-stopped';
    if (Array.isArray(mounts))
      service['volumes'] = mounts.flatMap((one) => mountOf(one, volumes, files));
    moveEntrypointArguments(service);
    const routed = routes.flatMap((one) => (one.service === name && one.port) || []);
    if (routed.length > 0)
      service['expose'] = [...new Set([service['expose'] ?? [], routed].flat().map(String))];
  }
  const known = Object.entries(top).filter(
    ([key]) => key === 'x-trellis' || !/^(x-|name$)/.test(key),
  );
  const whole = { ...Object.fromEntries(known), services, volumes };
  const defaults = defaultsOf(whole);
  const compose = mapTexts(whole, (text) =>
    withDefaults(template, text, defaults, []),
  ) as typeof whole;
  return { compose, files: [...files.values()], routes, defaults };
}

function isMap(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function parse({ name, text }: Template): Fields {
  const document = parseDocument(text, { merge: true, uniqueKeys: false });
  const [error] = document.errors;
  if (error !== undefined) refuse(name, error.message.split('\n')[0]!);
  visit(document, {
    // Templates also merge a list of NAME=value entries into a map.
    Pair: (_, pair) => {
      const isMerge = isScalar(pair.key) && pair.key.source === '<<' && isAlias(pair.value);
      const merged = isMerge && (pair.value as Alias).resolve(document);
      if (isSeq(merged) && merged.items.every(isScalar))
        pair.value = document.createNode(environmentOf(merged.toJSON()));
    },
    // A number such as 1.10 must stay as it is written.
    Scalar: (_, node) => {
      if (typeof node.value === 'number' && String(node.value) !== node.source)
        node.value = node.source;
    },
  });
  let json: string;
  try {
    json = JSON.stringify(document.toJS({ maxAliasCount: aliasesMax }));
  } catch (cause) {
    refuse(name, `its aliases cannot be expanded: ${(cause as Error).message.split('\n')[0]}`);
  }
  if (json.length > expandedCharsMax) refuse(name, 'its aliases expand to too much text');
  const top: unknown = JSON.parse(json);
  return isMap(top) && isMap(top['services']) ? top : refuse(name, '`services` must be a map');
}

function environmentOf(written: unknown): Service['environment'] {
  const pairs = Array.isArray(written)
    ? written.flatMap((item): (readonly [string, unknown])[] => {
        const [name = '', value = null] = String(item).split(/=(.*)/s);
        return isMap(item) ? Object.entries(item) : [[name.trim(), value]];
      })
    : Object.entries(isMap(written) ? written : {});
  return Object.fromEntries(
    pairs.map(([name, value]) => [name, value === null ? null : String(value as string)]),
  );
}

/** Reads a variable such as SERVICE_URL_WEB_8080. Returns null for any other. */
export function addressOf(
  variable: string,
): { readonly name: string; readonly port: string; readonly isUrl: boolean } | null {
  const [, kind, name, port = ''] =
    /^SERVICE_(URL|FQDN)_([\w-]+?)(?:_(\d{1,5}))?$/.exec(variable) ?? [];
  return name === undefined ? null : { name, port, isUrl: kind === 'URL' };
}

/** An entry such as SERVICE_URL_WEB_8080 declares a route to its service. Its value can be a path. */
function routesOf(services: Readonly<Record<string, Service>>, mainPort: string): readonly Route[] {
  const routes: Route[] = [];
  const add = (variable: string, service: string, value: string | null): void => {
    const { name, port } = addressOf(variable) ?? {};
    const path = value?.startsWith('/') ? value.replace(/\/+$/, '') : '';
    const same = routes.findIndex((one) => one.name === name && one.path === path);
    if (name === undefined) return;
    if (same < 0) routes.push({ name, service, path, port: port! });
    // Other services list the variable only to get its value.
    else if (routes[same]!.port === '' && port) routes[same] = { name, service, path, port };
  };
  for (const [service, { environment }] of Object.entries(services))
    for (const [variable, value] of Object.entries(environment)) {
      add(variable, service, value);
      if (addressOf(variable) && (!value || value.startsWith('/'))) environment[variable] = null;
    }
  for (const [service, fields] of routes.length > 0 ? [] : Object.entries(services))
    for (const { name } of variablesIn(JSON.stringify(fields))) add(name, service, null);
  const portOf = ({ service }: Route): string => {
    const isMain = service === routes.find(({ port }) => port === '')?.service;
    const isFree = routes.every((one) => one.port !== mainPort || one.service === service);
    return (isMain && isFree && mainPort) || likelyPort(services[service]!);
  };
  const all = routes.map((route) => ({ ...route, port: route.port || portOf(route) }));
  return all.toSorted((a, b) => Number(b.port === mainPort) - Number(a.port === mainPort));
}

/** Returns the port that a service exposes or checks, or '' to use the one that its image declares. */
function likelyPort({ expose, healthcheck, ports }: Service): string {
  const check = /http:\/\/(?:localhost|127\.0\.0\.1)(?::(\d+)|(?!:))/.exec(
    JSON.stringify(healthcheck ?? ''),
  );
  const [first = ''] = [expose ?? [], check ? (check[1] ?? '80') : [], ports ?? []]
    .flat()
    .map(String);
  return /(\d+)(\/tcp)?$/.exec(first)?.[1] ?? '';
}

function isAwaited(services: Readonly<Record<string, Service>>, name: string): boolean {
  return Object.values(services).some(({ depends_on: needs }) => {
    const own = isMap(needs) ? needs[name] : undefined;
    return isMap(own) && own['condition'] === 'service_completed_successfully';
  });
}

/** Declares a mount's volume, and moves its inline content to a file. */
function mountOf(
  mount: unknown,
  volumes: Fields,
  files: Map<string, ExtraFile>,
): readonly unknown[] {
  const {
    content,
    is_directory: _a,
    isDirectory: _b,
    mode: _c,
    ...fields
  } = isMap(mount) ? mount : {};
  const [first, ...rest] = typeof mount === 'string' ? mount.split(':') : [];
  const written = rest.length > 0 ? first : fields['source'];
  if (typeof written !== 'string') return [isMap(mount) ? fields : mount];
  if (timeZoneFiles.includes(written)) return [];
  const inProject = `./${written.replace(/^[.~]?\/+/, '')}`;
  if (typeof content === 'string') {
    files.set(inProject, { path: inProject, bytes: Buffer.from(content), mode: 0o755 });
    return [{ ...fields, type: 'bind', source: inProject }];
  }
  const isVolume = /^\w[\w./-]*$/.test(written) && fields['type'] !== 'bind';
  const isData = /^[/~]./.test(written) && !systemDirectory.test(written);
  const source = isVolume
    ? written.replace(/\/+$/, '').replaceAll('/', '-')
    : isData
      ? inProject
      : written;
  if (isVolume) volumes[source] ??= null;
  return [isMap(mount) ? { ...fields, source } : [source, ...rest].join(':')];
}

/** A secret can be part of `command`, but not of `entrypoint`. */
function moveEntrypointArguments(service: Service): void {
  const wordsOf = (value: unknown): readonly unknown[] | null =>
    typeof value === 'string' ? splitWords(value) : [value ?? []].flat();
  if (variablesIn(JSON.stringify(service['entrypoint'] ?? '')).length === 0) return;
  const [entrypoint, command] = [wordsOf(service['entrypoint']), wordsOf(service['command'])];
  if (entrypoint === null || command === null || entrypoint.length < 2) return;
  Object.assign(service, {
    entrypoint: entrypoint.slice(0, 1),
    command: [...entrypoint.slice(1), ...command],
  });
}

function mapTexts(value: unknown, change: (text: string) => string): unknown {
  if (typeof value === 'string') return change(value);
  if (Array.isArray(value)) return value.map((item) => mapTexts(item, change));
  if (!isMap(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, one]) => [key, mapTexts(one, change)]),
  );
}

/** A variable's first default applies to all its uses. Without one, an entry of `environment` with its name does. */
function defaultsOf(compose: Converted['compose']): Converted['defaults'] {
  const entries = Object.values(compose.services).flatMap(({ environment }) =>
    Object.entries(environment),
  );
  const texts = entries.map(([name, value]) => value ?? (/^\w+$/.test(name) ? `$${name}` : ''));
  mapTexts(compose, (text) => String(texts.push(text)));
  const uses = Map.groupBy(
    texts.flatMap((text) => variablesIn(text)),
    ({ name }) => name,
  );
  return new Map(
    [...uses].map(([name, own]) => {
      if (generatedKind(name) !== null || addressOf(name) !== null) return [name, ''];
      // In `${NAME:?text}`, the text is a default too.
      const written = own.find(
        ({ operator, other }) => /[-?]$/.test(operator) && other !== '',
      )?.other;
      const isSource = ([key, value]: (typeof entries)[number]): boolean =>
        key === name && value !== null && variablesIn(value).every((use) => use.name !== name);
      const entry = entries.find(isSource)?.[1];
      const isRequired = own.some(({ operator }) => operator.endsWith('?'));
      return [
        name,
        written ??
          (entry && !/[{}]/.test(rewriteVariables(entry, () => ''))
            ? entry
            : isRequired
              ? null
              : ''),
      ];
    }),
  );
}

/** Gives each use of a variable its default. `trail` has the variables whose default the text is. */
function withDefaults(
  template: Template,
  text: string,
  defaults: Converted['defaults'],
  trail: readonly string[],
): string {
  const made = rewriteVariables(text, ({ name, operator, other }) => {
    const inner = (part: string): string =>
      withDefaults(template, part, defaults, [...trail, name]);
    if (trail.includes(name) || trail.length > 8) return '';
    if (operator.endsWith('+'))
      return `\${${name}${operator}${withDefaults(template, other, defaults, trail)}}`;
    return `\${${name}:-${inner(defaults.get(name) ?? '')}}`;
  });
  return made.length > expandedCharsMax
    ? refuse(template.name, 'its variables expand to too much text')
    : made;
}
