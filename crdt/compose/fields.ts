/**
 * Lists every field of a Compose service and how it is handled. To support a field, add a reader here. Unlisted fields
 * are rejected as unknown, with a suggestion.
 */
import { formatDuration } from '../durations.ts';
import { imageOf } from './build.ts';
import { carriedFilesOf } from './secrets-and-configs.ts';
import { commandsOf } from './command.ts';
import { environmentOf, fromFiles } from './environment.ts';
import { durationMs, healthOf } from './health.ts';
import { limitFields, limitsOf } from './limits.ts';
import { modeFields, modesOf } from './namespaces.ts';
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
import { parseDockerSize } from './docker-size.ts';
import { warnOfTemplates } from './swarm-templates.ts';
import { warnOfUnreadable } from './unreadable-files.ts';
import { updateOf } from './update.ts';
import { volumesOf } from './volumes.ts';
import { itemsOf, nodeAt, scalarText, textIn, textsOf } from './nodes.ts';
import type { FileNode } from '../file/file-tree.ts';
import { entriesAt, warnOfIgnored } from './ignored.ts';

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
  { fields: ['dns', 'dns_search', 'dns_opt', 'extra_hosts'], read: nameServiceOf },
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

/** The suggestion for each unsupported service field. */
export const fieldAlternatives = {
  cgroup_parent: 'use `cpus` and `mem_limit`',
  credential_spec: 'remove it',
  external_links:
    "join the other project's network by declaring it `external` under `networks`, or use the name listed by `trellis names show`",
  isolation: 'remove it',
  models: 'run the model as a separate service and set its address in `environment`',
  post_start: 'move it into the command, or into a separate service with `depends_on`',
  pre_start:
    'run each step as a separate service, and wait for it with `depends_on` and `condition: service_completed_successfully`',
  pre_stop: 'have the process do this when it receives its `stop_signal`',
  provider: 'run the provider as a separate service, or set its address in `environment`',
  volumes_from: 'copy the `volumes` of that service into this one',
};

export const supportedFields = [
  ...readers.flatMap(({ fields }) => fields),
  ...serviceLevelFields,
  ...ignored,
  ...unused,
];

export const fieldNames: readonly string[] = [
  ...supportedFields,
  ...Object.keys(fieldAlternatives),
];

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

function nameServiceOf(service: ServiceReading): DesiredFields {
  return {
    dns: unlessEmpty(service.texts('dns')),
    dnsSearch: unlessEmpty(service.texts('dns_search')),
    dnsOptions: unlessEmpty(service.texts('dns_opt')),
    extraHosts: extraHosts(service),
  };
}

/** Reads `extra_hosts` as `NAME=ADDRESS`, `NAME:ADDRESS` or a map. IPv6 addresses may be in brackets. */
function extraHosts(service: ServiceReading): Readonly<Record<string, string>> | undefined {
  const node = service.node('extra_hosts');
  if (node === undefined) return undefined;
  const hosts = new Map<string, string>();
  const add = (name: string, addresses: readonly string[]): void => {
    const [address = '', ...others] = addresses.map((one) => one.replace(/^\[(.*)\]$/, '$1'));
    if (others.length > 0 || hosts.has(name))
      service.fieldWarning(
        'extra_hosts',
        `has several addresses for ${name}: only the first is used`,
      );
    if (!hosts.has(name)) hosts.set(name, address);
  };
  if (node.kind === 'map') for (const { key, value } of node.entries) add(key, textsOf(value));
  else
    for (const text of service.texts('extra_hosts') ?? []) {
      const [, name, address] = /^([^=:]+)[=:](.+)$/.exec(text) ?? [];
      if (name === undefined || address === undefined)
        service.error(node, 'extra_hosts', `${JSON.stringify(text)} is not NAME=ADDRESS`);
      else add(name.trim(), [address.trim()]);
    }
  return unlessEmpty(Object.fromEntries(hosts));
}

const restartsMax = 9_999;

/**
 * Reads `restart`, falling back to `deploy.restart_policy`. Without either, a process that exits successfully is
 * considered done, and it is restarted after an error, a reboot or a failover. This suits both one-off jobs and
 * services whose author forgot to set a policy.
 */
function restartOf(service: ServiceReading): DesiredFields {
  const declared = service.text('restart') ?? '';
  const text = declared === '' ? restartPolicyOf(service) : declared;
  const [, times] = /^on-failure(?::(\d+))?$/.exec(text) ?? [];
  if (['always', 'unless-stopped'].includes(text)) return {};
  if (text === '' || text === 'on-failure' || times === '0') return { restart: 'on-error' };
  if (Number(times) > restartsMax) {
    const words = `allows at most ${restartsMax} retries; use on-failure without a number for unlimited retries`;
    return service.fieldError('restart', words) ?? {};
  }
  if (times !== undefined) return { restart: `on-error:${times}` };
  if (text === 'no' || text === 'false') return { restart: 'never' };
  const at = service.at(declared === '' ? 'deploy' : 'restart');
  service.error(at, 'restart', 'must be no, always, unless-stopped or on-failure[:TIMES]');
  return {};
}

