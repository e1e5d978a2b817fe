/**
 * Lists every field of a Compose service and how it is handled. To support a field, add a reader here. Unlisted fields
 * are rejected as unknown, with a suggestion.
 */
import { formatDuration } from '../durations.ts';
import { imageOf } from './build.ts';
import { capabilitiesOf } from './capabilities.ts';
import { carriedFilesOf } from './secrets-and-configs.ts';
import { commandsOf } from './command.ts';
import { environmentOf, fromFiles } from './environment.ts';
import { durationMs, healthOf } from './health.ts';
import { warnOfIgnoredInService } from './ignored-in-service.ts';
import { limitFields, limitsOf } from './limits.ts';
import { modeFields, modesOf } from './namespaces.ts';
import { nameServiceFields, nameServiceOf } from './dns.ts';
import { networksOf } from './networks.ts';
import { extensionKey } from './parse-file.ts';
import { orderOf } from './depends-on.ts';
import { portsOf, allowOf } from './ports.ts';
import { hostAccessFields, hostAccessOf } from './host-access.ts';
import {
  unlessEmpty,
  withoutUndefined,
  type DesiredFields,
  type ServiceReading,
} from './reading.ts';
import { restartOf } from './restart.ts';
import { parseDockerSize } from './docker-size.ts';
import { warnOfTemplates } from './swarm-templates.ts';
import { warnOfUnreadable } from './unreadable-files.ts';
import { updateOf } from './update.ts';
import { volumesOf } from './volumes.ts';
import { nodeAt } from './nodes.ts';

interface Reader {
  readonly fields: readonly string[];
  readonly read: (service: ServiceReading) => DesiredFields;
}

/** Converts one Compose field to the desired-state field `name`. */
function single(
  field: string,
  name: string,
  read: (service: ServiceReading, field: string) => unknown,
): Reader {
  return { fields: [field], read: (service) => ({ [name]: read(service, field) }) };
}

const text = (service: ServiceReading, field: string): string | undefined => service.text(field);
const flag = (service: ServiceReading, field: string): boolean | undefined => service.flag(field);

/**
 * The functions that parse a Compose service, each with the fields it handles. If several of them return entries for
 * the same map of mounted files, the entries are merged.
 */
const readers: readonly Reader[] = [
  { fields: ['image', 'build', 'pull_policy'], read: imageOf },
  { fields: ['command', 'entrypoint'], read: commandsOf },
  { fields: ['environment', 'env_file'], read: environmentOf },
  { fields: ['ports', 'expose'], read: portsOf },
  { fields: [], read: allowOf },
  { fields: ['volumes', 'tmpfs', 'use_api_socket'], read: volumesOf },
  { fields: ['secrets', 'configs'], read: carriedFilesOf },
  { fields: ['depends_on', 'links'], read: orderOf },
  { fields: ['restart'], read: restartOf },
  { fields: [], read: updateOf },
  { fields: ['healthcheck'], read: healthOf },
  { fields: ['networks', 'hostname', 'domainname', 'container_name'], read: networksOf },
  { fields: modeFields, read: modesOf },
  { fields: nameServiceFields, read: nameServiceOf },
  { fields: hostAccessFields, read: hostAccessOf },
  single('user', 'user', text),
  single('group_add', 'groupAdd', (service, field) => unlessEmpty(service.texts(field))),
  single('working_dir', 'workingDir', text),
  single('init', 'init', (service, field) => service.flag(field) ?? false),
  { fields: ['labels', 'label_file'], read: labels },
  single('read_only', 'readOnly', flag),
  single('stdin_open', 'stdin', flag),
  single('tty', 'tty', flag),
  single('stop_signal', 'stopSignal', (service, field) => service.text(field)?.toUpperCase()),
  single('stop_grace_period', 'stopGrace', duration),
  single('shm_size', 'shmSize', size),
  single('ulimits', 'ulimits', ulimits),
  single('sysctls', 'sysctls', readStringMap),
  { fields: ['cap_add', 'cap_drop'], read: capabilitiesOf },
  { fields: ['logging'], read: logging },
  { fields: limitFields, read: limitsOf },
  single('platform', 'platform', text),
];

/**
 * Compose fields that have no entry in the table of field parsers, because they are handled earlier or by
 * `replicas.ts`.
 */
const serviceLevelFields = ['deploy', 'profiles', 'scale', extensionKey] as const;

/** Fields that no reader uses; `ignored.ts` decides which of them get a warning. */
const ignored = ['annotations', 'attach', 'develop'] as const;

/** Fields that are ignored with a warning, because the container can run without them. */
const unused = [
  'blkio_config',
  'cpu_percent',
  'cpu_rt_period',
  'cpu_rt_runtime',
  'cpu_shares',
  'mac_address',
  'mem_swappiness',
  'memswap_limit',
  'oom_kill_disable',
  'oom_score_adj',
  'storage_opt',
] as const;