/** Converts `deploy.restart_policy` to the equivalent `restart` value, or '' if it is not set. */
function restartPolicyOf(service: ServiceReading): string {
  const policy = service.deploy('restart_policy');
  if (policy === undefined) return '';
  const known = ['condition', 'delay', 'max_attempts', 'window'];
  service.fieldsIn(policy, 'deploy.restart_policy', known);
  const condition = textIn(policy, 'condition') ?? 'any';
  const times = textIn(policy, 'max_attempts');
  const words: Readonly<Record<string, string>> = { any: 'always', none: 'no' };
  if (condition !== 'on-failure') return words[condition] ?? condition;
  return times === undefined || times === '0' ? condition : `${condition}:${times}`;
}

/** The capabilities that Docker gives every container. Source: `DefaultCapabilities` in moby's oci/caps package. */
const defaultCapabilities: readonly string[] = [
  'AUDIT_WRITE',
  'CHOWN',
  'DAC_OVERRIDE',
  'FOWNER',
  'FSETID',
  'KILL',
  'MKNOD',
  'NET_BIND_SERVICE',
  'NET_RAW',
  'SETFCAP',
  'SETGID',
  'SETPCAP',
  'SETUID',
  'SYS_CHROOT',
];

/**
 * Reads `cap_add` and `cap_drop`. Adding one of Docker's default capabilities only removes it from the drop list,
 * expanding `ALL` if necessary. Adding any other capability grants privileges on the host.
 */
function capabilitiesOf(service: ServiceReading): DesiredFields {
  const added = (service.texts('cap_add') ?? []).map(capabilityName);
  const privileged = added.filter((name) => !defaultCapabilities.includes(name));
  const dropped = service.texts('cap_drop')?.map((name) => name.toUpperCase());
  const capAdd = unlessEmpty(privileged);
  if (dropped === undefined || added.length === 0) return { capDrop: unlessEmpty(dropped), capAdd };
  const isAll = dropped.some((name) => capabilityName(name) === 'ALL');
  const lost = (isAll ? defaultCapabilities : dropped).filter(
    (name) => !added.includes(capabilityName(name)),
  );
  return { capDrop: unlessEmpty(lost), capAdd };
}

/** Normalizes a capability name: 'CAP_NET_RAW' and 'net_raw' both become 'NET_RAW'. */
function capabilityName(name: string): string {
  return name.toUpperCase().replace(/^CAP_/, '');
}

/**
 * Warns about the settings of a service that are ignored, including those for which that depends on the value.
 * Call this after the service's mounts have been read.
 */
function warnOfIgnoredInService(service: ServiceReading): void {
  const { entry, fields, path, project } = service;
  const whole = { ...entry.at, kind: 'map', entries: [...fields.values()] } as const;
  warnOfIgnored(project.warnings, 'service', whole, path);
  const driver = textIn(service.node('logging'), 'driver') ?? 'json-file';
  for (const { key, at } of entriesAt(whole, ['logging', 'options', '*'], ''))
    if (['json-file', 'local'].includes(driver) && !/\.max-(size|file)$/.test(key))
      service.warn(at, key, 'is ignored');
  warnOfGpuSettings(service, 'gpus', service.node('gpus'));
  const reserved = ['resources', 'reservations', 'devices'];
  warnOfGpuSettings(service, ['deploy', ...reserved].join('.'), service.deploy(...reserved));
  warnOfRelabeling(service);
}

function warnOfGpuSettings(service: ServiceReading, field: string, node?: FileNode): void {
  for (const request of itemsOf(node)) {
    const asked = [
      ...textsOf(nodeAt(request, 'driver')),
      ...textsOf(nodeAt(request, 'capabilities')),
    ];
    const unused = asked.filter((word) => !['gpu', 'nvidia', 'compute', 'utility'].includes(word));
    if (unused.length > 0)
      service.warn(
        request,
        field,
        `requests a GPU with the default driver and capabilities: ignoring ${unused.join(', ')}`,
      );
  }
}

/** Trellis sets SELinux labels on the project's own files, but never on other paths of a host. */
function warnOfRelabeling(service: ServiceReading): void {
  const hostMounts = service.project.mounts.filter(
    (mount) =>
      mount.service === service.name &&
      ['pinned', 'system', 'local', 'shared'].includes(mount.kind),
  );
  for (const item of itemsOf(service.node('volumes'))) {
    const [, target = textIn(item, 'target'), options = textIn(nodeAt(item, 'bind'), 'selinux')] =
      scalarText(item)?.split(':') ?? [];
    const mount = hostMounts.find((one) => [one.target, `${one.target}/`].includes(target ?? ''));
    if (mount !== undefined && /(^|,)z(,|$)/i.test(options ?? ''))
      service.warn(
        item,
        'volumes.bind.selinux',
        '(`:z`) is ignored for paths outside the project: on hosts with SELinux, label them with `chcon`',
      );
  }
}