/** The suggestion for each unsupported service field. For unlisted fields, the suggestion is to remove them. */
export const fieldAlternatives: Readonly<Record<string, string>> = {
  cgroup_parent: 'use `cpus` and `mem_limit`',
  external_links:
    "join the other project's network by declaring it `external` under `networks`, or use the name listed by `trellis names show`",
  models: 'run the model as a separate service and set its address in `environment`',
  post_start: 'move it into the command, or into a separate service with `depends_on`',
  pre_stop: 'have the process do this when it receives its `stop_signal`',
  provider: 'run the provider as a separate service, or set its address in `environment`',
  volumes_from: 'copy the `volumes` of that service into this one',
};

const unsupported = [...Object.keys(fieldAlternatives), 'credential_spec', 'isolation'].toSorted();

const known = [
  ...readers.flatMap(({ fields }) => fields),
  ...serviceLevelFields,
  ...ignored,
  ...unused,
];

export const fieldNames: readonly string[] = [...known, ...unsupported];

/** Returns the allowed fields of a service at this path, and the error text for unsupported ones. */
export function serviceFields(path: string): {
  readonly known: readonly string[];
  readonly unsupported: Readonly<Record<string, string>>;
  readonly instead: Readonly<Record<string, string>>;
} {
  const words = unsupported.map((field) => [field, `${path}.${field}`] as const);
  return { known, unsupported: Object.fromEntries(words), instead: fieldAlternatives };
}

/** Converts the per-instance settings of a Compose service to fields of a desired-state service. */
export function readFields(service: ServiceReading): DesiredFields {
  for (const field of unused) {
    const entry = service.fields.get(field);
    if (entry !== undefined)
      service.warn(entry.at, field, 'is ignored: the service runs without this setting');
  }
  warnOfTemplates(service);
  warnOfUnreadable(service);
  const whole: Record<string, unknown> = {};
  for (const { read } of readers)
    for (const [name, value] of Object.entries(withoutUndefined(read(service))))
      whole[name] =
        name === 'carries' || name === 'keeps'
          ? { ...(whole[name] as object | undefined), ...(value as object) }
          : value;
  warnOfIgnoredInService(service);
  return whole;
}

function labels(service: ServiceReading): DesiredFields {
  const found = Object.fromEntries([
    ...fromFiles(service, 'label_file'),
    ...Object.entries(readStringMap(service, 'labels') ?? {}),
  ]);
  for (const name of Object.keys(found).filter((one) => one.startsWith('trellis.')))
    service.fieldError('labels', `${name}: labels that start with trellis. are reserved`);
  return { labels: unlessEmpty(found) };
}

/** Reads key-value pairs, using an empty string for keys without a value. */
function readStringMap(service: ServiceReading, field: string): Record<string, string> | undefined {
  const pairs = service.pairs(field);
  if (pairs === undefined || pairs.length === 0) return undefined;
  return Object.fromEntries(pairs.map(([name, value]) => [name, value ?? '']));
}

function duration(service: ServiceReading, field: string): string | undefined {
  const written = service.text(field);
  if (written === undefined) return undefined;
  const ms = durationMs(written);
  return ms === null
    ? service.fieldError(field, "must be a duration such as '30s'")
    : formatDuration(ms);
}

function size(service: ServiceReading, field: string): number | undefined {
  const written = service.text(field);
  if (written === undefined) return undefined;
  return parseDockerSize(written) ?? service.fieldError(field, "must be a size such as '64m'");
}

function ulimits(service: ServiceReading): Record<string, string> | undefined {
  const found = service.ulimits();
  const words = 'has more than 15 digits; use a smaller number, or write -1 for unlimited';
  for (const [key, limits] of found ?? [])
    if (/\d{16}/.test(limits)) service.error(service.at('ulimits'), `ulimits.${key}`, words);
  return found && Object.fromEntries(found);
}

/**
 * Reads `logging`. The container engine always writes logs to files so that `trellis logs` can read them; a service can
 * only set their size and number.
 */
function logging(service: ServiceReading): DesiredFields {
  const node = service.node('logging');
  if (node?.kind !== 'map') return {};
  const driver = nodeAt(node, 'driver');
  const name = driver?.kind === 'scalar' ? driver.text : 'json-file';
  if (!['json-file', 'local'].includes(name)) {
    service.warn(
      node,
      'logging',
      `driver ${name} is ignored because \`trellis logs\` could not read its output`,
    );
    return {};
  }
  const of = (key: string): string | undefined => {
    const option = nodeAt(node, 'options', key);
    return option?.kind === 'scalar' ? option.text : undefined;
  };
  const [maxSize, maxFile] = [of('max-size'), of('max-file')];
  const logSize = maxSize === undefined ? undefined : parseDockerSize(maxSize);
  if (logSize === null)
    service.error(node, 'logging', `max-size must be a size such as '10m', not ${maxSize}`);
  if (maxFile !== undefined && !/^ *\d+ *$/.test(maxFile))
    return service.error(node, 'logging', `max-file must be a number, not ${maxFile}`) ?? {};
  return {
    logSize: logSize ?? undefined,
    logFiles: maxFile === undefined ? undefined : Number(maxFile),
  };
}
